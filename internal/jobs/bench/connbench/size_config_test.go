package connbench

import (
	"cmp"
	"testing"
)

func TestNoConfigIsOfferedThatTheAnswerAdvisesAgainst(t *testing.T) {
	const (
		one = "listeners=INTERNAL://:1,APPS://:2,PLAIN://:3 inter.broker.listener.name=INTERNAL " +
			"listener.security.protocol.map=INTERNAL:SSL,APPS:SASL_SSL,PARTNERS:SSL,PLAIN:PLAINTEXT "
		two      = one + "listeners=INTERNAL://:1,APPS://:2,PARTNERS://:3 "
		apps     = "listener.name.apps.max.connections"
		partners = "listener.name.partners.max.connections"
	)
	for name, c := range map[string]struct {
		configs, key, want string
		connected          int
	}{
		"a lab's default broker":        {},
		"one TLS listener for clients":  {configs: one, connected: 4030},
		"more open connections":         {configs: one, connected: 4031, want: NoConfigConnected},
		"a higher limit":                {configs: one + apps + "=4031"},
		"the same limit":                {configs: one + apps + "=4030", want: NoConfigFits},
		"a placeholder":                 {configs: one + apps + "=${N}"},
		"a limit that Kafka lacks":      {configs: one + "max.ssl.connections=9"},
		"two listeners":                 {configs: two, want: NoConfigShared},
		"one is for the controller":     {configs: two + "control.plane.listener.name=PARTNERS"},
		"only one has a limit":          {configs: two + apps + "=2000", want: NoConfigShared},
		"the broker's limit fits":       {configs: two + apps + "=2000 max.connections=3000", want: NoConfigFits},
		"the sum fits":                  {configs: two + apps + "=2000 " + partners + "=2000", want: NoConfigFits},
		"the sum does not fit":          {configs: two + apps + "=2000 " + partners + "=3000", want: NoConfigShared},
		"one key for all TLS listeners": {configs: two, key: MaxSSLConnections},
		"that key fits":                 {configs: two + "max.ssl.connections=9", key: MaxSSLConnections, want: NoConfigFits},
	} {
		z := &Size{Key: cmp.Or(c.key, apps), Proposal: 4030, Connected: &c.connected}
		z.offerConfig(false, configsOf(c.configs))
		if z.NoConfig != c.want || (len(z.Configs) == 1) != (c.want == "") {
			t.Errorf("%s: configs = %v, noConfig = %q, want %q", name, z.Configs, z.NoConfig, c.want)
		}
	}
}
