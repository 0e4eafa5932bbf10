package lab

import (
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// leakSearch runs commands in an empty directory, and searches all that they print and write for secrets. Each secret
// of the tests' inputs begins with MARKER, and goes on with its kind.
type leakSearch struct {
	*testing.T

	inputs, outputs string
	signs           []string
}

func newLeakSearch(t *testing.T) *leakSearch {
	t.Helper()
	// A report holds the request log if it has the text that begins each entry.
	s := &leakSearch{T: t, inputs: t.TempDir(), outputs: t.TempDir(), signs: []string{"MARKER", "PRIVATE KEY", "Completed request:"}}
	t.Cleanup(func() {
		harness.Must(t, filepath.WalkDir(s.outputs, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() {
				s.search(path, harness.ReadFile(t, path))
			}
			return err
		}))
	})
	return s
}

func (s *leakSearch) search(place, text string) {
	s.Helper()
	for _, sign := range s.signs {
		if i := strings.Index(text, sign); i >= 0 {
			s.Errorf("%s has a secret: %q", place, text[max(0, i-100):min(len(text), i+100)])
		}
	}
}

func (s *leakSearch) input(name string, lines ...string) string {
	return harness.WriteFile(s.T, s.inputs, name, strings.Join(lines, "\n")+"\n")
}

// run runs a command, whose words have no spaces. Its exit status shows that it has read its input.
func (s *leakSearch) run(status int, format string, args ...any) {
	s.Helper()
	command := fmt.Sprintf(format, args...)
	p := harness.RunLongIn(s.T, s.outputs, strings.Split(command, " ")...)
	if got := p.Cmd.ProcessState.ExitCode(); got != status {
		s.Errorf("%s = exit %d, want %d:\n%s", command, got, status, p.LogTail())
	}
	s.search("the output of "+command, p.Log.String())
}

// inlineKey returns a private key as the value of a property, and searches for its first line from now on.
func (s *leakSearch) inlineKey(file string) string {
	key := strings.TrimSpace(harness.ReadFile(s.T, file))
	s.signs = append(s.signs, strings.Split(key, "\n")[1])
	return strings.ReplaceAll(key, "\n", " \\\n  ")
}

func (s *leakSearch) searchTopics(server string, topics ...string) {
	s.Helper()
	ctx, cancel := context.WithTimeout(s.Context(), kit.Timeout)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(server), kgo.ConsumeTopics(topics...))
	harness.Must(s.T, err)
	defer client.Close()
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, topics...)
	harness.Must(s.T, err)
	var left int64
	ends.Each(func(end kadm.ListedOffset) { left += end.Offset })
	if left == 0 {
		s.Fatalf("the topics %v have no records", topics)
	}
	for left > 0 {
		fetches := client.PollFetches(ctx)
		harness.Must(s.T, fetches.Err())
		for _, r := range fetches.Records() {
			s.search("topic "+r.Topic, string(r.Value))
			left--
		}
	}
}

const plainModule = "org.apache.kafka.common.security.plain.PlainLoginModule required "

func TestNoSecretOfAUserReachesAnOutputAFileAReportOrATopic(t *testing.T) {
	t.Parallel()
	for name, run := range map[string]func(*leakSearch){
		"client and server properties": useSecretsOfARunningBroker,
		"lab and scenario files":       useSecretsOfALabFile,
		"configs of a gate":            useSecretsOfAGate,
		"a key without backslashes":    useAKeyWithoutBackslashes,
		"variables with plain names":   useVariablesWithPlainNames,
		"scripts":                      useSecretsOfAScript,
		"the request log":              useTheRequestLog,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			run(newLeakSearch(t))
		})
	}
}

func useSecretsOfARunningBroker(s *leakSearch) {
	b := harness.StartBroker(s.T, append(harness.AuthorizerProperties(), "super.users=User:ANONYMOUS;User:till;User:CN=carol,O=e2e",
		"listener.name.sasl_ssl.plain.sasl.jaas.config="+plainModule+`user_till="MARKER-plain";`,
		"example.api.token=MARKER-plugin")...)
	topics := harness.StartBroker(s.T).Address("PLAINTEXT")
	trust := "ssl.truststore.type=PEM\nssl.truststore.location=" + b.PKI.CA
	certificate := strings.ReplaceAll(strings.TrimSpace(harness.ReadFile(s.T, b.PKI.Client)), "\n", " \\\n  ")
	s.run(0, "configs --bootstrap-server %s --alter --user till --add-config SCRAM-SHA-512=[password=MARKER-scram]", b.Address("PLAINTEXT"))
	for i, client := range []struct{ listener, file string }{
		{"SASL_SSL", s.input("plain.properties", "security.protocol=SASL_SSL", trust, "sasl.mechanism=PLAIN",
			"sasl.jaas.config="+plainModule+`username="till" password="MARKER-plain";`, "basic.auth.user.info=till:MARKER-registry")},
		{"SASL_SSL", s.input("kcat.conf", "security.protocol=SASL_SSL", "ssl.ca.location="+b.PKI.CA,
			"sasl.mechanisms=SCRAM-SHA-512", "sasl.username=till", "sasl.password=MARKER-scram")},
		{"SSL", s.input("key.properties", "security.protocol=SSL", trust, "ssl.keystore.type=PEM",
			"ssl.keystore.key="+s.inlineKey(b.PKI.ClientKey), "ssl.keystore.certificate.chain="+certificate)},
	} {
		target := fmt.Sprintf("--bootstrap-server %s --command-config %s", b.Address(client.listener), client.file)
		s.run(0, "connections list %s --format json", target)
		s.run(0, "configs %s --describe --all --broker 1", target)
		s.run(0, "configs %s --describe --user till", target)
		s.run(0, "acls %s --list", target)

		topic := fmt.Sprint("fleet", i)
		worker := harness.Start(s.T, "fleet", "worker", "--bootstrap-server", topics, "--topic", topic, "--brokers-config", client.file)
		s.run(0, "fleet run --bootstrap-server %s --topic %s --brokers %s --brokers-config %s --connections 12 --hold 0 --format json",
			topics, topic, b.Address(client.listener), client.file)
		s.run(0, "bench connections %s --workers %s@%s --steps 4 --settle 0 --save bench-%[4]d.json --report bench-%[4]d.html",
			target, topic, topics, i)
		s.searchTopics(topics, topic, topic+"-reports")
		s.search("the worker's output", worker.Log.String())
	}
	wrong := s.input("wrong.properties", "security.protocol=SASL_SSL", trust, "sasl.mechanism=PLAIN",
		"sasl.jaas.config="+plainModule+`username="till" password="MARKER-wrong";`)
	s.run(1, "acls --bootstrap-server %s --command-config %s --list", b.Address("SASL_SSL"), wrong)
	s.search("the broker's log", b.Log.String())
}

func useSecretsOfALabFile(s *leakSearch) {
	harness.NeedRoot(s.T)
	s.input("users.jsonl", `{"name": "etl", "password": "MARKER-user-file"}`)
	lab := []string{
		"name: " + harness.LabName("secrets"),
		"vars: {db_password: MARKER-default}",
		"subnets: {dc: {cidr: 10.1.0.0/24}}",
		"users: {till: {password: MARKER-user}}",
		"user-file: users.jsonl",
		"nodes:",
		"  b: {kind: broker, config: {listener.name.sasl_ssl.plain.sasl.jaas.config: '" + plainModule + `user_db="${db_password}";'}}`,
		"  x: {kind: exec, cmd: [sh, -c, 'trap exit TERM; sleep 600 & wait', --password, MARKER-argument], env: {TOKEN: MARKER-env}}",
	}
	file := s.input("lab.yaml", lab...)
	scenario := s.input("scenario.yaml", slices.Concat(lab, []string{
		"clients:",
		"  a: {count: 1, listener: SASL_PLAINTEXT, user: till, mechanism: SCRAM-SHA-512}",
		"  w: {count: 1, listener: SASL_PLAINTEXT, user: etl, password: MARKER-group}",
		"steps:",
		"  - {connect: [a, w], until: {a.connected: 1, w.failed: '> 0'}}",
		"  - {password: {till: MARKER-step}}",
		"  - {use-password: {a: MARKER-step}, assert: {a.connected: 2}}",
	})...)
	for _, path := range []string{file, scenario} {
		s.run(0, "lab validate %s --format json --var db_password=MARKER-var", path)
		s.run(0, "lab graph %s", path)
	}
	const set = "listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=" +
		"org.apache.kafka.common.security.scram.ScramLoginModule\trequired\tusername=b\tpassword=MARKER-set;"
	s.run(1, "run %s --report run --format json --var db_password=MARKER-var --set %s", scenario, set)
}

func useSecretsOfAGate(s *leakSearch) {
	harness.NeedRoot(s.T)
	pki, err := kit.NewPKI(s.inputs, "e2e")
	harness.Must(s.T, err)
	common := []string{
		"node.id=1", "process.roles=broker", "controller.quorum.voters=9@c.example.com:9093", "controller.listener.names=CONTROLLER",
		"listeners=SASL_SSL://:9092", "advertised.listeners=SASL_SSL://kafka.example.com:9092", "inter.broker.listener.name=SASL_SSL",
		"listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:SSL",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"ssl.truststore.location=/etc/kafka/trust.jks", "ssl.truststore.password=MARKER-trust", "ssl.key.password=MARKER-key",
		"listener.name.sasl_ssl.plain.sasl.jaas.config=" + plainModule +
			`username="admin" password="MARKER-admin" user_admin="MARKER-admin" user_alice="MARKER-alice";`,
	}
	compose := []string{"services:", "  kafka:", "    image: apache/kafka:4.3.0", "    environment:"}
	for _, line := range append(slices.Clone(common), "ssl.keystore.location=/etc/kafka/key.jks", "ssl.keystore.password=MARKER-store") {
		key, value, _ := strings.Cut(line, "=")
		name := strings.ToUpper(strings.NewReplacer("_", "__", ".", "_").Replace(key))
		compose = append(compose, fmt.Sprintf("      KAFKA_%s: '%s'", name, value))
	}
	properties := append(slices.Clone(common), "ssl.keystore.type=PEM", "ssl.keystore.key="+s.inlineKey(pki.ClientKey),
		"ssl.keystore.certificate.chain=${file:/etc/kafka/chain:pem}")
	for i, file := range []string{s.input("server.properties", properties...), s.input("compose.yaml", compose...)} {
		s.run(0, "lab init --properties %s -o gate-%d.yaml", file, i)
		s.run(0, "lab validate gate-%d.yaml --format json", i)
		s.run(0, "run gate-%[1]d.yaml --target brokerlab --report run-%[1]d", i)
		s.run(0, "bench connections --properties %s --target brokerlab --steps 4 --settle 0 --save bench-%[2]d.json --report bench-%[2]d.html", file, i)
	}
}

func useAKeyWithoutBackslashes(s *leakSearch) {
	// Each of these lines would pass for the name of a property.
	key := "-----BEGIN PRIVATE KEY-----\nMARKER+/1\nMARKER2\nQmarker==\n-----END PRIVATE KEY-----"
	s.signs = append(s.signs, "Qmarker")
	const listeners = "listeners=SSL://:9093\ninter.broker.listener.name=SSL\nssl.keystore.type=PEM"
	compose := "services:\n  kafka:\n    image: apache/kafka:4.3.0\n    environment:\n      KAFKA_LISTENERS: PLAINTEXT://:9092\n" +
		"      KAFKA_SSL_KEYSTORE_KEY: |"
	b := harness.StartBroker(s.T)
	for i, file := range []string{
		s.input("same-line.properties", listeners, "ssl.keystore.key="+key, "max.connections=10"),
		s.input("next-line.properties", listeners, "ssl.keystore.key=", key),
		s.input("one-backslash.properties", listeners, "ssl.keystore.key="+strings.Replace(key, "\n", " \\\n", 1)),
		s.input("cut-off.properties", listeners, "ssl.keystore.key="+strings.TrimSuffix(key, "-----END PRIVATE KEY-----")),
		s.input("compose.yaml", compose+strings.ReplaceAll("\n"+key, "\n", "\n        ")),
	} {
		lab := []string{"name: key", "subnets: {dc: {cidr: 10.1.0.0/24}}", "nodes: {b: {kind: broker, config-file: " + file + "}}"}
		scenario := append(slices.Clone(lab), "clients: {a: {count: 1}}", "steps: [{connect: a, until: {connected: 1}}]")
		s.run(0, "lab validate %s --format json", s.input(fmt.Sprintf("lab-%d.yaml", i), lab...))
		s.run(2, "lab validate %s --format json", s.input(fmt.Sprintf("scenario-%d.yaml", i), scenario...))
		if strings.HasSuffix(file, ".properties") {
			s.run(1, "configs --bootstrap-server %s --alter --broker 1 --add-config-file %s", b.Address("PLAINTEXT"), file)
		}
	}
}

func useVariablesWithPlainNames(s *leakSearch) {
	harness.NeedRoot(s.T)
	s.signs = append(s.signs, "73519046")
	scenario := s.input("scenario.yaml",
		"name: "+harness.LabName("secrets"),
		"vars: {u: x, g: x, s: x, n: x, j: x, e: x, c: x, pods: 1}",
		"subnets: {dc: {cidr: 10.1.0.0/24}}",
		"users: {till: {password: $u}}",
		"nodes:",
		"  b: {kind: broker, config: {listener.name.sasl_ssl.plain.sasl.jaas.config: '"+plainModule+`user_db="$j";'}}`,
		"  x: {kind: exec, cmd: [sh, -c, 'trap exit TERM; sleep 600 & wait', --password, $c], env: {TOKEN: $e}}",
		"clients: {sasl: {count: $pods, listener: SASL_PLAINTEXT, user: till, password: $g, mechanism: SCRAM-SHA-512}}",
		"steps:",
		"  - {connect: sasl, until: {sasl.connected: $pods}}",
		"  - {password: {till: $s}}",
		"  - {use-password: {sasl: $n}, assert: {connected: 2}}")
	const vars = "--var u=73519046 --var g=73519046 --var s=MARKER-s --var n=MARKER-n --var n=MARKER-other --var j=MARKER-j " +
		"--var e=MARKER-e --var c=MARKER-c --var pods=1"
	s.run(0, "lab validate %s --format json %s", scenario, vars)
	s.run(2, "lab validate %s --var u=MARKER --var u=MARKER", scenario)
	s.run(1, "run %s --report run %s", scenario, vars)
	if report := harness.ReadFile(s.T, s.outputs+"/run/report.json"); !strings.Contains(report, "pods=1") {
		s.Errorf("report.json lacks pods=1, which is no secret")
	}
}

func useSecretsOfAScript(s *leakSearch) {
	script := s.input("setup.sh", "#!/bin/sh",
		"kafka-configs.sh --bootstrap-server k:9092 --alter --add-config 'SCRAM-SHA-512=[password=MARKER-script]' --user till",
		"kafka-acls.sh --bootstrap-server k:9092 --add --allow-principal User:till --operation Write --topic orders")
	s.run(0, "acls lint %s --format json", script)
	s.run(0, "acls export %s --to jsonl -o acls.jsonl", script)
	s.run(0, "lab init --acls %s -o lab.yaml", script)
}

func useTheRequestLog(s *leakSearch) {
	harness.NeedRoot(s.T)
	harness.NeedKafka(s.T, "4.4.0")
	harness.HoldJVMSlot(s.T)
	scenario := s.input("scenario.yaml",
		"name: "+harness.LabName("secrets"),
		"subnets: {dc: {cidr: 10.1.0.0/24}}",
		"users: {till: {password: MARKER-user}}",
		"nodes: {k: {kind: kafka, version: 4.4.0, logs: [request]}}",
		"clients: {a: {count: 1, listener: SASL_PLAINTEXT, user: till, mechanism: SCRAM-SHA-512}}",
		"steps:",
		"  - {connect: a, until: {connected: 1}}",
		"  - {password: {till: MARKER-step}, assert: {connected: 2}}")
	s.run(1, "run %s --report run", scenario)
	logs, err := filepath.Glob(s.outputs + "/run/failed/*/broker.log")
	if err != nil || len(logs) != 1 || !strings.Contains(harness.ReadFile(s.T, logs[0]), "Kafka Server started") {
		s.Errorf("the report has the logs %v, %v, want the rest of the broker's log", logs, err)
	}
}
