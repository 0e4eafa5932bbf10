package configpush_test

import (
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/configpush"
)

// The sample keys and values are built from the words in both the Go and the Java source, so the test fails if a rule
// is added to or removed from only one of them.
func TestTheJarHasTheSameRulesForSecrets(t *testing.T) {
	javaSource, goSource := readSource(t, "../../internal/kafka/pushjar/Client.java"), readSource(t, "sensitive.go")
	key, value := javaPattern(t, javaSource, "SECRET_KEY"), javaPattern(t, javaSource, "SECRET_VALUE")
	words := regexp.MustCompile(`[\w.-]+`).FindAllString(goSource+strings.ReplaceAll(key.String()+value.String(), `\.`, "."), -1)
	for _, word := range words {
		for _, form := range []string{"_", "a._", "_.b", "a._.b", "_ b", "_=b", `"_" : "b"`, "_://a:b@c", "_://a@b:1"} {
			text := strings.Replace(form, "_", word, 1)
			if jar, broker := key.MatchString(text), configpush.Sensitive(text, 0); jar != broker {
				t.Errorf("the key %q is a secret for the jar: %t, for the broker: %t", text, jar, broker)
			}
			if jar, broker := value.MatchString(text), configpush.SensitiveValue(text); jar != broker {
				t.Errorf("the value %q is a secret for the jar: %t, for the broker: %t", text, jar, broker)
			}
		}
	}
}

func readSource(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// javaPattern compiles the pattern of a Java constant.
func javaPattern(t *testing.T, java, name string) *regexp.Regexp {
	t.Helper()
	_, rest, _ := strings.Cut(java, name+" = Pattern.compile(")
	literals, _, _ := strings.Cut(rest, ");\n")
	pattern, err := strconv.Unquote(regexp.MustCompile(`"\s+\+ "`).ReplaceAllString(literals, ""))
	if err != nil {
		t.Fatalf("%s = %s: %v", name, literals, err)
	}
	return regexp.MustCompile(pattern)
}
