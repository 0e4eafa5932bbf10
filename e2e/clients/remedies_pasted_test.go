package clients

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// securedKafka has a SASL_SSL listener, which its clients and all pasted commands use.
type securedKafka struct {
	*auditedKafka

	tlsAddress, ca string
}

// startSecuredKafka starts the node, and writes Kafka's scripts to its directory. They add no credentials.
func startSecuredKafka(t *testing.T, users ...string) *securedKafka {
	t.Helper()
	pki, err := kit.NewPKI(t.TempDir(), "remedies")
	must(t, err)
	accounts := []string{plainModule("admin")}
	for _, user := range append([]string{"admin"}, users...) {
		accounts = append(accounts, fmt.Sprintf("user_%s=%q", user, password))
	}
	listener := kafkaListener{protocol: "SASL_SSL", port: kit.FreePort(), settings: []string{
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + pki.Server,
		"listener.name.sasl_ssl.plain.sasl.jaas.config=" + strings.Join(accounts, " ") + ";",
	}}
	k := &securedKafka{
		auditedKafka: startAuditedKafka(t, &buildEnv{brokerBinary: kit.Binary(t)}, kafkaVersion, nil, listener),
		tlsAddress:   fmt.Sprint("127.0.0.1:", listener.port), ca: pki.CA,
	}
	for script, class := range map[string]string{"kafka-acls.sh": "AclCommand", "kafka-configs.sh": "ConfigCommand"} {
		line := kit.NeedKafka(t, kafkaVersion).Command(kit.QuickJVM(), "org.apache.kafka.tools."+class)
		path := k.write(t, script, "#!/bin/sh", "exec '"+strings.Join(line, "' '")+`' "$@"`)
		must(t, os.Chmod(path, 0o700))
	}
	return k
}

func (k *securedKafka) login(user string) []string {
	return []string{
		"security.protocol=SASL_SSL", "sasl.mechanism=PLAIN", "sasl.jaas.config=" + plainModule(user) + ";",
		"ssl.truststore.type=PEM", "ssl.truststore.location=" + k.ca,
	}
}

// paste gives a printed command to a shell, with the variables that its note names, and returns the output.
func (k *securedKafka) paste(t *testing.T, command string) string {
	t.Helper()
	t.Log(command)
	ctx, cancel := context.WithTimeout(t.Context(), kit.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-ec", command)
	cmd.Dir = k.dir
	cmd.Env = append(os.Environ(), "PATH="+k.dir+":"+os.Getenv("PATH"), "BOOTSTRAP="+k.tlsAddress, "NODE_ID=1",
		"COMMAND_CONFIG="+k.write(t, "admin over TLS.properties", k.login("admin")...))
	out, err := cmd.CombinedOutput()
	if err != nil || command == "" {
		t.Fatalf("the command %q = %v, want it to succeed\n%s", command, err, out)
	}
	return string(out)
}

// consume runs Kafka's console consumer, which generates the name of its group, until it has one record.
func (k *securedKafka) consume(t *testing.T, user string) string {
	t.Helper()
	line := kit.NeedKafka(t, kafkaVersion).Command(kit.QuickJVM(), "org.apache.kafka.tools.consumer.ConsoleConsumer",
		"--bootstrap-server", k.tlsAddress, "--command-config", k.write(t, "consumer.properties", k.login(user)...),
		"--topic", user, "--from-beginning", "--max-messages", "1")
	ctx, cancel := context.WithTimeout(t.Context(), kit.Timeout)
	defer cancel()
	out, _ := exec.CommandContext(ctx, line[0], line[1:]...).CombinedOutput() // its status does not show a denial
	return string(out)
}

var printedCommand = regexp.MustCompile(`(?m)^ *kafka-\w+\.sh (.*\\\n)*.*`)

// printedCommands returns the commands in an output, of which there must be a given number.
func printedCommands(t *testing.T, out string, want int) []string {
	t.Helper()
	commands := printedCommand.FindAllString(out, -1)
	if len(commands) != want {
		t.Fatalf("the output has %d commands, want %d:\n%s", len(commands), want, out)
	}
	return commands
}

func TestLongPrintedCommandsWorkAsPastedOverSASLAndTLS(t *testing.T) {
	kit.Long(t, "it starts Apache Kafka and its tools")
	k := startSecuredKafka(t, "shop")
	t.Run("a prefix for a generated group", k.checkPrefixRemedy)
	t.Run("the removal of a deleted grant", k.checkRemoval)
	t.Run("the list of ACLs", k.checkListing)
	t.Run("the log level", k.checkLogLevel)
}

func (k *securedKafka) checkPrefixRemedy(t *testing.T) {
	shop := remedyCase{name: "shop", kept: "Topic:Read"}
	k.resetTopics(t, shop.name, 1, shop.name)
	k.setACLs(t, shop.acls()...)
	clientLog := k.consume(t, shop.name)
	if !strings.Contains(clientLog, "GroupAuthorizationException") {
		t.Fatalf("the consumer without its ACL is not denied:\n%s", clientLog)
	}
	explain := func(status int, lines ...string) (string, string) {
		args := []string{"acls", "explain", "--log", k.write(t, "denials.log", lines...)}
		return k.env.brokerlab(t, status, append(args, k.live()...)...)
	}
	if _, messages := explain(2, clientLog); !strings.Contains(messages, "client's log") {
		t.Errorf("explain does not recognize the client's log:\n%s", messages)
	}
	kit.Eventually(t, "Kafka logs the denial", func() bool { return len(shop.denials(k)) > 0 })
	out, _ := explain(1, shop.denials(k)[0])
	k.paste(t, printedCommands(t, out, 3)[1]) // for the group, for its prefix, and for a monitor
	k.awaitACLs(t, len(shop.acls())+1)
	if out = k.consume(t, shop.name); !strings.Contains(out, "total of 1 messages") {
		t.Errorf("the consumer's next start gets no record:\n%s", out)
	}
}

func (k *securedKafka) checkRemoval(t *testing.T) {
	const grant = "kafka-acls.sh --bootstrap-server k:9092 --add --allow-principal User:shop --operation Read --topic "
	k.setACLs(t, "User:shop,Topic,LITERAL,a,Read,Allow,*", "User:shop,Topic,LITERAL,b,Read,Allow,*")
	before := k.write(t, "before.sh", grant+"a", grant+"b")
	after := k.write(t, "after.sh", grant+"a")
	out, _ := k.env.brokerlab(t, 1, "acls", "diff", before, after)
	k.paste(t, printedCommands(t, out, 1)[0])
	k.awaitACLs(t, 1)
	k.acls(t, append([]string{"diff", after}, k.live()...)...)
}

func (k *securedKafka) checkListing(t *testing.T) {
	k.setACLs(t, "User:shop,Topic,LITERAL,c,Read,Allow,*")
	unreadable := k.write(t, "response.json", `{"error_code":401,"message":"Unauthorized"}`)
	_, messages := k.env.brokerlab(t, 2, "acls", "export", unreadable, "--to", "jsonl")
	k.paste(t, regexp.MustCompile("kafka-acls.sh --bootstrap[^`]*").FindString(messages))
	k.acls(t, append([]string{"diff", filepath.Join(k.dir, "acls.txt")}, k.live()...)...)
}

func (k *securedKafka) checkLogLevel(t *testing.T) {
	_, messages := k.env.brokerlab(t, 2, "acls", "suggest", "--log", k.write(t, "kafka-authorizer.log"))
	commands := printedCommands(t, messages, 3)
	read := commands[0]
	for _, step := range [][2]string{{commands[2], "=INFO"}, {commands[1], "=DEBUG"}} { // the node starts at DEBUG
		k.paste(t, step[0])
		if level := k.paste(t, read); !strings.Contains(level, "kafka.authorizer.logger"+step[1]) {
			t.Errorf("the level after %s = %s, want %s", step[0], level, step[1])
		}
	}
}
