package command

import (
	"strings"
	"testing"
)

func TestAReviewSeesWhatOnlyASourcingScriptUses(t *testing.T) {
	t.Parallel()
	const grant = "kafka-acls --bootstrap-server k:9092 --add --allow-principal User:CN=a --operation Read --topic t\n"
	const patch = `add() { kubectl patch kafkauser shop -p "$op"; }`
	applying := func(resource string) string { return "add() {\nkubectl apply -f - <<EOF\n" + resource + "EOF\n}\n" }
	for name, c := range map[string]struct {
		script, from, to string
		status           int
	}{
		"a KafkaUser in a function": {applying(ownUser), "Write", "All", 2},
		"beside a grant":            {grant + applying(ownUser), "Write", "All", 2},
		"its variable":              {grant + "op=Read\n" + applying(strings.Replace(ownUser, "Write", "$op", 1)), "op=Read", "op=All", 2},
		"a KafkaUser in a variable": {"user='" + ownUser + "'\n", "Write", "All", 2},
		"a Kafka resource":          {applying(ownKafka), "type: simple", "type: opa", 2},
		"a variable of a patch":     {"op=Read\n" + patch, "Read", "All", 2},
		"a comment beside it":       {"# old\nop=Read\n" + patch, "# old", "# new\n# text", 0},
		"a variable of a Kafka":     {"t=simple\n" + applying(strings.Replace(ownKafka, "simple", "$t", 1)), "t=simple", "t=opa", 2},
		"a REST call":               {"add() { curl -X POST localhost/acls -d op=READ; }\n", "READ", "ALL", 2},
		"which file is applied":     {"add() { kubectl apply -f shop.yaml; }\n", "apply", "delete", 2},
		"a comment in a function":   {"add() {\n# old\nkubectl apply -f shop.yaml\n}\n", "# old", "# new\n# text", 0},
		"a function without access": {"add() { echo one; }\n", "one", "two", 0},
		"a message beside a grant":  {grant + "echo ACLs for principal one\n", "one", "two", 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			side := func(script string) string {
				return directoryWith(t, "kafka.yaml", ownKafka, "shop.yaml", ownUser, "up.sh", "source users.sh\nadd\n", "users.sh", script)
			}
			expectACLs(t, "diff "+side(c.script)+" "+side(strings.Replace(c.script, c.from, c.to, 1)), c.status)
		})
	}
	expectACLs(t, "lint "+directoryWith(t, "shop.yaml", ownUser, "users.sh", applying(ownUser)), 2, "users.sh:4")
	expectACLs(t, "matrix "+directoryWith(t, "shop.yaml", ownUser, "users.sh", applying(ownKafka)), 0, "skipped (not evaluated")
}
