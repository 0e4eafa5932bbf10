package command

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/onsi/gomega"
)

const (
	treeLab      = "name: tree\nnodes: {b: {kind: broker}}\nsubnets: {dc: {cidr: 10.1.0.0/24}}\n"
	treeScenario = treeLab + "vars: {pods: 2, idle: 1}\nclients: {a: {count: $pods}}\nsteps: [{connect: a, until: {connected: 100%}}]\n"
)

// inTree changes to a new directory with these files.
func inTree(t *testing.T, files map[string]string) {
	t.Helper()
	g := gomega.NewWithT(t)
	t.Chdir(t.TempDir())
	for name, text := range files {
		g.Expect(os.MkdirAll(filepath.Dir(name), 0o700)).To(gomega.Succeed())
		g.Expect(os.WriteFile(name, []byte(text), 0o600)).To(gomega.Succeed())
	}
}

func TestEachPossibleScenarioOfADirectoryIsValidatedOrNamed(t *testing.T) {
	g := gomega.NewWithT(t)
	inTree(t, map[string]string{
		"d/a.yaml": treeScenario, "d/sub/b.YML": treeLab, "d/typo.yaml": treeLab + "step: []", "d/empty.yaml": "", "d/syntax.yaml": "a: {",
		"d/compose.yaml": "name: x\nservices: {}", "d/pods.yaml": "kind: Pod\n---\nkind: Pod", "d/.old/c.yaml": treeScenario,
		"d/c.yam": treeScenario, "d/README.md": "text",
	})
	g.Expect(os.Symlink("..", "d/sub/loop")).To(gomega.Succeed())
	got := run(t, "brokerlab", "lab", "validate", "d", "--format", "json")
	type file struct {
		File  string
		Valid bool
	}
	var result struct{ Files, Skipped []file }
	g.Expect(got.code).To(gomega.Equal(2))
	g.Expect(json.Unmarshal([]byte(got.out), &result)).To(gomega.Succeed())
	g.Expect(result.Files).To(gomega.Equal([]file{
		{"d/a.yaml", true}, {"d/empty.yaml", false}, {"d/sub/b.YML", true}, {"d/syntax.yaml", false}, {"d/typo.yaml", false},
	}))
	g.Expect(result.Skipped).To(gomega.Equal([]file{
		{File: "d/.old"}, {File: "d/c.yam"}, {File: "d/compose.yaml"}, {File: "d/pods.yaml"}, {File: "d/sub/loop"},
	}))
}

func TestFilesAndVariablesThatWouldHaveNoEffectAreRefused(t *testing.T) {
	inTree(t, map[string]string{
		"a.yaml": treeScenario, "acl/lab.yaml": treeLab, "half/a.yaml": treeScenario, "half/b.yaml": treeLab + "clients: {a: {count: 1}}",
		"config.yaml": strings.Replace(treeScenario, "broker}", "broker, config: {max.connection.per.ip: 5}}", 1),
		"limit.yaml":  strings.Replace(treeScenario, "broker}", "broker, config: {max.connections: $idle}}", 1),
	})
	for _, c := range []struct {
		line string
		code int
		said string
	}{
		{"lab validate a.yaml --format json", 0, "{\n  \"name\": \"tree\""},
		{"lab validate a.yaml acl --var pods=5", 0, "does not apply to acl/lab.yaml"},
		{"lab validate a.yaml config.yaml", 2, "max.connection.per.ip"},
		{"lab validate a.yaml --var pods=5 --var pods=x", 2, "pods=x"},
		{"lab validate acl --var pods=5", 2, "no file declares"},
		{"run a.yaml --var pod=5", 2, "did you mean pods"},
		{"run a.yaml --var idle=5", 2, "no effect"},
		{"run limit.yaml --var idle=5 --var idle=6 --set max.connections=9", 2, "both --set and --var idle"},
		{"lab validate half", 0, "warning: half/b.yaml"},
		{"run a.yaml --var pods", 2, "NAME=VALUE"},
		{"run a.yaml --var pods=1 --var pods=1", 2, "twice"},
		{"run acl --var pods=1", 2, "needs a scenario file"},
		{"run ./acl", 2, "has no scenario file"},
		{"run half", 2, "half/b.yaml"},
		{"run half half/a.yaml", 2, "twice"},
	} {
		if got := run(t, strings.Fields("brokerlab "+c.line)...); got.code != c.code || !strings.Contains(got.out+got.errout, c.said) {
			t.Errorf("%s = %+v, want status %d and %q", c.line, got, c.code, c.said)
		}
	}
}
