package command

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEveryStrimziOutputKeepsCredentialsOrWarns(t *testing.T) {
	t.Parallel()
	const user = `{"kind": "KafkaUser", "metadata": {"name": "ann"}, "spec": {"authentication": {"type": "scram-sha-512"},
		"authorization": {"type": "simple", "acls": [{"resource": {"type": "topic", "name": "orders"}, "operations": ["Read"]}]}}}`
	const table = "KafkaPrincipal,ResourceType,PatternType,ResourceName,Operation,PermissionType,Host\nUser:ann,Topic,LITERAL,orders,Read,Allow,*\n"
	for name, text := range map[string]string{"user.yaml": user, "acls.csv": table} {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, command := range []string{"export", "fold", "expand"} {
			code, out, errout := runBrokerlab(t, "acls", command, "--acls", file, "--to", "strimzi")
			kept, warned := strings.Contains(out, "scram-sha-512"), strings.Contains(errout, "no KafkaUser")
			if code != 0 || kept != (text == user) || warned == kept {
				t.Errorf("%s of %s = %d, %s%s", command, name, code, out, errout)
			}
		}
	}
}
