package command

import (
	"bufio"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

func fileWith(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestErrorsAboutTheWrongFileQuoteNoSecret(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"sasl.password=S3CRET\nsasl.jaas.config=x.PlainLoginModule required \\\n  user_bob=\"S3CRET\";\n",
		"ssl.key.password=S3CRET: x\nssl.keystore.password: S3CRET\n",
		"-----BEGIN PRIVATE KEY-----\nS3CRET\n-----END PRIVATE KEY-----\n",
		"KafkaServer {\n  x.PlainLoginModule required\n  user_bob=\"S3CRET\"\n  password=\"S3CRET\";\n};\n",
	} {
		file := fileWith(t, "input", text)
		for _, args := range []string{
			"lab validate", "lab init --from-connections", "acls lint --acls", "acls lint --from kafka-acls --acls",
			"acls lint --from jsonl", "acls lint --from ksm-csv", "bench connections --compare",
		} {
			if got := run(t, append(strings.Fields("brokerlab "+args), file)...); got.code == 0 || strings.Contains(got.out+got.errout, "S3CRET") {
				t.Errorf("%s with %q = %+v, want an error without the secret", args, text, got)
			}
		}
	}
	for _, user := range []string{"S3CRET", "{password=S3CRET}", "{password: a,S3CRET}", "\n    password: |S3CRET"} {
		got := run(t, "brokerlab", "lab", "validate", fileWith(t, "lab.yaml", "name: a\nusers:\n  carol: "+user+"\n"))
		if got.code != 2 || strings.Contains(got.errout, "S3CRET") {
			t.Errorf("lab validate with the user %q = %+v, want an error without the secret", user, got)
		}
	}
}

func TestAnOutputReplacesOnlyAnInputOfItsOwnKind(t *testing.T) {
	t.Parallel()
	store := fileWith(t, "key.pem", "key")
	config := fileWith(t, "client.properties", "ssl.keystore.location="+store+"\n")
	for _, args := range []string{"acls export --to jsonl -o", "bench connections --save", "lab init --force --properties none -o"} {
		for _, output := range []string{config, store} {
			got := run(t, append(strings.Fields("brokerlab "+args), output, "--bootstrap-server", "127.0.0.1:1", "--command-config", config)...)
			expectOutput(t, args, got, 2, "is an input and would be replaced")
		}
	}
	acls := fileWith(t, "acls.txt", "Current ACLs for resource `ResourcePattern(resourceType=TOPIC, name=a, patternType=LITERAL)`:\n"+
		"\t(principal=User:alice, host=*, operation=READ, permissionType=ALLOW)\n")
	got := run(t, "brokerlab", "acls", "export", acls, "--to", "jsonl", "-o", acls)
	if text, _ := os.ReadFile(acls); got.code != 0 || !strings.Contains(string(text), `"User:alice"`) {
		t.Errorf("acls export in place = %+v and wrote %q, want JSON", got, text)
	}
}

func TestEscapeSequencesReachScriptsButNoTerminalOrError(t *testing.T) {
	t.Parallel()
	const name, escaped = "ev\x1b[31m", `ev\x1b[31m`
	b := admintest.Real(t, []string{
		"node.id=1", "listeners=PLAINTEXT://127.0.0.1:0", "super.users=User:ANONYMOUS",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	})
	line := func(args string) []string {
		return strings.Fields("brokerlab " + args + " --bootstrap-server " + b.Addr("PLAINTEXT").String())
	}
	for list, add := range map[string]string{
		"acls --list":                            "acls --add --topic a --operation Read --allow-principal User:" + name,
		"configs --describe --entity-type users": "configs --alter --add-config producer_byte_rate=1 --user " + name,
	} {
		expectOutput(t, add, run(t, line(add)...), 0)
		expectOutput(t, list, run(t, line(list)...), 0, name)
		screen, tty := openPTY(t)
		Run(t.Context(), line(list), cli.Env{Stdout: tty, Stderr: tty})
		_, _ = tty.WriteString("\x00")
		if got, _ := bufio.NewReader(screen).ReadString(0); !strings.Contains(got, escaped) || strings.Contains(got, name) {
			t.Errorf("%s on a terminal = %q, want %s", list, got, escaped)
		}
	}
	lab := fileWith(t, "lab.yaml", `{name: a, nodes: {b: {kind: broker, config: {max.connections: "ev\e[31m"}}}}`)
	expectOutput(t, "lab validate", run(t, "brokerlab", "lab", "validate", lab), 2, escaped)
}
