package command

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/brokerlab/brokerlab/broker/aclfile"
)

func TestEveryStrimziOutputKeepsCredentialsOrWarns(t *testing.T) {
	t.Parallel()
	const user = `{"kind": "KafkaUser", "metadata": {"name": "ann"}, "spec": {"authentication": {"type": "scram-sha-512"},
		"authorization": {"type": "simple", "acls": [{"resource": {"type": "topic", "name": "orders"}, "operations": ["Read"]}]}}}`
	const table = "KafkaPrincipal,ResourceType,PatternType,ResourceName,Operation,PermissionType,Host\nUser:ann,Topic,LITERAL,orders,Read,Allow,*\n"
	for name, text := range map[string]string{"user.yaml": user, "acls.csv": table} {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, command := range []string{"export", "fold", "expand"} {
			code, out, errout := runBrokerlab(t, "acls", command, "--acls", file, "--to", "strimzi")
			kept, warned := strings.Contains(out, "scram-sha-512"), strings.Contains(errout, "no KafkaUser")
			if code != 0 || kept != (text == user) || warned == kept {
				t.Errorf("%s of %s = %d, %s%s", command, name, code, out, errout)
			}
		}
	}
}

// kafkaUserWith returns a KafkaUser with a certificate and a quota, which reads a topic and has further entries.
func kafkaUserWith(name string, entries ...string) string {
	const text = `apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata: {name: %s, namespace: apps, labels: {strimzi.io/cluster: main}}
spec:
  authentication: {type: tls}
  quotas: {producerByteRate: 1000}
  authorization:
    type: simple
    acls: [%s]`
	entries = append([]string{"{resource: {type: topic, name: orders}, operations: [Read]}"}, entries...)
	return fmt.Sprintf(text, name, strings.Join(entries, ", "))
}

func logOfDeniedConsumer(t *testing.T, principal string) string {
	t.Helper()
	const group = "Group:LITERAL:console-consumer-4711"
	return fileOfLines(t, "denied.log", denialLogLine("INFO", principal, "DESCRIBE", group, "FindCoordinator"))
}

func TestSuggestWritesOnlyTheKafkaUsersThatGainAnACL(t *testing.T) {
	t.Parallel()
	users := fileOfLines(t, "users.yaml", kafkaUserWith("audit"), "---", kafkaUserWith("shop"))
	log := logOfDeniedConsumer(t, "User:CN=shop")
	code, out, errs := runBrokerlab(t, "acls", "suggest", users, "--log", log, "--include-denied", "--to", "strimzi")
	if code != 0 || strings.Contains(errs, "warning:") {
		t.Fatalf("suggest = status %d, want 0 and no warning\n%s%s", code, out, errs)
	}
	want := kafkaUserWith("shop", "{resource: {type: group, name: console-consumer-4711}, operations: [Describe]}")
	checkACLCommand(t, "diff "+fileOfLines(t, "want.yaml", want)+" "+fileOfLines(t, "got.yaml", out), 0)
	withoutACLs := func(text string) (user map[string]any) {
		if err := yaml.Unmarshal([]byte(text), &user); err != nil {
			t.Fatal(err)
		}
		spec, _ := user["spec"].(map[string]any)
		delete(spec, "authorization")
		return user
	}
	if strings.Count(out, "kind: KafkaUser") != 1 || !reflect.DeepEqual(withoutACLs(out), withoutACLs(want)) {
		t.Errorf("suggest writes\n%s\nwant only\n%s", out, want)
	}
	const missing = "User:CN=shop,Group,LITERAL,console-consumer-4711,Describe,Allow,*"
	_, rows, errs := suggestRows(t, users, "--log", log, "--include-denied")
	if rows != missing || !strings.Contains(errs, "--to strimzi") {
		t.Errorf("suggest --to ksm-csv = %q, want only %q, and advice for Strimzi\n%s", rows, missing, errs)
	}
}

func TestSuggestDoesNotReplaceAKafkaUserOfAnotherPrincipalOrCluster(t *testing.T) {
	t.Parallel()
	const elsewhere = "{kind: KafkaUser, metadata: {name: shop, namespace: b, labels: {strimzi.io/cluster: b}}}"
	for name, input := range map[string]string{
		"login.yaml":   kafkaUserWith("shop"),
		"no-acls.yaml": strings.Split(kafkaUserWith("shop"), "  authorization")[0],
		"cluster.yaml": kafkaUserWith("audit") + "\n---\n" + elsewhere,
	} {
		code, out, errs := runBrokerlab(t, "acls", "suggest", fileOfLines(t, name, input),
			"--log", logOfDeniedConsumer(t, "User:shop"), "--include-denied", "--to", "strimzi")
		if code != 1 || out != "" {
			t.Errorf("suggest for %s = status %d, want 1 and no output\n%s%s", name, code, out, errs)
		}
	}
}

func TestANewKafkaUserKeepsTheACLsOfItsPrincipal(t *testing.T) {
	t.Parallel()
	acls := writeACLsWithRead(t, "User:shop,Topic,LITERAL,orders,Read,Allow,*")
	suggest := "suggest --include-denied " + acls + " --log " + logOfDeniedConsumer(t, "User:shop")
	checkACLCommand(t, suggest+" --to strimzi", 0, `"orders"`, `"console-consumer-4711"`, "!prices", "no KafkaUser")
	checkACLCommand(t, suggest+" --to jsonl", 0, "!orders", "merge")
}

func TestTheEntryOfExplainEndsTheDenialOfAKafkaUser(t *testing.T) {
	t.Parallel()
	const restricted = "{resource: {type: topic, name: pay}, operations: [Write], host: 10.9.9.9}"
	users := fileOfLines(t, "users.yaml", kafkaUserWith("audit"), "---", kafkaUserWith("shop", restricted))
	for _, denied := range [][3]string{
		{"DESCRIBE", "Group:LITERAL:g", "FindCoordinator"},
		{"READ", `Group:LITERAL:a: "b" #, {c}\`, "JoinGroup"},
		{"WRITE", "Topic:LITERAL:pay", "Produce"},
		{"WRITE", "TransactionalId:LITERAL:1", "InitProducerId"},
		{"DESCRIBE_CONFIGS", "Cluster:LITERAL:kafka-cluster", "DescribeConfigs"},
	} {
		log := fileOfLines(t, "a.log", denialLogLine("INFO", "User:CN=shop", denied[0], denied[1], denied[2]))
		got := explainDenial(t, users, log).Logged
		if want := (aclfile.KafkaUser{Name: "shop", Cluster: "main", File: users, Line: 11}); !reflect.DeepEqual(got.KafkaUser, want) {
			t.Errorf("kafkaUser for %s = %+v, want %+v", denied, got.KafkaUser, want)
		}
		_, text, _ := runBrokerlab(t, "acls", "explain", users, "--log", log)
		if !strings.Contains(text, "- "+got.Entry+"\n") || strings.Contains(text, "kafka-acls.sh") {
			t.Errorf("explain prints\n%s\nwant the entry %s and no command", text, got.Entry)
		}
		edited := fileOfLines(t, "shop.yaml", kafkaUserWith("shop", restricted, got.Entry))
		checkACLCommand(t, "explain --format json "+edited+" --log "+log, 0, "!still denied")
		// The field fix is still the command for the same ACL.
		before := fileOfLines(t, "shop.yaml", kafkaUserWith("shop", restricted))
		script := fileOfLines(t, "fix.sh", "BOOTSTRAP=kafka:9092", got.Fix)
		_, both, _ := runBrokerlab(t, "acls", "export", before, script, "--to", "jsonl")
		checkACLCommand(t, "diff "+edited+" "+fileOfLines(t, "both.jsonl", both), 0)
	}
}

func TestAGeneratedGroupGetsAPrefixThatCoversTheNextStart(t *testing.T) {
	t.Parallel()
	users := fileOfLines(t, "shop.yaml", kafkaUserWith("shop"))
	got := explainDenial(t, users, logOfDeniedConsumer(t, "User:CN=shop")).Logged
	const next = " --principal User:CN=shop --operation Read --group console-consumer-93"
	checkACLCommand(t, "explain "+fileOfLines(t, "a.yaml", kafkaUserWith("shop", got.Entry))+next, 1)
	checkACLCommand(t, "explain "+fileOfLines(t, "a.yaml", kafkaUserWith("shop", got.PrefixFix.Entry))+next, 0)
	checkACLCommand(t, "explain "+fileOfLines(t, "a.sh", "BOOTSTRAP=k:9092", got.PrefixFix.Fix)+next, 0)
	for _, group := range []string{"billing", "3f2a9c1e-0b7d-4c55-9e10-6a1f2b3c4d5e"} {
		line := denialLogLine("INFO", "User:CN=shop", "READ", "Group:LITERAL:"+group, "JoinGroup")
		log := fileOfLines(t, "a.log", line)
		if fix := explainDenial(t, users, log).Logged.PrefixFix.Fix; fix != "" {
			t.Errorf("prefixFix for %s = %q, want none", group, fix)
		}
	}
}

func TestANameWithoutATypeGetsThePrincipalOfItsKafkaUser(t *testing.T) {
	t.Parallel()
	users := fileOfLines(t, "shop.yaml", kafkaUserWith("shop")) + " --principal shop"
	for _, line := range []string{
		"explain --operation Read --topic orders " + users,
		"matrix " + users,
		"suggest " + users + " --log " + logOfDeniedConsumer(t, "User:CN=shop"),
	} {
		checkACLCommand(t, line, 2, "User:CN=shop", "!User:shop")
	}
}

func TestARemedyDoesNotGoToTheKafkaUserOfAnotherCluster(t *testing.T) {
	t.Parallel()
	withoutACLs, _, _ := strings.Cut(kafkaUserWith("shop"), "  authorization:")
	production := fileOfLines(t, "production.yaml", withoutACLs)
	staging := fileOfLines(t, "staging.yaml", strings.NewReplacer("apps", "staging", "main", "stage").Replace(kafkaUserWith("shop")))
	log := logOfDeniedConsumer(t, "User:CN=shop")
	code, out, errs := runBrokerlab(t, "acls", "suggest", production, staging, "--log", log, "--include-denied", "--to", "strimzi")
	if code == 0 || out != "" {
		t.Errorf("suggest = status %d, want a refusal\n%s%s", code, out, errs)
	}
	_, out, _ = runBrokerlab(t, "acls", "explain", production, staging, "--log", log, "--format", "json")
	if !strings.Contains(out, `"file": "`+production) || !strings.Contains(out, `"`+staging+`:1"`) {
		t.Errorf("explain = %s, want both files of the KafkaUser", out)
	}
}

func TestSuggestWarnsOfTheACLsThatOtherFilesGiveAKafkaUser(t *testing.T) {
	t.Parallel()
	user := fileOfLines(t, "user.yaml", kafkaUserWith("shop"))
	old := fileOfLines(t, "old.sh", "kafka-acls.sh --bootstrap-server b:9092 --add --allow-principal User:CN=shop --operation All --cluster")
	log := logOfDeniedConsumer(t, "User:CN=shop")
	code, _, errs := runBrokerlab(t, "acls", "suggest", user, old, "--log", log, "--include-denied", "--to", "strimzi")
	if code != 0 || !strings.Contains(errs, "warning:") || !strings.Contains(errs, "old.sh:1") {
		t.Errorf("suggest = status %d, %s, want 0 and a warning with the place", code, errs)
	}
}

func TestNoPrefixIsOfferedThatCoversTheGroupOfAnotherPrincipal(t *testing.T) {
	t.Parallel()
	log := fileOfLines(t, "denied.log", denialLogLine("INFO", "User:CN=shop", "READ", "Group:LITERAL:payments-20241", "JoinGroup"))
	for group, isOffered := range map[string]bool{
		"payments-settlement": false, "payments-": false, "pay, patternType: prefix": false, "pay": true,
	} {
		other := kafkaUserWith("pay", "{resource: {type: group, name: "+group+"}, operations: [Read]}")
		users := fileOfLines(t, "users.yaml", kafkaUserWith("shop"), "---", other)
		_, out, _ := runBrokerlab(t, "acls", "explain", users, "--log", log, "--format", "json")
		if strings.Contains(out, `"prefixFix"`) != isOffered {
			t.Errorf("beside the group %s, want a prefix = %v:\n%s", group, isOffered, out)
		}
	}
}
