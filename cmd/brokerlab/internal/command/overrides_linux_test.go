package command

import (
	"strings"
	"testing"
)

func TestAMalformedOverrideIsNamedByItsPositionAndNeverPrinted(t *testing.T) {
	inTree(t, map[string]string{
		"a.yaml": treeScenario,
		"acls.csv": "KafkaPrincipal,ResourceType,PatternType,ResourceName,Operation,PermissionType,Host\n" +
			"User:ann,Topic,LITERAL,orders,Read,Allow,*\n",
	})
	// The broker and the engine have another error, so that they never start.
	for _, line := range []string{
		"broker --set node.id=x --set",
		"engine --nodes 0 --set num.partitions=1 --set",
		"run a.yaml --set max.connections=9 --set",
		"lab validate a.yaml --var pods=5 --var",
		"acls lint acls.csv --set super.users=User:a --set",
	} {
		for _, override := range []string{
			"ssl.key.password:hunter2",
			"ssl.key.password:hunter2==",
			"ssl.key.password hunter2==",
			"=hunter2",
			"hunter2",
		} {
			got := run(t, append(strings.Fields("brokerlab "+line), override)...)
			printsSecret := strings.Contains(got.out+got.errout, "hunter2")
			if got.code != 2 || printsSecret || !strings.Contains(got.errout, "number 2") {
				t.Errorf("%s %q = %+v, want status 2 and only the position", line, override, got)
			}
		}
	}
}
