package serverconfig_test

import (
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

func TestAListEntryThatIsNamedLikeASecretIsNoJoinedSecret(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]bool{
		"10.0.0.1:5,example.password:abc":                                 true,
		"10.0.0.1:5,example.password 1234":                                true,
		"User:a;confluent.license:1abc":                                   true,
		"10.0.0.1:5,vault.secret.example.com:100,vault.token.example:100": false,
		"zk1:2181, zk.secret.example.com:2181/kafka":                      false,
		"1@a:9093,2@b.token.example.com:9093":                             false,
		"INTERNAL:SSL,TOKEN:SASL_SSL":                                     false,
		"A://a:9092,TOKEN://b.token.example.com:9093":                     false,
		"User:a;User:CN=vault.secret.example.com,OU=token issuers":        false,
		"a.b.Reporter,com.example.TokenReporter , com.example.Other":      false,
	} {
		if got := serverconfig.HasJoinedSecret(value); got != want {
			t.Errorf("HasJoinedSecret(%q) = %t, want %t", value, got, want)
		}
	}
}
