package topology

import (
	"reflect"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
)

func TestTLSParametersAreReadOrRefusedAtTheirLine(t *testing.T) {
	const head = "name: x\nnodes: {b: {kind: broker}}\n"
	for text, want := range map[string]TLS{
		"": {},
		"tls: {key-type: RSA-2048, key-exchange: X25519MLKEM768, session-resumption: true}": {"rsa-2048", "x25519mlkem768", true},
		"tls: {session-resumption: false}":                                                  {},
	} {
		if lab, err := Parse("lab.yaml", []byte(head+text)); err != nil || lab.TLS != want {
			t.Errorf("Parse(%q) = %+v, %v, want %+v", text, lab, err, want)
		}
	}
	for text, want := range map[string]string{
		"tls: {key-type: rsa}":             `lab.yaml:3:7: invalid key type "rsa": want one of ecdsa-p256,`,
		"tls: {key-exchange: p256}":        `lab.yaml:3:7: invalid key exchange "p256": want one of secp256r1,`,
		"tls: {session-resumption: maybe}": `lab.yaml:3:7: invalid value "maybe": want true or false`,
	} {
		place, message, _ := strings.Cut(want, " ")
		if _, err := Parse("lab.yaml", []byte(head+text)); err == nil || !strings.Contains(err.Error(), place) || !strings.Contains(err.Error(), message) {
			t.Errorf("Parse(%q) = %v, want %s", text, err, want)
		}
	}
}

func TestTheSchemaListsAllTLSParameters(t *testing.T) {
	for name, values := range map[string][]string{"KeyType": tlsparams.KeyTypes(), "KeyExchange": tlsparams.KeyExchanges()} {
		field, _ := reflect.TypeFor[FileTLS]().FieldByName(name)
		if got, want := field.Tag.Get("jsonschema"), "enum="+strings.Join(values, ",enum="); got != want {
			t.Errorf("schema of %s = %s, want %s", name, got, want)
		}
	}
}
