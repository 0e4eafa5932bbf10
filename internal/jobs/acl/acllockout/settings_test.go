package acllockout

import (
	"slices"
	"testing"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

func TestOnlyPrincipalsThatTheSettingsShowAreKnown(t *testing.T) {
	mutualTLS := []string{
		"listeners=SSL://:9093", "inter.broker.listener.name=SSL", "ssl.client.auth=required",
		"ssl.principal.mapping.rules=RULE:^CN=([^,]+).*$/$1/",
	}
	sasl := []string{
		"listeners=SASL_SSL://:9093", "inter.broker.listener.name=SASL_SSL", "sasl.mechanism.inter.broker.protocol=PLAIN",
		`listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="kafka" password="x";`,
	}
	certificate := admin.ClientConfig{Protocol: "SSL", Subject: "CN=ops,O=Example"}
	login := admin.ClientConfig{Protocol: "SASL_SSL", User: "ops"}
	for name, c := range map[string]struct {
		properties []string
		client     admin.ClientConfig
		isLab      bool
		want       []string // the administrator's principal, and then the nodes'
	}{
		"no settings":                   {client: login, want: []string{"User:ops", ""}},
		"a certificate, no settings":    {client: certificate, want: []string{"", ""}},
		"certificates":                  {properties: mutualTLS, client: certificate, want: []string{"User:ops", ""}},
		"certificates of a lab":         {properties: mutualTLS, client: certificate, isLab: true, want: []string{"User:ops"}},
		"logins":                        {properties: sasl, client: login, want: []string{"User:ops", "User:kafka"}},
		"a delegation token":            {properties: sasl, client: admin.ClientConfig{Protocol: "SASL_SSL"}, want: []string{"", "User:kafka"}},
		"a builder of other principals": {properties: append(sasl, "principal.builder.class=com.example.Builder"), client: login, want: []string{"", ""}},
	} {
		given, err := serverconfig.Load("", c.properties)
		if err != nil {
			t.Fatal(err)
		}
		s := newSettings(given, nil)
		var got []string
		for _, n := range slices.Concat(s.administratorNeeds(&c.client), s.nodeNeeds(c.isLab)) {
			got = append(got, n.principal)
		}
		if !slices.Equal(got, c.want) || !s.allowEveryone {
			t.Errorf("%s: principals = %q, allowEveryone = %t, want %q, true", name, got, s.allowEveryone, c.want)
		}
	}
}
