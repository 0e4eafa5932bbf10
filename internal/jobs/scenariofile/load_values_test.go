package scenariofile

import (
	"testing"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestValidationRefusesValuesThatBothProductsRefuse(t *testing.T) {
	const authorizer = "authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	config := func(configs string) string { return "{config: {b: {" + configs + "}}}" }
	restart := func(configs string) string { return "{restart: b, with: {config: {" + configs + "}}}" }
	for _, c := range []struct{ invalid, valid string }{
		{config("max.connections.per.ip.overrides: '10.1.0.0/24:20'"), config("max.connections.per.ip.overrides: '10.1.0.7:20'")},
		{config("max.connections.per.ip.overrides: '[fd00::7]:20'"), config("max.connections.per.ip.overrides: 'fd00::7:20'")},
		{restart("max.connections.per.ip.overrides: 10.1.0.7"), restart("max.connections.per.ip.overrides: '10.1.0.7:1'")},
		{config("max.connections.per.ip: 0"), config("max.connections.per.ip: 0, max.connections.per.ip.overrides: '10.1.0.7:1'")},
		{config("max.connections: 0"), restart("max.connections: 0")},
		{config("listener.name.ssl.max.connection.creation.rate: 0"), config("listener.name.ssl.max.connection.creation.rate: 1")},
		{config("num.io.threads: 32"), config("num.io.threads: 16") + ", " + config("num.io.threads: 32")},
		{config("num.network.threads: 7"), config("num.network.threads: 6")},
		{restart("advertised.listeners: 'PLAINTEXT://0.0.0.0:9092'"), restart("advertised.listeners: 'PLAINTEXT://b:9092'")},
		{restart("advertised.listeners: 'OTHER://b:9092'"), restart("advertised.listeners: 'SSL://b:9093'")},
		{restart("connections.max.idle.ms: 50"), restart("connections.max.idle.ms: 5000")},
		{restart(authorizer + ", super.users: admin"), restart(authorizer + ", super.users: 'User:admin'")},
	} {
		for _, kind := range []string{"broker", "kafka"} {
			for steps, isRefused := range map[string]bool{c.invalid: true, c.valid: false} {
				path := writeScenario(t, "b: {kind: "+kind+"}", "count: 1", steps)
				lab, err := topology.Load(path)
				if err != nil {
					t.Fatal(err)
				}
				if warnings, err := Validate(path, lab); (err != nil) != isRefused {
					t.Errorf("Validate of %s on a %s = %q, %v, want refused: %t", steps, kind, warnings, err, isRefused)
				}
			}
		}
	}
}
