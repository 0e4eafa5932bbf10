package topology

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// loadWithConfigFile loads a lab whose only broker has a "config-file" with these properties, and max.connections 5
// under its "config" key.
func loadWithConfigFile(t *testing.T, properties string) (*Lab, error) {
	t.Helper()
	dir := t.TempDir()
	const lab = "name: x\nnodes:\n  b:\n    kind: broker\n    config-file: server.properties\n    config:\n      max.connections: 5\n"
	for name, text := range map[string]string{"server.properties": properties, "lab.yaml": lab} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Load(filepath.Join(dir, "lab.yaml"))
}

func TestAConfigFileIsReadAsKafkaReadsIt(t *testing.T) {
	t.Parallel()
	lab, err := loadWithConfigFile(t, "=====\r\nlisteners=APPS://:9093\r\nlistener.security.protocol.map=APPS : SASL_SSL\r\n"+
		"super.users=User:ops;\\\r\n  User:CN=Zo\\u00eb \r\nbroker.rack=é\r\n")
	if err != nil {
		t.Fatal(err)
	}
	n := lab.Nodes[0]
	if _, ruler := n.Config[""]; ruler || n.Config["super.users"] != "User:ops;User:CN=Zoë" || n.Config["broker.rack"] != "Ã©" || n.Listeners[0].Protocol != "SASL_SSL" {
		t.Errorf("config %q, listeners %v", n.Config, n.Listeners)
	}
	s := n.ConfigSource
	if filepath.Base(s.Places["super.users"]) != "server.properties:4" || filepath.Base(s.Places["max.connections"]) != "lab.yaml:7" || len(s.Warnings) != 1 {
		t.Errorf("source = %+v", s)
	}
}

func TestAValueHiddenInAConfigFileMustBeSetInTheLabFile(t *testing.T) {
	t.Setenv("BOSS", "alice")
	lab, err := loadWithConfigFile(t, "KAFKA_SUPER_USERS=User:ops\nKAFKA_MAX_CONNECTIONS=$LIMIT\n")
	if err != nil || lab.Nodes[0].Config["super.users"] != "User:ops" || lab.Nodes[0].Config["max.connections"] != "5" {
		t.Fatalf("Load = %+v, %v", lab, err)
	}
	if _, err = loadWithConfigFile(t, "KAFKA_SUPER_USERS=User:$BOSS\n"); err == nil || !strings.Contains(err.Error(), "super.users: the value is not known") {
		t.Errorf("Load = %v, want that the value is not known", err)
	}
}

func TestAConfigFileOfAnotherKindIsRefused(t *testing.T) {
	t.Parallel()
	if _, err := loadWithConfigFile(t, "KAFKA_TOPIC=orders\n"); err == nil || !strings.Contains(err.Error(), "an environment file") {
		t.Errorf("Load = %v, want the kind of the file", err)
	}
	if _, err := loadWithConfigFile(t, "# nothing yet\n"); err != nil {
		t.Errorf("Load with an empty config-file = %v, want nil", err)
	}
}
