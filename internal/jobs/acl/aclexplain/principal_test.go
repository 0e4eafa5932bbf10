package aclexplain_test

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclexplain"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

func config(t *testing.T, properties ...string) *serverconfig.Config {
	t.Helper()
	c, err := serverconfig.Load("", properties)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestSubjectsAreConvertedToKafkasForm(t *testing.T) {
	const email = "1.2.840.113549.1.9.1=#160d61406578616d706c652e636f6d,CN=ann,O=Example"
	for given, want := range map[string]struct{ subject, note string }{
		"CN=ann, OU=Apps, O=Example":                    {"CN=ann,OU=Apps,O=Example", ""},
		`cn=ann, o="Example, Inc."`:                     {`CN=ann,O=Example\, Inc.`, ""},
		"EMAILADDRESS=a@example.com, CN=ann, O=Example": {email, ""},
		"/O=Example/CN=ann/emailAddress=a@example.com":  {email, ""},
		email:                         {email, ""},
		`/O=Example, Inc./CN=a\/b\+c`: {`CN=a/b\+c,O=Example\, Inc.`, ""},
		"CN=spiffe://example/ann":     {"CN=spiffe://example/ann", ""},
		"O = Example, CN = ann":       {"O=Example,CN=ann", "in reverse"},
		"CN=ann,SERIALNUMBER=7":       {"CN=ann,2.5.4.5=#130137", ""},
		"/CN=ann/title=Dr":            {"2.5.4.12=#0c024472,CN=ann", ""},
		"/DC=com/UID=7+CN=ann/":       {"CN=ann+UID=7,DC=com", ""},
		"CN=ann,T=Dr":                 {"CN=ann,2.5.4.12=#13024472", "string type"},
	} {
		id, err := aclexplain.Identify(config(t), given, "")
		notes := strings.Join(id.Notes, "\n")
		if err != nil || id.Principal != "User:"+want.subject || (notes == "") != (want.note == "") || !strings.Contains(notes, want.note) {
			t.Errorf("%s: %+v, %v; want %+v", given, id, err, want)
		}
	}
}

func TestPrincipalDependsOnTheListener(t *testing.T) {
	const rule = "ssl.principal.mapping.rules=RULE:^CN=([^,]*).*$/$1/"
	all := config(t,
		"listeners=OPEN://:1,TLS://:2,MUTUAL://:3,MAPPED://:4,LOGIN://:5",
		"listener.security.protocol.map=OPEN:PLAINTEXT,TLS:SSL,MUTUAL:SSL,MAPPED:SSL,LOGIN:SASL_SSL",
		"listener.name.mutual.ssl.client.auth=required", "listener.name.mapped.ssl.client.auth=requested", "listener.name.mapped."+rule)
	agreeing := config(t, "listeners=A://:1,B://:2,SASL_SSL://:3", "listener.security.protocol.map=A:SSL,B:SSL,SASL_SSL:SASL_SSL", "ssl.client.auth=required", rule)
	custom := config(t, "listeners=PLAINTEXT://:1", "principal.builder.class=com.example.Builder")
	for _, c := range []struct {
		config                   *serverconfig.Config
		who, listener, want, err string
	}{
		{all, "CN=ann, O=x", "mutual", "User:CN=ann,O=x", ""},
		{all, "CN=ann, O=x", "MAPPED", "User:ann", ""},
		{all, "CN=ann", "TLS", "User:ANONYMOUS", ""},
		{all, "CN=ann", "OPEN", "User:ANONYMOUS", ""},
		{all, "CN=ann", "LOGIN", "", "the SASL user"},
		{all, "O=x", "MAPPED", "", "closes this client's connection"},
		{all, "CN=ann", "", "", `TLS: "User:ANONYMOUS"; MUTUAL: "User:CN=ann"; MAPPED: "User:ann"`},
		{all, "CN=ann", "OTHER", "", "OPEN, TLS, MUTUAL, MAPPED, LOGIN"},
		{all, "User:ann", "", "User:ann", ""},
		{all, "User:ann", "LOGIN", "User:ann", ""},
		{all, "User:ann", "MAPPED", "User:ann", ""},
		{all, "User:ann", "OPEN", "", "PLAINTEXT"},
		{all, "User:ann", "TLS", "", "ssl.client.auth is none"},
		{all, "User:ann", "MUTUAL", "", "no certificate gets this name"},
		{all, "User:CN=ann, O=x", "MUTUAL", "", "is User:CN=ann,O=x"},
		{all, "User:CN=ann,O=x", "MAPPED", "", "is User:ann"},
		{all, "Group:ann", "LOGIN", "", "type User"},
		{all, "User:ANONYMOUS", "OPEN", "User:ANONYMOUS", ""},
		{all, "User:ANONYMOUS", "MAPPED", "User:ANONYMOUS", ""},
		{all, "User:ANONYMOUS", "MUTUAL", "", "requires a client certificate"},
		{all, "User:ANONYMOUS", "LOGIN", "", "requires SASL"},
		{agreeing, "CN=ann", "", "User:ann", ""},
		{custom, "Group:ann", "PLAINTEXT", "Group:ann", ""},
		{config(t, "listeners=SASL_SSL://:1"), "CN=ann", "", "", "SASL_SSL:SASL_SSL"},
		{config(t, rule), "CN=ann, O=x", "", "User:ann", ""},
		{config(t, rule), "CN=ann", "SSL", "", "give --properties"},
		{config(t), "subject=O = x, CN = ann", "", "", "-nameopt RFC2253"},
	} {
		id, err := aclexplain.Identify(c.config, c.who, c.listener)
		if id.Principal != c.want || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s on %q = %q, %v; want %q, %q", c.who, c.listener, id.Principal, err, c.want, c.err)
		}
	}
}

func TestImpossiblePrincipalWithoutListenerGetsANote(t *testing.T) {
	id, err := aclexplain.Identify(config(t), "User:CN=ann, O=x", "")
	if err != nil || id.Principal != "User:CN=ann, O=x" || len(id.Notes) != 1 || !strings.HasSuffix(id.Notes[0], "User:CN=ann,O=x") {
		t.Errorf("got %+v, %v", id, err)
	}
}
