package command

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v4"
)

// deployedResources are a KafkaUser, a Kafka resource and two node pools.
var deployedResources = []string{
	`apiVersion: kafka.strimzi.io/v1
kind: KafkaUser
metadata: {name: ann, labels: {strimzi.io/cluster: a}}
spec:
  authentication: {type: tls}
  authorization: {type: simple, acls: [{resource: {type: topic, name: orders}, operations: [Read]}]}
`, `apiVersion: kafka.strimzi.io/v1
kind: Kafka
metadata: {name: a, annotations: {note: 😀}}
spec:
  kafka:
    version: 4.3.0
    listeners: [{name: tls, port: 9093, type: internal, tls: true, authentication: {type: tls}}]
    authorization: {type: simple, superUsers: [CN=root]}
    config: {min.insync.replicas: 2, default.replication.factor: 3, auto.create.topics.enable: false}
  entityOperator: {userOperator: {}}
`, `apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
metadata: {name: brokers, labels: {strimzi.io/cluster: a}}
spec:
  replicas: 3
  roles: [broker]
  storage: {type: persistent-claim, size: 100Gi, deleteClaim: false}
  resources: {limits: {memory: 2Gi}}
`, `apiVersion: kafka.strimzi.io/v1
kind: KafkaNodePool
metadata: {name: controllers, labels: {strimzi.io/cluster: a}}
spec: {replicas: 3, roles: [controller], storage: {type: persistent-claim, size: 10Gi}}
`,
}

func yamlAsJSON(t *testing.T, text string) string {
	t.Helper()
	var value any
	if err := yaml.Unmarshal([]byte(text), &value); err != nil {
		t.Fatal(err)
	}
	encoded, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return string(encoded)
}

// deploymentForms writes deployedResources in each form, and returns the path of each.
func deploymentForms(t *testing.T) map[string]string {
	t.Helper()
	var objects, files, items []string
	for i, text := range deployedResources {
		objects = append(objects, yamlAsJSON(t, text))
		files = append(files, fmt.Sprint(len(deployedResources)-i, ".yaml"), text)
		items = append(items, "- "+strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n  ")+"\n")
	}
	yamlList := "apiVersion: v1\nkind: List\nitems:\n" + strings.Join(items, "")
	list := func(items ...string) string {
		return `{"apiVersion":"v1","kind":"List","items":[` + strings.Join(items, ",") + "]}"
	}
	documents := strings.Join(deployedResources, "---\n")
	lines := strings.Join(objects, "\n")
	paths := map[string]string{"separate files": directoryWith(t, files...)}
	for form, text := range map[string]string{
		"documents": documents, "a space before colons": strings.ReplaceAll(documents, "kind:", "kind :"),
		"a List in YAML": yamlList, "a List in JSON": list(objects...), "a List in a List": list(list(objects...)),
		"an array": "[" + strings.Join(objects, ",") + "]", "lines": lines,
		"escapes": strings.NewReplacer("/", `\/`, "😀", `\ud83d\ude00`).Replace(lines),
	} {
		dir := directoryWith(t, "all", text)
		paths[form] = filepath.Join(dir, "all")
		paths[form+", in a directory"] = dir
	}
	return paths
}

// answerWithoutPlaces runs a command for the path that stands in it for PATH, and returns its status and output.
func answerWithoutPlaces(t *testing.T, line, path string) string {
	t.Helper()
	code, out, _ := runBrokerlab(t, strings.Fields(strings.ReplaceAll(line, "PATH", path))...)
	place := regexp.MustCompile(regexp.QuoteMeta(path) + `[\w./]*(:\d+)?|"line": \d+`)
	return fmt.Sprintln(code, strings.Join(strings.Fields(place.ReplaceAllString(out, "PLACE")), " "))
}

func TestADeploymentGivesTheSameAnswerInEveryForm(t *testing.T) {
	t.Parallel()
	paths := deploymentForms(t)
	reference := paths["documents"]
	_, gate, _ := runBrokerlab(t, "lab", "init", "--properties", reference)
	const request = " --operation Delete --topic orders --format json"
	for line, status := range map[string]int{
		"acls explain PATH --principal User:CN=root" + request:                                      0,
		"acls explain PATH --principal User:CN=ann" + request:                                       1,
		"acls explain PATH --principal User:CN=a-cruise-control,O=io.strimzi" + request:             2,
		"acls explain " + noKafkaUsers(t) + " --properties PATH --principal User:CN=root" + request: 0,
		"acls matrix PATH --format json":                                                            0,
		"acls lint PATH --format json":                                                              0,
		"acls export PATH --to jsonl":                                                               0,
		"acls diff " + reference + " PATH --format json":                                            0,
		"lab init --acls PATH":                                                                      0,
		"lab init --properties PATH":                                                                0,
	} {
		want := answerWithoutPlaces(t, line, paths["lines"])
		if !strings.HasPrefix(want, fmt.Sprint(status, " ")) {
			t.Errorf("%s = %s, want status %d", line, want, status)
		}
		for form, path := range paths {
			if got := answerWithoutPlaces(t, line, path); got != want && path != reference {
				t.Errorf("%s: %s (-got +want)\n%s", form, line, cmp.Diff(got, want))
			}
		}
	}
	for form, path := range paths {
		file := fileOfLines(t, "gate.yaml", strings.ReplaceAll(gate, reference, path))
		if code, _, errs := runBrokerlab(t, "lab", "validate", file); code != 0 || strings.Contains(errs, "Paste") {
			t.Errorf("%s: the gate of the documents gives %d, want no difference:\n%s", form, code, errs)
		}
	}
}

func TestAGateSeesAPoolInAFileOfItsOwn(t *testing.T) {
	t.Parallel()
	for _, name := range []string{".", "kafka.yaml"} {
		dir := directoryWith(t, "kafka.yaml", deployedResources[1], "pool.yaml", deployedResources[2])
		gate, pool := filepath.Join(dir, "gate.yaml"), filepath.Join(dir, "pool.yaml")
		initialize := "lab init --properties " + filepath.Join(dir, name)
		expectStatus(t, initialize+" -o "+gate, 0)
		expectStatus(t, initialize+" --force -o "+pool, 2)
		expectStatus(t, "lab validate "+gate, 0)
		if err := os.WriteFile(pool, []byte(strings.Replace(deployedResources[2], "replicas: 3", "replicas: 1", 1)), 0o600); err != nil {
			t.Fatal(err)
		}
		expectStatus(t, "lab validate "+gate, 2, "pool.yaml:5")
	}
}

func TestAComposeFileGivesTheSameAnswerInJSON(t *testing.T) {
	t.Parallel()
	const compose = `name: shop
services:
  kafka:
    image: apache/kafka:4.4.0
    environment:
      KAFKA_LISTENERS: PLAINTEXT://:9092
      KAFKA_AUTHORIZER_CLASS_NAME: org.apache.kafka.metadata.authorizer.StandardAuthorizer
      KAFKA_SUPER_USERS: User:ANONYMOUS
`
	inYAML := fileOfLines(t, "compose.yaml", compose)
	inJSON := fileOfLines(t, "compose.json", strings.ReplaceAll(yamlAsJSON(t, compose), "/", `\/`))
	const request = " --principal User:ANONYMOUS --operation Delete --topic orders --format json"
	for _, line := range []string{"lab init --properties PATH", "acls explain PATH" + request} {
		got, want := answerWithoutPlaces(t, line, inJSON), answerWithoutPlaces(t, line, inYAML)
		if got != want || !strings.HasPrefix(got, "0 ") {
			t.Errorf("%s: want status 0 (-got +want)\n%s", line, cmp.Diff(got, want+"."))
		}
	}
}

func TestANewerKafkaIsNotSaidToEndASuperUserThatMayStay(t *testing.T) {
	t.Parallel()
	old := fileOfLines(t, "old.yaml", deployedResources[0], "---", strings.Replace(deployedResources[1], "4.3.0", "4.2.0", 1))
	for version, status := range map[string]int{"4.3.0": 0, "4.4.0": 1} {
		next := fileOfLines(t, "new.yaml", deployedResources[0], "---", strings.Replace(deployedResources[1], "4.3.0", version, 1))
		expectStatus(t, "acls diff "+old+" "+next, status)
	}
}
