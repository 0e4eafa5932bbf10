package topology_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

func loadWithVars(t *testing.T, text string, vars map[string]string) (*topology.Lab, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "x.yaml")
	if err := os.WriteFile(path, []byte("name: x\nsubnets: {dc: {cidr: 10.1.0.0/24}}\n"+text), 0o600); err != nil {
		t.Fatal(err)
	}
	return topology.LoadWith(path, vars)
}

func TestAVariableStaysOneValue(t *testing.T) {
	g := gomega.NewWithT(t)
	const odd = "a, b}: \"'\n- $pods; $(true) #"
	lab, err := loadWithVars(t, `
topics: {t: {partitions: $pods}}
notes: [$v, "${pods}0", $$pods, $pods_all, "${file:/x:y}", $HOME, $$pod]
users: {u: {password: my$pod}}
nodes:
  a: {kind: exec, cmd: 'echo "$v"', env: {pods: own}}
  b: {kind: exec, cmd: [env, bash, -o, pipefail, -ec, $v, name, $v]}
  c: {kind: exec, cmd: [kcat, -c, $pods]}
  d: {kind: exec, cmd: 'for pod in a b; do echo $pod ; done'}
vars: {pods: 3, v: x}
`, map[string]string{"v": odd, "HOME": "undeclared"})
	g.Expect(err).NotTo(gomega.HaveOccurred())
	g.Expect(lab.Topics[0].Partitions).To(gomega.BeEquivalentTo(3))
	g.Expect(lab.Notes).To(gomega.Equal([]string{odd, "30", "$pods", "$pods_all", "${file:/x:y}", "$HOME", "$$pod"}))
	g.Expect(lab.Users).To(gomega.ContainElement(topology.User{Name: "u", Password: "my$pod"}))
	g.Expect(lab.VarWarnings).To(gomega.ConsistOf(gomega.ContainSubstring("$pod ")))
	g.Expect(lab.Nodes[0].Cmd).To(gomega.Equal([]string{"sh", "-c", `echo "$v"`}))
	g.Expect(lab.Nodes[0].Env).To(gomega.Equal(map[string]string{"v": odd, "pods": "own"}))
	g.Expect(lab.Nodes[1].Cmd[5:]).To(gomega.Equal([]string{"$v", "name", odd}))
	g.Expect(lab.Nodes[2].Cmd).To(gomega.Equal([]string{"kcat", "-c", "3"}))
}

func TestAVariableThatWouldNotBeReplacedIsRefused(t *testing.T) {
	huge := "vars: {v: " + strings.Repeat("x", 10_000) + "}\nnotes: [" + strings.Repeat("$v", 100) + "]"
	for text, want := range map[string]string{
		"topics: {t: {partitions: $n}}":                                     "declare the variable",
		"vars: {n: 1}\ntopics: {t: {partitions: ${n}}}":                     `"${NAME}"`,
		"vars: {n: x}\ntopics: {t: {partitions: $n}}":                       "from the variable n",
		"vars: {n: 1}\nnodes: {a: {kind: kafka, config: {$n: 1}}}":          "only values",
		"vars: {n: 1}\nnodes: {a: {kind: exec, cmd: [python3, -c, f($n)]}}": "whole argument",
		"vars: {pods: 1}\ntopics: {t: {partitions: $pod}}":                  "$pods?",
		"vars: {pods: 1}\nusers: {u: {password: $pod}}":                     "$pods?",
		"vars: {pods: 1}\nnotes: [app-$pod]":                                "$pods?",
		"vars: {pods: 1}\nnodes: {a: {kind: exec, cmd: [./load, $pod]}}":    "$pods?",
		"vars: {n: 1, m: $n}":                                               "cannot use a variable",
		"vars: {a-b: 1}":                                                    "invalid variable name",
		"vars: {BROKERLAB_LAB: 1}":                                          "reserved",
		"vars: [n]":                                                         "want a mapping",
		huge:                                                                "add more than",
	} {
		if _, err := loadWithVars(t, text, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("LoadWith(%.80q) = %v, want an error with %q", text, err, want)
		}
	}
}

func TestAVariableIsReplacedInAShellsArgumentsButNotInItsScript(t *testing.T) {
	g := gomega.NewWithT(t)
	for before, want := range map[string]string{
		"bash, -Eeuc": "$v", "sh, +e, -c": "$v", "bash, -O, extglob, -c": "$v", "bash, -oc, pipefail": "$v",
		"bash, --rcfile, rc, -c": "$v", "sh, retry.sh, /bin/bash, -c": "$v",
		"bash, load.sh, -c": "x", "bash, --norc, load.sh, -c": "x", "sh, -c, echo": "x",
	} {
		lab, err := loadWithVars(t, "vars: {v: x}\nnodes: {a: {kind: exec, cmd: ["+before+", $v]}}", nil)
		g.Expect(err).NotTo(gomega.HaveOccurred())
		g.Expect(strings.Join(lab.Nodes[0].Cmd, ", ")).To(gomega.Equal(before + ", " + want))
	}
}
