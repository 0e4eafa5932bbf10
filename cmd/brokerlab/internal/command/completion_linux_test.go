package command

import (
	"slices"
	"strings"
	"testing"
)

func TestTheShellCompletesValues(t *testing.T) {
	inTree(t, map[string]string{"limit.yaml": treeLab})
	for _, c := range []struct{ line, want string }{
		{"run lim", "limit.yaml limits"},
		{"run k", "kip-1015 kip-1276 kip-1324 kip-1329"},
		{"run acl KIP-13", "KIP-1324 KIP-1329"},
		{"run --target b", "brokerlab"},
		{"run --format ", "json table"},
		{"lab graph --format ", "dot mermaid"},
		{"acls export --to st", "strimzi"},
		{"acls lint --from st", "strimzi"},
		{"lab init --example rec", "reconnect-storm"},
		{"lab stop limit.yaml ", "b"},
		{"lab link limit.yaml ", "dc"},
		{"lab cut limit.yaml b ", "b dc"},
		{"lab stop limit.yaml b ", ""},
		{"connections list --lab tree --node ", "b"},
	} {
		got := run(t, append([]string{"brokerlab", "__complete"}, strings.Split(c.line, " ")...)...)
		words := slices.DeleteFunc(strings.Fields(got.out), func(word string) bool { return word[0] == ':' })
		if got.code != 0 || strings.Join(words, " ") != c.want {
			t.Errorf("%q completes to %q with status %d, want %q", c.line, words, got.code, c.want)
		}
	}
}

func TestACommandWithoutItsGroupIsSuggested(t *testing.T) {
	for _, name := range []string{"validate", "init"} {
		if got := run(t, "brokerlab", name, "x.yaml"); got.code != 2 || !strings.Contains(got.errout, " lab "+name) {
			t.Errorf("brokerlab %s = %+v, want status 2 and lab %[1]s", name, got)
		}
	}
}
