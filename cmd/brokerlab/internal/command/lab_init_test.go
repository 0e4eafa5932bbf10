package command

import (
	"os"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

func TestLabInitWritesAnExampleAndKeepsEditedFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	want := func(code int, text string, args ...string) {
		t.Helper()
		got, stdout, stderr := runWithStdin(t, "", append([]string{"lab"}, args...)...)
		if got != code || !strings.Contains(stdout+stderr, text) {
			t.Errorf("lab %v = %d, %s%s, want %d and %q", args, got, stdout, stderr, code, text)
		}
	}
	want(0, "\nload-balancer ", "init", "--list")
	want(0, `"load-balancer.cfg"`, "init", "--list", "--format", "json")
	want(2, "want one of dual-stack, ", "init", "--example", "nope")
	want(2, "--example NAME", "init")
	want(2, "--output", "init", "--example", "nat", "-o", "mine.yaml")
	want(0, "wrote load-balancer.cfg\n\nTry it, as root:\n  brokerlab lab up load-balancer.yaml\n", "init", "--example", "load-balancer")
	want(0, "Try it:\n  brokerlab acls lint ", "init", "--example", "acls")
	want(0, "\n  ./push_config.py ", "init", "--example", "push_config")
	want(2, "--output .: is a directory", "init", "--acls", "none", "--properties", "none", "-o", ".")
	want(0, "2 nodes", "validate", "load-balancer.yaml")
	want(0, "wrote nat.yaml\nlab.schema.json is up to date\n", "init", "--example", "nat")

	if err := os.Remove("load-balancer.yaml"); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile("load-balancer.cfg", []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	want(2, "load-balancer.cfg already exists", "init", "--example", "load-balancer")
	kept, _ := os.ReadFile("load-balancer.cfg")
	if _, err := os.Stat("load-balancer.yaml"); err == nil || string(kept) != "mine" {
		t.Errorf("after the refusal: stat of the lab file = %v, config = %q, want nothing written", err, kept)
	}
	want(0, "wrote load-balancer.cfg", "init", "--example", "load-balancer", "--force")
}

func TestLabInitChecksItsOutputBeforeItReadsACLs(t *testing.T) {
	t.Chdir(t.TempDir())
	code, _, stderr := runWithStdin(t, "", "lab", "init", "--acls", "none", "--properties", "none", "-o", "missing/lab.yaml")
	if code != 2 || !strings.Contains(stderr, "the directory missing does not exist") {
		t.Errorf("lab init = %d, %s, want 2 and the directory", code, stderr)
	}
}

func TestLabInitTakesASnapshotWithOrWithoutACLs(t *testing.T) {
	t.Chdir(t.TempDir())
	file, acls := writeSnapshotFile(t, `"total":3,`, "User:a 10.1.0.5 kgo", "User:b 10.1.0.5 brokerlab"), writeReadACLs(t, "ALLOW User:a t 10.0.0.0/8")
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	want := func(code int, text string, args ...string) {
		t.Helper()
		got, stdout, stderr := runWithStdin(t, string(content), append([]string{"lab", "init", "--from-connections"}, args...)...)
		if got != code || !strings.Contains(strings.Join(strings.Fields(stdout+stderr), " "), text) {
			t.Errorf("lab init --from-connections %v = %d, %s%s, want %d and %q", args, got, stdout, stderr, code, text)
		}
	}
	want(0, `notes: - "the snapshot is incomplete: standard input has only 2 of 3`, "-")
	want(0, "1 of 2 connections, as 1 client group in 1 subnet, on 1 broker Replay a restart: brokerlab run 'a b.yaml' note: the snapshot is incomplete", file, "-o", "a b.yaml")
	want(2, "--kafka-version", file, "--acls", acls, "-o", "both.yaml")
	want(0, "Check the ACLs: brokerlab check both.yaml", file, "--acls", acls, "--kafka-version", "4.4", "-o", "both.yaml")
	on := func(processes string) string {
		return writeSnapshotFile(t, `"processes":[`+processes+`],`, "User:a 10.1.0.5 kgo")
	}
	want(0, "--target kafka:3.9.1 does that", on(`{"kafkaVersion":"3.9.1"}`))
	want(0, "brokerlab run old.yaml --target kafka:3.9.1", on(`{"kafkaVersion":"3.9.1"}`), "-o", "old.yaml")
	want(0, "the brokers run Kafka 7.9.0-ccs, but", on(`{"kafkaVersion":"7.9.0-ccs"}`))
	want(0, "the brokers run Kafka 3.9.1, 4.4.0, but", on(`{"kafkaVersion":"3.9.1"},{"kafkaVersion":"4.4.0"}`))
	want(2, "repeat it for each", file, file)
	want(2, "is an input and would be replaced", file, "-o", file, "--force")
	want(2, "no client connections to reproduce connections of brokerlab's own", writeSnapshotFile(t, "", "User:b 10.1.0.5 brokerlab"))
	want(2, "no ACLs to reproduce", file, "--acls", writeReadACLs(t))
	want(2, "only one of", "-", "--acls", "-")
	want(2, "--max-clients is 0", file, "--max-clients", "0")
	want(2, "are about ACLs", file, "--kafka-version", "3.9.1")
}

func TestLabInitEndsWithAWarningIfTheSourceIgnoresItsACLs(t *testing.T) {
	t.Chdir(t.TempDir())
	acls := writeReadACLs(t, "ALLOW User:shop orders *")
	for properties, ignores := range map[string]bool{
		"listeners=PLAINTEXT://:9092":             true,
		"advertised.listeners=PLAINTEXT://k:9092": true,
		"authorizer.class.name=":                  true,
		"node.id=1":                               false, // a fragment, for which an authorizer is assumed
		"listeners=SSL://:9092\nauthorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer": false,
	} {
		args := []string{"lab", "init", "--acls", acls, "--properties", fileOfLines(t, "server.properties", properties)}
		_, _, besideFile := runWithStdin(t, "", args...)
		code, summary, stderr := runWithStdin(t, "", append(args, "--force", "-o", "lab.yaml")...)
		for _, text := range []string{besideFile, summary} {
			if code != 0 || strings.HasSuffix(text, serverconfig.IgnoredACLs+"\n") != ignores {
				t.Errorf("lab init with %s = %d, %s%s, want the warning to be %t",
					properties, code, stderr, text, ignores)
			}
		}
	}
}
