package acls

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

func TestAnExportReplacesItsInputOnlyIfNothingIsLost(t *testing.T) {
	t.Parallel()
	const (
		ann = "kind: KafkaUser\nmetadata: {name: ann, namespace: kafka}\nspec:\n  quotas: {consumerByteRate: 1}\n" +
			"  authorization: {type: simple, acls: [{resource: {type: topic, name: orders}, operations: [Read]}]}\n"
		plain = `{"principal":"User:ann","host":"*","resourceType":"TOPIC","name":"orders","patternType":"LITERAL","operation":"READ","permission":"ALLOW"}`
	)
	for _, c := range []struct {
		name, text, to string
		refused        bool
	}{
		{"secret.yaml", ann + "---\nkind: Secret\n", "strimzi", true},
		{"namespaces.yaml", ann + "---\nkind: KafkaUser\nmetadata: {name: ben, namespace: other}\n", "strimzi", true},
		{"quotas.yaml", ann, "jsonl", true},
		{"users.yaml", ann, "strimzi", false},
		{"plain.jsonl", plain, "ksm-csv", false},
		{"terraform.tfstate", plain, "jsonl", true},
	} {
		path := filepath.Join(t.TempDir(), c.name)
		if err := os.WriteFile(path, []byte(c.text), 0o600); err != nil {
			t.Fatal(err)
		}
		o, env := exportOptions{aclSource: aclSource{files: []string{path}}, to: c.to, output: path + ".new"}, cli.Env{Stderr: io.Discard}
		if err := o.run(t.Context(), env); err != nil {
			t.Errorf("export of %s to another file = %v, want nil", c.name, err)
		}
		o = exportOptions{aclSource: o.aclSource, to: c.to, output: path}
		err := o.run(t.Context(), env)
		exit, _ := errors.AsType[*cli.ExitError](err)
		if got, _ := os.ReadFile(path); (string(got) == c.text) != c.refused || (exit != nil && exit.Code == 2) != c.refused {
			t.Errorf("export of %s in place = %v and\n%s\nwant refused = %v", c.name, err, got, c.refused)
		}
	}
}
