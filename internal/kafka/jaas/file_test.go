package jaas_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/jaas"
)

// Java 17's ConfigFile accepts the files that give options here, and finds no section K in the others.
func TestAJAASFileIsReadAsJavaReadsIt(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`K { m required a=b*c; };`:                              "map[a:b*c]",
		"/* a */ K { // b\r\n m REQUIRED \"a b\"=\"\\\"ü\"; };": `map[a b:"ü]`,
		`K { m required a="${x}"; };`:                           "map[a:y]",
		`K { m required a="${{y}}${z"; };`:                      "map[a:${{y}}${z]",
		`K { m required a="${hunter2}"; };`:                     "-DNAME=VALUE",
		"K {\n m required a='hunter2'; };":                      "jaas.conf:2: expected the option's value in double quotes",
		`K { m required a=1; };`:                                "double quotes",
		"# c\nK { m required; };":                               "a comment begins with //",
		"\ufeffK { m required; };":                              "byte order mark",
		"\xff\xfeK\x00":                                         "UTF-16",
		`K { m required; }`:                                     "semicolon after the section",
		`K { m required a="b"; c="hunter2"; };`:                 "only its last option",
		`K { m required; }; K { m required; };`:                 "given twice",
		`K { }; L { m required; };`:                             "no section K",
	} {
		path := filepath.Join(t.TempDir(), "jaas.conf")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		modules, err := jaas.OpenFile("-Xmx1G -Djava.security.auth.login.config=first -Dx=y -Djava.security.auth.login.config==file:"+path, "").Section("K")
		if got := fmt.Sprint(modules, err); !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%q = %s, want %q and no secret", text, got, want)
		}
	}
}
