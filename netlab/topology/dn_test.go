package topology

import (
	"slices"
	"strings"
	"testing"
)

func TestDistinguishedNamesAreReadAsJavaPrintsThem(t *testing.T) {
	for text, want := range map[string]string{ // pkix also prints the most specific part first.
		"CN=alice":                            "CN=alice",
		"CN=alice,OU=billing,O=Example,C=DE":  "CN=alice,OU=billing,O=Example,C=DE",
		"cn = alice , ou=b ;O=c":              "CN=alice,OU=b,O=c",
		`CN=a\,b\+c\\,O="x, y"`:               `CN=a\,b\+c\\,O=x\, y`,
		`CN=\C3\A9`:                           "CN=é",
		"CN=a+UID=7,DC=example,DC=org":        "CN=a+UID=7,DC=example,DC=org",
		"1.2.840.113549.1.9.1=#1603614062":    "EMAIL=a@b",
		"CN=x,EMAILADDRESS=a@b":               "CN=x,EMAIL=a@b",
		"CN=kafka.example.com,L=New York,C=-": "CN=kafka.example.com,L=New York,C=-",
	} {
		name, err := ParseDN(text)
		if err != nil {
			t.Errorf("ParseDN(%q): %v", text, err)
			continue
		}
		got := ""
		for _, set := range slices.Backward(name) {
			for k, a := range set {
				switch {
				case k > 0:
					got += "+"
				case got != "":
					got += ","
				}
				got += oidKeyword(a.Type.String()) + "=" + escapeDN(a.Value.(string))
			}
		}
		if got != want {
			t.Errorf("ParseDN(%q) = %s, want %s", text, got, want)
		}
	}
	for _, text := range []string{"", "alice", "CN=", "CN=a,", "=a", "CN=a,,O=b", `CN="a`, `CN=a\`, `CN="a"b`, "9.9=a", "1.40.1=a", "CN=#zz", "CN=#0500", "CN=\xff", "CN=a\x00"} {
		if name, err := ParseDN(text); err == nil {
			t.Errorf("ParseDN(%q) = %v, want an error", text, name)
		}
	}
}

// oidKeyword returns the keyword of an attribute of a distinguished name, such as CN for the OID 2.5.4.3.
func oidKeyword(oid string) string {
	return map[string]string{
		"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.10": "O", "2.5.4.11": "OU",
		"0.9.2342.19200300.100.1.1": "UID", "0.9.2342.19200300.100.1.25": "DC", "1.2.840.113549.1.9.1": "EMAIL",
	}[oid]
}

func escapeDN(value string) string {
	return strings.NewReplacer(",", `\,`, "+", `\+`, `\`, `\\`).Replace(value)
}
