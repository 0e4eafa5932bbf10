//go:build linux

package command

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestValidateWarnsOfAMisspelledConfig(t *testing.T) {
	file, _ := writeLabFile(t, "nodes: {b: {kind: broker, config: {max.conections: 50}}}")
	code, out, errs := runWithStdin(t, "", "lab", "validate", file)
	if code != 0 || !strings.Contains(out, "1 node") || !strings.Contains(errs, file+":2: max.conections: unknown property; did you mean max.connections?") {
		t.Errorf("lab validate = %d, %s%s, want 0 and a warning", code, out, errs)
	}
}

func TestValidateHidesSecretsInItsJSONUnlessToldToShowThem(t *testing.T) {
	validate := func(file string, flags ...string) (out, errs string) {
		t.Helper()
		code, out, errs := runWithStdin(t, "", append([]string{"lab", "validate", file, "--format", "json"}, flags...)...)
		if code != 0 || !json.Valid([]byte(out)) {
			t.Fatalf("lab validate = %d, %s%s, want 0 and JSON", code, out, errs)
		}
		return out, errs
	}
	const broker = "nodes: {b: {kind: broker, config: {max.connections: 12345, %s}}}\n"
	for _, text := range []string{
		fmt.Sprintf(broker, "ssl.keystore.password: MARKER"),
		fmt.Sprintf(broker, "example.header: Bearer MARKER"),
		fmt.Sprintf(broker, "listener.name.sasl_ssl.plain.db.pass: MARKER"),
		fmt.Sprintf(broker, "broker.rack: a") + "users: {alice: {password: MARKER}}",
		strings.Replace(fmt.Sprintf(broker, "broker.rack: a"), "{b:", "{x: {kind: exec, cmd: [x, --password, MARKER, -H, Bearer MARKER]}, b:", 1),
		strings.Replace(fmt.Sprintf(broker, "broker.rack: a"), "{b:", "{x: {kind: exec, cmd: x, env: {DB_SECRET: MARKER, H: Bearer MARKER}}, b:", 1),
	} {
		file, _ := writeLabFile(t, text)
		if out, errs := validate(file, "--hide-secrets=false"); !strings.Contains(out, "MARKER") {
			t.Errorf("--hide-secrets=false: %s%s, want the secret for %s", out, errs, text)
		}
		for _, path := range []string{file, filepath.Dir(file)} {
			if out, errs := validate(path); strings.Contains(out+errs, "MARKER") || !strings.Contains(out, "12345") {
				t.Errorf("by default: %s%s, want the limit and no secret for %s", out, errs, text)
			}
		}
	}
}

func TestABadConfigValueIsRefusedBeforeAnythingIsBuilt(t *testing.T) {
	file, _ := writeLabFile(t, "nodes: {b: {kind: broker, config: {max.connections: many}}}")
	for _, c := range []struct {
		args  []string
		where string
	}{
		{[]string{"lab", "validate", file}, file + ":2"},
		{[]string{"lab", "up", file}, file + ":2"},
		{[]string{"bench", "connections", "--target", "brokerlab", "--set", "max.connections=many"}, "--set"},
	} {
		code, _, errs := runWithStdin(t, "", c.args...)
		if code != 2 || !strings.Contains(errs, c.where+": max.connections: many: Not a number") {
			t.Errorf("%v = %d, %s, want 2 and the place", c.args, code, errs)
		}
	}
}

func TestToolsReadEveryConfigFormatAndIgnoreTheLocalEnvironment(t *testing.T) {
	t.Setenv("BOSS", "alice")
	const (
		acls    = "Current ACLs for resource `ResourcePattern(resourceType=TOPIC, name=orders, patternType=LITERAL)`:\n\t(principal=User:a, host=*, operation=READ, permissionType=ALLOW)\n"
		compose = "services:\n  a: {image: apache/kafka, environment: [KAFKA_SUPER_USERS=User:bob]}\n  b: {image: apache/kafka, environment: [KAFKA_SUPER_USERS=User:alice]}\n"
	)
	file := filepath.Join(t.TempDir(), "config")
	for _, c := range []struct{ text, flag, who, want string }{
		{"super.users=User:ops;\\\r\n  User:alice\r\n", "", "alice", "ALLOWED"},
		{"super.users=User:CN=Zoë\n", "", "CN=Zoë", "DENIED"},
		{"KAFKA_SUPER_USERS=User:alice\n", "", "alice", "ALLOWED"},
		{"KAFKA_SUPER_USERS=User:$BOSS\n", "", "alice", "is not known"},
		{"config.providers=env\nsuper.users=User:${env:BOSS}\n", "", "alice", "is not known"},
		{"All configs for broker 1 are:\n  super.users=null sensitive=true synonyms={}\n", "", "alice", "--describe hides it"},
		{compose, "--service=a", "alice", "DENIED"},
		{compose, "--service=b", "alice", "ALLOWED"},
	} {
		if err := os.WriteFile(file, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		args := append(strings.Fields("acls explain - --host 10.0.0.1 --operation Write --topic orders "+c.flag), "--principal", "User:"+c.who, "--properties", file)
		if _, out, errs := runWithStdin(t, acls, args...); !strings.Contains(out+errs, c.want) {
			t.Errorf("%q %s: %s%s, want %s", c.text, c.flag, out, errs, c.want)
		}
	}
	if _, out, errs := runWithStdin(t, acls, "lab", "init", "--acls", "-", "--properties", file, "--service", "a"); !strings.Contains(out, "User:bob;") {
		t.Errorf("lab init = %s%s, want the super user of service a", out, errs)
	}
	lab, _ := writeLabFile(t, "nodes: {x: {kind: broker, config-file: "+file+", config-service: b}}")
	if code, _, errs := runWithStdin(t, "", "lab", "validate", lab); code != 0 {
		t.Errorf("lab validate = %d, %s", code, errs)
	}
}

func TestBrokerRefusesAFileOfAnotherKind(t *testing.T) {
	file := filepath.Join(t.TempDir(), "container.env")
	if err := os.WriteFile(file, []byte("KAFKA_TOPIC=orders\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	// The bad override keeps a broker from starting if the file is ever accepted.
	code, _, errs := runWithStdin(t, "", "broker", "--properties", file, "--set", "num.io.threads=0")
	if code != 2 || !strings.Contains(errs, "it seems to be an environment file") {
		t.Errorf("broker = %d, %s, want 2 and the kind of the file", code, errs)
	}
}
