package aclfile

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
)

func TestTwoPrincipalsOfOneKafkaUserAreRefused(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	err := Write(&out, Strimzi, []acl.Binding{readsOrders("User:CN=ann"), readsOrders("User:ben"), readsOrders("User:ann")})
	if err == nil || !strings.Contains(err.Error(), `both "User:ann" and "User:CN=ann"`) || out.Len() > 0 {
		t.Errorf("Write = %v and %q, want both principals named and no output", err, out.String())
	}
}

func TestKafkaUsersGetTheChosenAPIVersionAndCluster(t *testing.T) {
	t.Parallel()
	for want, o := range map[string]Options{
		"kafka.strimzi.io/v1\nkind: KafkaUser\nmetadata:\n  name: \"ann\"\nspec:\n":                                                  {},
		"kafka.strimzi.io/v1beta2\nkind: KafkaUser\nmetadata:\n  name: \"ann\"\n  labels:\n    strimzi.io/cluster: \"007\"\nspec:\n": {StrimziAPIVersion: StrimziV1Beta2, StrimziCluster: "007"},
	} {
		var out strings.Builder
		if _, err := Export(&out, Strimzi, []acl.Binding{readsOrders("User:ann")}, o); err != nil || !strings.Contains(out.String(), want) {
			t.Errorf("Export(%+v) = %v and\n%s\nwant\n%s", o, err, out.String(), want)
		}
	}
	for _, o := range []Options{{StrimziAPIVersion: "v2"}, {StrimziCluster: "My Cluster"}, {StrimziCluster: strings.Repeat("a", 64)}} {
		if o.Validate() == nil {
			t.Errorf("%+v is valid", o)
		}
	}
}

func TestACellThatASpreadsheetWouldRunIsRefused(t *testing.T) {
	t.Parallel()
	for name, isRefused := range map[string]bool{
		"=1+1": true, "+x": true, "-x": true, "@x": true, "a; =1": true, "a;=1+1": true, "a=b": false, "a-b;c": false,
	} {
		acls := []acl.Binding{newBinding(acl.Group, name, acl.Literal, "User:a", "*", acl.Read, acl.Allow)}
		var out strings.Builder
		err := Write(&out, KSM, acls)
		if (err != nil) != isRefused || (out.Len() == 0) != isRefused {
			t.Errorf("Write(%q) = %v and %q, want refused = %v", name, err, out.String(), isRefused)
		}
		if err = Write(&out, JSONLines, acls); err != nil {
			t.Errorf("Write(%q) in the format that the refusal names = %v", name, err)
		}
	}
}

func TestKSMYAMLRefusesNamesThatItWouldChange(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"a*", " a", strings.Repeat("a", 2000)} {
		var out strings.Builder
		if err := Write(&out, KSMYAML, []acl.Binding{newBinding(acl.Group, name, acl.Literal, "User:a", "*", acl.Read, acl.Allow)}); err == nil {
			t.Errorf("Write(%q) = %q, want an error", name, out.String())
		}
	}
}
