package principal_test

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

func TestListenerDecidesWhichCredentialGivesThePrincipal(t *testing.T) {
	t.Parallel()
	rules, err := principal.ParseRules("RULE:^CN=([^,]+),OU=apps$/$1/L")
	if err != nil {
		t.Fatal(err)
	}
	const subject = "CN=Alice,OU=apps"
	credentials := []principal.Credential{{}, {Subject: subject}, {Subject: "CN=other"}, {User: "bob"}, {Subject: subject, User: "bob"}}
	// Each value has one word per credential: the expected principal name, or "!" and a substring of the expected
	// error.
	//nolint:dupword // the repeated words are the columns of a table
	for listener, want := range map[string]string{
		"PLAINTEXT required":      "ANONYMOUS ANONYMOUS ANONYMOUS ANONYMOUS ANONYMOUS",
		"SSL none":                "ANONYMOUS ANONYMOUS ANONYMOUS ANONYMOUS ANONYMOUS",
		"SSL requested":           "ANONYMOUS alice !mapping ANONYMOUS alice",
		"SSL required":            "!certificate alice !mapping !certificate alice",
		"SASL_PLAINTEXT required": "!authentication !authentication !authentication bob bob",
		"SASL_SSL requested":      "!authentication !authentication !authentication bob bob",
		"SASL_SSL required":       "!certificate !authentication !authentication !certificate bob",
		"TLS none":                "!invalid !invalid !invalid !invalid !invalid",
	} {
		l := principal.Listener{Name: "L", Rules: rules}
		l.Protocol, l.ClientAuth, _ = strings.Cut(listener, " ")
		for i, name := range strings.Fields(want) {
			got, err := l.Principal(credentials[i])
			wantError, refused := strings.CutPrefix(name, "!")
			if refused != (err != nil) || refused && !strings.Contains(err.Error(), wantError) || !refused && got != "User:"+name {
				t.Errorf("%s, %+v: %q, %v, want %s", listener, credentials[i], got, err, name)
			}
		}
		if got := l.AdmitsAnonymous(); got != strings.HasPrefix(want, "ANONYMOUS") {
			t.Errorf("%s: AdmitsAnonymous = %t", listener, got)
		}
	}
}

func TestWithoutRulesTheSubjectIsTheNameEvenIfEmpty(t *testing.T) {
	t.Parallel()
	l := principal.Listener{Protocol: "SSL", ClientAuth: "requested"}
	for want, c := range map[string]principal.Credential{"User:CN=a": {Subject: "CN=a"}, "User:": {EmptySubject: true}} {
		if got, err := l.Principal(c); err != nil || got != want {
			t.Errorf("Principal(%+v) = %q, %v, want %q", c, got, err, want)
		}
	}
}

func TestListDescribesEachRule(t *testing.T) {
	t.Parallel()
	rules, err := principal.ParseRules("RULE:CN=(a+)/$1/U,DEFAULT")
	if err != nil {
		t.Fatal(err)
	}
	list := rules.List()
	if len(list) != 2 || list[0].Default || !list[0].Upper || list[0].Lower || list[0].Replacement != "$1" || !list[0].Pattern.MatchString("CN=aa") || !list[1].Default {
		t.Errorf("List = %+v", list)
	}
}
