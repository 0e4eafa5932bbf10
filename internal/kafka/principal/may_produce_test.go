package principal_test

import (
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

func TestRulesExcludeOnlyNamesThatNoCertificateGets(t *testing.T) {
	const commonName = `RULE:^CN=([^,]*).*$/$1/`
	for _, c := range []struct {
		rules, name string
		possible    bool
	}{
		{"DEFAULT", "CN=ann,OU=Apps", true},
		{"DEFAULT", `CN=Doe\, Ann,O=Example Inc`, true},
		{"DEFAULT", "2.5.4.45=#030200ff,CN=ann", true},
		{"DEFAULT", "CN=ann, OU=Apps", false},
		{"DEFAULT", "cn=ann", false},
		{"DEFAULT", "EMAILADDRESS=a@example.com,CN=ann", false},
		{"DEFAULT", "ann", false},
		{commonName, "ann", true},
		{commonName, `a\=b`, true},
		{commonName, "CN=ann,OU=Apps", false},
		{commonName + "L", "Ann", false},
		{commonName + "U", "ANN", true},
		{`RULE:^CN=(?<n>.*?),OU=Services$/${n}/,DEFAULT`, "CN=ann,OU=Services", false},
		{`RULE:^CN=(.*?),OU=Services$/$1/,DEFAULT`, "CN=ann,OU=Apps", true},
		{`RULE:^(CN=[^,]*),.*$/$1/`, "CN=ann", true},
		{`RULE:^CN=(.*),OU=(.*)$/CN=$1, OU=$2/`, "CN=ann, OU=Apps", true},
		{`RULE:^(.*)$/$1/L`, "cn=ann,ou=apps", true},
		{`RULE:^CN=root.*$/admin/`, "ann", false},
		{`RULE:.*/x/`, "xx", true},
	} {
		rules, err := principal.ParseRules(c.rules)
		if err != nil {
			t.Fatal(err)
		}
		if got := rules.MayProduce(c.name); got != c.possible {
			t.Errorf("%s: MayProduce(%q) = %t", c.rules, c.name, got)
		}
		for _, subject := range []string{"CN=ann,OU=Apps", "CN=Ann,OU=Services", `CN=CN\=ann,OU=Services`, `CN=a\,OU\=b`, "CN=root", "CN=,OU=Apps"} {
			if name, err := rules.Map(subject); err == nil && !rules.MayProduce(name) {
				t.Errorf("%s maps %q to %q, which MayProduce excludes", c.rules, subject, name)
			}
		}
	}
}
