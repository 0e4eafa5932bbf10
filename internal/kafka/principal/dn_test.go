package principal_test

import (
	"encoding/hex"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

// The right sides are what Java 25 prints for a certificate with that subject.
func TestCanonicalIsWhatKafkaPrints(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		`cn = alice , ou=b ;O=c`:                `CN=alice,OU=b,O=c`,
		`CN=a\,b\+c\\,O="x, y"`:                 `CN=a\,b\+c\\,O=x\, y`,
		`CN=Zo\C3\AB`:                           `CN=Zoë`,
		`CN=\ a\ ,O=b`:                          `CN=\ a\ ,O=b`,
		`CN=a=b#c`:                              `CN=a\=b\#c`,
		`CN=a,OU=,O=x`:                          `CN=a,OU=,O=x`,
		`UID=7+CN=a,DC=example,DC=org`:          `CN=a+UID=7,DC=example,DC=org`,
		`EMAILADDRESS=a@b,CN=x`:                 `1.2.840.113549.1.9.1=#1603614062,CN=x`,
		`1.2.840.113549.1.9.1=#1603614062,CN=x`: `1.2.840.113549.1.9.1=#1603614062,CN=x`,
		`1.2.840.113549.1.9.1=#0C03614062`:      `1.2.840.113549.1.9.1=#0c03614062`,
		`SERIALNUMBER=42,T=a_b,S=Bern`:          `2.5.4.5=#13023432,2.5.4.12=#0c03615f62,ST=Bern`,
		`OID.2.5.4.3=#0c0161`:                   `CN=a`,
		`CN=#1e0a007300760063005f0031`:          `CN=svc_1`, // a BMPString
		`CN=#14035a6feb`:                        `CN=Zoë`,   // a T61String
	} {
		got, err := principal.Canonical(text)
		if err != nil || got != want {
			t.Errorf("Canonical(%s) = %s, %v, want %s", text, got, err, want)
		}
		if again, err := principal.Canonical(want); err != nil || again != want {
			t.Errorf("Canonical(%s) = %s, %v, want it unchanged", want, again, err)
		}
	}
}

func TestDomainComponentsAreIA5Strings(t *testing.T) {
	t.Parallel()
	der, err := principal.MarshalDN("DC=org")
	if got, want := hex.EncodeToString(der), "301531133011060a0992268993f22c64011916036f7267"; err != nil || got != want {
		t.Errorf("MarshalDN = %s, %v, want %s", got, err, want)
	}
}

func TestTextThatIsNotADistinguishedNameIsRefused(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "alice", "CN=", "CN=a,", "X=a", `CN="a`, `CN=a\`, "CN=#zz", "CN=#0500", "CN=#0c0161ff", "CN=\xff", "CN=a\x00"} {
		if got, err := principal.Canonical(text); err == nil {
			t.Errorf("Canonical(%q) = %s, want an error", text, got)
		}
	}
}
