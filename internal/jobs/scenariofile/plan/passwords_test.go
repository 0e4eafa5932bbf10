package plan

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// loadLogins loads a file with the group a, whose first step connects it.
func loadLogins(t *testing.T, config, group, steps string, kafka bool) (*Plan, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "s.yaml")
	text := "name: s\nnodes: {b: {kind: broker, config: {" + config + "}}}\nsubnets: {dc: {cidr: 10.1.0.0/24}}\nusers: {alice: {}}\ntopics: {t: {}}\n" +
		"clients: {a: {count: 1, " + group + "}}\nsteps: [{connect: a, until: {connected: 1}}, " + steps + "]\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	var o Options
	if kafka {
		o.Target = &stage.Product{Kafka: "4.4.0"}
	}
	return Load(path, o)
}

func TestGroupKeysAndPasswordStepsThatCannotWorkAreRefused(t *testing.T) {
	const (
		sasl    = "listener: SASL_SSL, user: alice, "
		scram   = sasl + "mechanism: SCRAM-SHA-256"
		produce = "behaviour: produce, topic: t, "
		app     = "app: java-producer, topic: t, "
	)
	for name, c := range map[string]struct {
		config, group, steps string
		kafka                bool
		want                 string
	}{
		"Kerberos by key":        {group: sasl + "mechanism: GSSAPI", kafka: true, want: `mechanism is "GSSAPI", and client groups have only PLAIN`},
		"Kerberos by listener":   {config: "sasl.enabled.mechanisms: GSSAPI", group: sasl, kafka: true, want: "listener SASL_SSL has only GSSAPI"},
		"token without Kafka":    {group: sasl + "mechanism: OAUTHBEARER", want: "use kind: kafka, or --target kafka"},
		"password with a token":  {group: sasl + "mechanism: OAUTHBEARER, password: hidden", kafka: true, want: "password has no effect"},
		"lifetime of no token":   {group: sasl + "token-lifetime: 5s", want: "token-lifetime has no effect"},
		"fraction of a second":   {group: sasl + "token-lifetime: 1500ms", want: "want whole seconds"},
		"mechanism without SASL": {group: "mechanism: PLAIN", want: "does not use SASL"},
		"two mechanisms":         {group: app + scram + ", properties: {sasl.mechanism: PLAIN}", want: "name a mechanism too"},
		"SASL without a user":    {group: "protocol: SASL_SSL", want: "user is missing"},
		"unknown protocol":       {group: "protocol: TLS", want: "only PLAINTEXT, SSL"},
		"unknown acks":           {group: produce + "acks: 2", want: "only 0, 1, all"},
		"acks of no producer":    {group: "acks: 1", want: "acks has no effect"},
		"unacknowledged records": {group: produce + "acks: 0", steps: "{for: 1s, assert: {records: 0}}", want: "records cannot be measured"},
		"unacknowledged latency": {group: produce + "acks: 0", steps: "{for: 1s, assert: {a.request.p99: < 1s}}", want: "has acks: 0"},
		"lifetime of an app":     {group: app + "lifetime: 1s", want: "lifetime is for groups without app"},
		"password of PLAIN":      {group: sasl, steps: "{password: {alice: hidden}}", want: `no group of user "alice" uses one`},
		"password of nobody":     {group: scram, steps: "{password: {bob: hidden}}", want: `no group of user "bob" uses one`},
		"unquoted comma":         {group: scram, steps: "{password: {alice: a,hidden}}", want: "quotes around a password"},
		"password of no group":   {group: scram, steps: "{use-password: {alice: hidden}}", want: "client group"},
		"password without SASL":  {steps: "{use-password: {a: hidden}}", want: "group a sends no password"},
	} {
		_, err := loadLogins(t, c.config, c.group, c.steps, c.kafka)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%s: Load = %v, want an error with %q and without the password", name, err, c.want)
		}
	}
}

func TestAGroupUsesItsOwnMechanismOrOneOfItsListener(t *testing.T) {
	for _, c := range []struct{ enabled, group, want string }{
		{"OAUTHBEARER", "", "OAUTHBEARER"},
		{"GSSAPI,OAUTHBEARER", "", "OAUTHBEARER"},
		{"OAUTHBEARER,SCRAM-SHA-512", "", "SCRAM-SHA-512"},
		{"SCRAM-SHA-512,PLAIN", "", "PLAIN"},
		{"PLAIN", "mechanism: scram-sha-256", "SCRAM-SHA-256"},
		{"GSSAPI", "behaviour: silent", ""},
		{"GSSAPI", "protocol: SSL", ""},
	} {
		s, err := loadLogins(t, "sasl.enabled.mechanisms: '"+c.enabled+"'", "listener: SASL_SSL, user: alice, "+c.group, "", true)
		if err != nil {
			t.Errorf("%+v: Load = %v", c, err)
		} else if got := s.Mechanism(s.Group("a")); got != c.want {
			t.Errorf("%+v: mechanism = %q", c, got)
		}
	}
}
