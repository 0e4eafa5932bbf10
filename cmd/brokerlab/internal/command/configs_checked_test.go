//go:build linux

package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestValidateWarnsOfAMisspelledConfig(t *testing.T) {
	file, _ := labFile(t, "nodes: {b: {kind: broker, config: {max.conections: 50}}}")
	code, out, errs := commandLine(t, "", "lab", "validate", file)
	if code != 0 || !strings.Contains(out, "1 node") || !strings.Contains(errs, file+":2: max.conections: unknown property; did you mean max.connections?") {
		t.Errorf("lab validate = %d, %s%s, want 0 and a warning", code, out, errs)
	}
}

func TestABadConfigValueIsRefusedBeforeAnythingIsBuilt(t *testing.T) {
	file, _ := labFile(t, "nodes: {b: {kind: broker, config: {max.connections: many}}}")
	for _, c := range []struct {
		args  []string
		where string
	}{
		{[]string{"lab", "validate", file}, file + ":2"},
		{[]string{"lab", "up", file}, file + ":2"},
		{[]string{"bench", "connections", "--target", "broker", "--config", "max.connections=many"}, "--config"},
	} {
		code, _, errs := commandLine(t, "", c.args...)
		if code != 2 || !strings.Contains(errs, c.where+": max.connections: many: Not a number") {
			t.Errorf("%v = %d, %s, want 2 and the place", c.args, code, errs)
		}
	}
}

func TestBrokerRefusesAFileOfAnotherKind(t *testing.T) {
	file := filepath.Join(t.TempDir(), "container.env")
	if err := os.WriteFile(file, []byte("KAFKA_TOPIC=orders\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	// The bad override keeps a broker from starting if the file is ever accepted.
	code, _, errs := commandLine(t, "", "broker", "-c", file, "-o", "num.io.threads=0")
	if code != 2 || !strings.Contains(errs, "it seems to be an environment file") {
		t.Errorf("broker = %d, %s, want 2 and the kind of the file", code, errs)
	}
}
