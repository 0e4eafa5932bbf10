package examples

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/brokerlab/brokerlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestAnExampleBringsTheFilesThatItNames(t *testing.T) {
	tree := fstest.MapFS{
		schemaPath:          {Data: []byte("{}")},
		"examples/lb.cfg":   {Data: []byte("include examples/lb.map")},
		"examples/lb.map":   {},
		"examples/nat.yaml": {},
		"examples/incidents/storm.yaml": {Data: []byte(`# yaml-language-server: $schema=../../docs/lab.schema.json
# A storm on Kafka 4.4,
# and its remedy. See examples/nat.yaml.
#
#   brokerlab run examples/incidents/storm.yaml
cmd: [haproxy, -f, ../lb.cfg, /etc/lb.cfg]
`)},
	}
	e, err := Find(tree, "incidents/storm.yaml")
	if err != nil {
		t.Fatal(err)
	}
	const want = `# yaml-language-server: $schema=lab.schema.json
# A storm on Kafka 4.4,
# and its remedy. See examples/nat.yaml.
#
#   brokerlab run storm.yaml
cmd: [haproxy, -f, ./lb.cfg, /etc/lb.cfg]
`
	if got := string(e.Content(0)); got != want || !slices.Equal(e.Files, []string{"storm.yaml", "lab.schema.json", "lb.cfg", "lb.map"}) {
		t.Errorf("Find = %v with\n%s\nwant four files and\n%s", e.Files, got, want)
	}
	if e.Summary != "A storm on Kafka 4.4, and its remedy" || !slices.Equal(e.Commands(), []string{"brokerlab run storm.yaml"}) {
		t.Errorf("summary and commands = %q, %q, want those of the comment", e.Summary, e.Commands())
	}
	if _, err := Find(tree, "strom"); err == nil || !strings.HasSuffix(err.Error(), "nat, storm") {
		t.Errorf("Find(strom) = %v, want the names", err)
	}
}

func TestEveryEmbeddedFileIsInAnExampleThatWorksElsewhere(t *testing.T) {
	all, err := List(brokerlab.Files)
	if err != nil {
		t.Fatal(err)
	}
	names, written := map[string]bool{}, map[string]bool{}
	for _, e := range all {
		if names[e.Name] {
			t.Errorf("two examples are called %s", e.Name)
		}
		names[e.Name] = true
		dir := t.TempDir()
		for i, file := range e.Files {
			if slices.Index(e.Files, file) != i {
				t.Errorf("%s has two files called %s", e.Name, file)
			}
			written[file] = true
			err = os.WriteFile(filepath.Join(dir, file), e.Content(i), 0o600)
			if err != nil {
				t.Fatal(err)
			}
		}
		if path.Ext(e.Files[0]) != ".yaml" {
			continue
		}
		if _, err = topology.Load(filepath.Join(dir, e.Files[0])); err != nil {
			t.Errorf("Load(%s) = %v, want nil", e.Name, err)
		}
	}
	err = fs.WalkDir(brokerlab.Files, ".", func(file string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() && !written[d.Name()] && path.Ext(file) != ".md" {
			t.Errorf("no example has %s", file)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
