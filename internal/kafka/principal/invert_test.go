package principal_test

import (
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

func TestASubjectIsFoundForEveryFormOfGroupReference(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ rule, name, want string }{
		{`RULE:^OU=(a)(b)(c)(d)(e)(f)(g)(h)(i),CN=(.*)$/$10/`, "ann", "OU=abcdefghi,CN=ann"},
		{`RULE:^OU=(.*)$/$10/`, "ann0", "OU=ann"}, // group 1 and a zero
		{`RULE:^OU=(.*)$/$01/`, "ann", "OU=ann"},
		{`RULE:^OU=(.*)$/$1$2/`, "ann$2", "OU=ann"}, // Kafka prints a reference to a missing group
		{`RULE:^OU=(?<unit>.*)$/é\$${unit}/`, "é$ann", "OU=ann"},
	} {
		rules, err := principal.ParseRules(c.rule)
		if err != nil {
			t.Fatal(err)
		}
		if got := rules.SubjectFor(c.name); got != c.want {
			t.Errorf("SubjectFor(%q) with %s = %q, want %q", c.name, c.rule, got, c.want)
		}
	}
}
