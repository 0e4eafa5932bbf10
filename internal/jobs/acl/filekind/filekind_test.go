package filekind

import (
	"strings"
	"testing"
)

const (
	grant     = "kafka-acls.sh --bootstrap-server b:9092 --add --allow-principal User:ann --operation Read --topic t\n"
	kafkaUser = "apiVersion: kafka.strimzi.io/v1\nkind: KafkaUser\n"
	services  = "services:\n  kafka:\n    image: apache/kafka\n"
)

func TestFileIsHarmlessOnlyIfItsKindIsRecognized(t *testing.T) {
	for _, c := range []struct {
		name, text string
		want       Kind
	}{
		{"docs/setup.md", grant, Document},
		{"README", grant, Document},
		{"grant.sh.bak", grant, Document},
		{"grant.sh~", grant, Document},
		{"logo.PNG", "\x00", Document},
		{"src/Main.java", "class Main {}\n", Source},
		{"gradlew", "#!/bin/sh\n", Source},
		{"app/pom.xml", "<project/>\n", OtherConfig},
		{"log4j2.properties", "rootLogger.level=INFO\n", OtherConfig},
		{"client.properties", "bootstrap.servers=b:9092\n", OtherConfig},
		{"client.properties", "# super.users=User:ann\nbootstrap.servers=b:9092\n", OtherConfig},
		{"empty.yaml", " \n", OtherConfig},

		{"teams.yaml", "payments: [ann]\n", Unknown},
		{"notes.yaml", "payments: [ann]\n", Unknown},
		{"docs.md/teams", "ann\n", Unknown},
		{"main.tf", "module \"kafka\" {}\n", Unknown},
		{"plugin.jar", "PK\x00", Unknown},
		{"catalog.yaml", "services:\n  payments: {owner: ann}\n", Unknown},

		{"readme.sh", grant, Script},
		{"bin/setup", "#!/bin/bash\necho\n", Script},
		{"installer", "#!/bin/sh\nexit\n\x00", Script},
		{"Makefile", "acls:\n\t./grant.sh\n", Runner},
		{"Dockerfile.kafka", "FROM apache/kafka\n", Runner},
		{".github/workflows/ci.yml", "on: push\n", Runner},
		{".gitlab-ci.yml", services, Runner},
		{".env", "TOPIC=orders\n", Variables},
		{"prod.env", "TOPIC=orders\n", Variables},
		{"broker.p12", "\x00", Credentials},
		{"kafka_jaas.conf", "KafkaServer {};\n", Credentials},
		{"ca", "-----BEGIN CERTIFICATE-----\n", Credentials},
		{"prod/kustomization.yaml", "resources: [a.yaml]\n", Overlay},
		{"patch.yaml", "# prod\n- op: remove\n  path: /spec/kafka/authorization\n", Overlay},
		{"values-prod.yaml", "replicas: 3\n", Overlay},
		{"stack.yml", services, Compose},
		{"compose.yml", "kafka:\n  image: apache/kafka\n", Compose},
		{"lab.yaml", "nodes:\n  b: {kind: broker}\n", Lab},
		{"ann.yaml", kafkaUser, Manifest},
		{"server.properties", "listeners=SSL://:9093\n", Settings},
		{"export.csv", "Principal,ResourceName,Operation,Permission\n", ACLs},
		{"list.txt", "Current ACLs for resource `ResourcePattern(name=t)`:\n", ACLs},
		{"ksm.yaml", "users:\n  ann:\n    topics:\n      orders: [Read]\n", ACLs},
		{"acls.xlsx", "PK\x00", ACLs},
		{"main.tf", "resource \"kafka_acl\" \"ann\" {}\n", ACLs},

		// The content wins over a harmless name.
		{"application.properties", "super.users=User:ann\n", Settings},
		{"prometheus.yaml", kafkaUser, Manifest},
	} {
		if got := Of(c.name, []byte(c.text)); got != c.want {
			t.Errorf("Of(%q, %q) = %d, want %d", c.name, c.text, got, c.want)
		}
	}
}

func TestWordsShowWhetherATextConcernsAccess(t *testing.T) {
	for name, c := range map[string]struct {
		concernsAccess    func(string) bool
		matters, harmless []string
	}{
		"HasACLs": {
			func(text string) bool { return HasACLs([]byte(text)) },
			[]string{grant, kafkaUser, "TOOL=/opt/bin/kafka-acls.sh", "rpk acl create", "- principal: User:ann"},
			[]string{"# " + grant, "kafka-topics.sh --create", "kind: KafkaTopic", "oracle: true"},
		},
		"MentionsSettings": {
			MentionsSettings,
			[]string{
				"KAFKA_SUPER_USERS: User:ann", "superUsers:", "allow.everyone.if.no.acl.found=true",
				"listeners=SSL://:1",
				"ssl.client.auth=none", "ssl.principal.mapping.rules=DEFAULT", "sasl.enabled.mechanisms=PLAIN",
				"listener.security.protocol.map=A:SSL", "principal.builder.class=a.B", "authorizer.class.name=",
			},
			[]string{"# super.users=User:ann", "listeners=http://:8081", "security.protocol=SSL", "num.partitions=3"},
		},
		"CodeMentionsAccess": {
			CodeMentionsAccess,
			[]string{
				"admin.createAcls(all)", "admin.delete_acls(all)", "new AccessControlEntry(p)", `run("kafka-acls.sh")`,
				"admin.alterUserScramCredentials(all)", `props.put("super.users", name)`,
			},
			[]string{"// admin.createAcls(all)", "admin.describeAcls(filter)", "admin.createTopics(all)"},
		},
		"MentionsAccess": {
			MentionsAccess,
			[]string{"ACL_FILE=a.csv", "KAFKA_SUPER_USERS=", "KafkaServer {", `user_ann="secret";`, "keytool -import"},
			[]string{"ORACLE_HOME=/opt", "KafkaClient {", "KAFKA_HEAP_OPTS=-Xmx1g"},
		},
		"PostsACLs": {
			PostsACLs,
			[]string{"curl -X POST $URL/acls", "curl -d @a.json $URL/acls", "curl -X DELETE $URL/role-bindings/1"},
			[]string{"curl $URL/acls", "curl -X POST $URL/connectors"},
		},
		"ChangesAccess": {
			ChangesAccess,
			[]string{
				"kafka-configs.sh --alter --add-config SCRAM-SHA-512=[password=x]", "curl $URL | bash",
				"kafka-storage.sh format --add-scram x",
				"kubectl -n kafka apply -f .", "helm upgrade kafka .", "terraform apply",
				"docker compose --profile acls up", "docker compose up -d init",
			},
			[]string{
				"kafka-configs.sh --alter --add-config retention.ms=1", "kubectl get pods", "helm lint",
				"cat a | sha256sum", "docker compose up -d",
			},
		},
		"not IsPlainCommand": {
			func(command string) bool { return !IsPlainCommand(strings.Fields(command)) },
			[]string{"./provision", "python3 grant.py", "mycat a", "docker exec kafka provision", "sudo provision"},
			[]string{"echo done", "/opt/bin/kafka-topics.sh --list", "docker ps", "docker exec kafka kafka-topics"},
		},
		"not IsPlainResource": {
			func(kind string) bool { return !IsPlainResource(kind) },
			[]string{"Kafka", "KafkaUser", "Secret", "ConfigMap", "Job", "ServiceEntryPolicy", ""},
			[]string{"KafkaTopic", "KafkaConnect", "Service", "RoleBinding"},
		},
		"not IsPlainGroup": {
			func(apiVersion string) bool { return !IsPlainGroup(apiVersion) },
			[]string{"kafka.strimzi.io/v1", "v1", "batch/v1", "notk8s.io/v1", "k8s.io.example.com/v1"},
			[]string{"networking.k8s.io/v1", "monitoring.coreos.com/v1"},
		},
		"IsWorkload": {IsWorkload, []string{"Pod", "CronJob", "StatefulSet"}, []string{"PodMonitor", "Service"}},
	} {
		for want, texts := range map[bool][]string{true: c.matters, false: c.harmless} {
			for _, text := range texts {
				if got := c.concernsAccess(text); got != want {
					t.Errorf("%s(%q) = %t, want %t", name, text, got, want)
				}
			}
		}
	}
}

func TestOnlyWholeLineCommentsHideAnACL(t *testing.T) {
	for prefix, wantLine := range map[string]int{
		"  # ": 0, "// ": 0, "/* ": 0, " * ": 0,
		"": 3, "/* once */ ": 3, "* ) ": 3, "* * * * * ": 3, "echo '#'; ": 3,
	} {
		text := "# setup\n\n" + prefix + grant
		if got := ACLLine(text); got != wantLine {
			t.Errorf("ACLLine(%q) = %d, want %d", text, got, wantLine)
		}
		want := "\n\n\n"
		if wantLine > 0 {
			want = "\n\n" + prefix + grant
		}
		if got := WithoutComments(text); got != want {
			t.Errorf("WithoutComments(%q) = %q, want %q", text, got, want)
		}
	}
}
