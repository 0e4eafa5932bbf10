package plan

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// loadCredentials loads a file with the standalone brokers b and c. Its first step connects the group a, which goes to b.
func loadCredentials(t *testing.T, config, group, steps string) (*Plan, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "s.yaml")
	text := "name: s\nnodes: {b: {kind: broker, config: {" + config + "}}, c: {kind: broker}}\nsubnets: {dc: {cidr: 10.1.0.0/24}}\n" +
		"users: {alice: {}}\ntopics: {t: {}}\nclients: {a: {count: 1, to: b, " + group + "}, other: {count: 1, to: c}}\n" +
		"steps: [{connect: a, until: {connections: 1}}, " + steps + "]\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return Load(path, Options{})
}

const (
	mutualTLS  = "listener: SSL, user: alice"
	scramLogin = "listener: SASL_SSL, user: alice, mechanism: SCRAM-SHA-256"
)

func TestACertificateOrTrustStepNeedsAGroupThatNoticesIt(t *testing.T) {
	const (
		user, node = "{certificate: {user: alice}}", "{certificate: {node: b}}"
		library    = mutualTLS + ", app: librdkafka-producer, real: true, topic: t, properties: "
	)
	restart := func(auth string) string { return "{restart: b, with: {config: {ssl.client.auth: " + auth + "}}}, " }
	for name, c := range map[string]struct{ config, group, steps, want string }{
		"plaintext groups":        {steps: node, want: "no group's connections depend on it"},
		"another cluster":         {group: mutualTLS, steps: "{certificate: {node: c}}", want: "no group's connections depend on it"},
		"a program":               {steps: node + ", {exec: {in: dc, cmd: x}}"},
		"an unused SSL listener":  {group: scramLogin, steps: "{trust: {b: [lab]}}", want: "no group's connections depend on it"},
		"turned off by a restart": {group: mutualTLS, steps: restart("none") + user, want: "no group's connections depend on it"},
		"turned on by a restart":  {config: "ssl.client.auth: none", group: mutualTLS, steps: restart("required") + user},
		"a library's own CA":      {group: library + "{ssl.ca.location: /x}", steps: "{trust: {a: [lab]}}", want: "ssl.ca.location"},
		"a library's own key":     {group: library + "{ssl.certificate.location: /x}", steps: user, want: "ssl.certificate.location"},
		"no verification":         {group: library + "{enable.ssl.certificate.verification: false}", steps: node, want: "overrides the lab's stores"},
	} {
		if _, err := loadCredentials(t, c.config, c.group, c.steps); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: Load = %v, want %q", name, err, c.want)
		}
	}
}

func TestAnotherCAOnAListenerThatOnlyRequestsCertificatesIsUnchecked(t *testing.T) {
	for _, c := range []struct {
		config, steps string
		want          int
	}{
		{"", "{certificate: {user: alice, ca: new}}", 1},
		{"", "{certificate: {node: b, ca: new}}, {trust: {b: [new]}}", 1},
		{"", "{certificate: {node: b, ca: new}}, {trust: {a: [new], b: [lab, new]}}, {certificate: {user: alice}}", 0},
		{"", "{certificate: {user: alice, ca: new}}, {trust: {b: [lab, new]}}", 0},
		{"listener.name.ssl.ssl.client.auth: required", "{certificate: {user: alice, ca: new}}", 0},
		{"listener.name.ssl.ssl.client.auth: requested", "{certificate: {user: alice, ca: new}}", 0},
	} {
		s, err := loadCredentials(t, c.config, mutualTLS, c.steps+", {for: 1s, assert: {connected: 1}}")
		if err != nil {
			t.Fatal(err)
		}
		if len(s.Unchecked) != c.want {
			t.Errorf("%+v: Unchecked = %q", c, s.Unchecked)
		}
	}
}

// The ledger finds those that no connect follows.
func TestCredentialsThatAreReplacedBeforeApplicationsLoadThemAreUnchecked(t *testing.T) {
	const app, again = ", app: java-producer, topic: t", ", {disconnect: a}, {connect: a}"
	for _, c := range []struct {
		group, steps string
		want         bool
	}{
		{mutualTLS + app, "{certificate: {user: alice}}" + again, false},
		{mutualTLS + app, "{certificate: {user: alice, valid-for: 2s}}, {restart: b}, {certificate: {user: alice}}" + again, true},
		{mutualTLS + app, "{certificate: {user: alice}}, {trust: {a: [lab]}}" + again, false},
		{mutualTLS + app, "{trust: {a: [lab]}}" + again + ", {trust: {a: [lab]}}" + again, false},
		{scramLogin + app, "{use-password: {a: x}}, {use-password: {a: y}}" + again, true},
		{scramLogin + app, "{use-password: {a: x}}, {use-password: {a: x}}" + again, false},
		{mutualTLS + app, "{certificate: {node: b}}", false},
		{mutualTLS, "{certificate: {user: alice}}", false},
	} {
		s, err := loadCredentials(t, "", c.group, c.steps)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(s.Unchecked) > 0; got != c.want {
			t.Errorf("%+v: Unchecked = %q", c, s.Unchecked)
		}
	}
}

func TestOnlyABrokersTrustNeedsTheRunnersConnections(t *testing.T) {
	for name, want := range map[string]bool{"a": false, "b": true} {
		if s, err := loadCredentials(t, "", mutualTLS, "{trust: {"+name+": [lab]}}"); err != nil || s.Runner.Connected != want {
			t.Errorf("trust of %s: Load = %v, want no error and connected: %t", name, err, want)
		}
	}
}
