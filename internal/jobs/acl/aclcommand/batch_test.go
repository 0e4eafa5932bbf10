package aclcommand

import (
	"fmt"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// product returns an ALLOW of READ for each combination of some principals, hosts and topics.
func product(principals, hosts, topics int) (acls []acl.Binding) {
	for i := range principals * hosts * topics {
		host := i / principals % hosts
		acls = append(acls, acl.Binding{
			Pattern:   acl.Pattern{Type: acl.Topic, Name: fmt.Sprint("t", i/principals/hosts), Kind: acl.Literal},
			Principal: fmt.Sprint("User:u", i%principals), Host: fmt.Sprintf("10.0.%d.%d", host/256, host%256),
			Operation: acl.Read, Permission: acl.Allow,
		})
	}
	return acls
}

func TestACLsShareACommandAsFarAsThatIsExactAndFits(t *testing.T) {
	t.Parallel()
	prefixed := product(1, 1, 2)
	prefixed[1].Kind = acl.Prefixed
	for name, c := range map[string]struct {
		acls []acl.Binding
		want int
	}{
		"every combination":          {product(4, 16, 20), 1},
		"one combination is missing": {product(2, 2, 1)[1:], 2},
		"two pattern types":          {prefixed, 2},
		"too many for a request":     {product(1, maxPerResource+1, 3), 2},
		"too many for a command":     {product(1, 1, 3000), 2},
	} {
		batches := Batches(c.acls)
		total := 0
		for _, b := range batches {
			total += len(b.Principals) * len(b.Hosts) * len(b.Operations) * len(b.Resources)
			for line := range strings.SplitSeq(b.Text("--remove --force"), "\n") {
				if len(line) > textfmt.HelpWidth {
					t.Errorf("%s: the line %q is too long", name, line)
				}
			}
		}
		if len(batches) != c.want || total != len(c.acls) {
			t.Errorf("%s: Batches = %d with %d ACLs, want %d with %d", name, len(batches), total, c.want, len(c.acls))
		}
	}
}

func TestAnACLIsExpressibleOnlyIfTheToolReadsItBackUnchanged(t *testing.T) {
	t.Parallel()
	cluster := func(op acl.Operation, kind acl.PatternType) func(*acl.Binding) {
		return func(b *acl.Binding) { b.Type, b.Name, b.Kind, b.Operation = acl.Cluster, acl.ClusterName, kind, op }
	}
	for name, c := range map[string]struct {
		change func(*acl.Binding)
		want   bool
	}{
		"a name like an option":            {func(b *acl.Binding) { b.Name = "--cluster" }, true},
		"a subject with commas":            {func(b *acl.Binding) { b.Principal = "User:CN=Jürgen, O=a b" }, true},
		"a space after a transactional ID": {func(b *acl.Binding) { b.Type, b.Name, b.Operation = acl.TransactionalID, "x ", acl.Write }, true},
		"ALTER on the cluster":             {cluster(acl.Alter, acl.Literal), true},
		"DELETE on the cluster":            {cluster(acl.Delete, acl.Literal), false},
		"the cluster as a prefix":          {cluster(acl.Alter, acl.Prefixed), false},
		"WRITE on a group":                 {func(b *acl.Binding) { b.Type, b.Operation = acl.Group, acl.Write }, false},
		"a space after a topic":            {func(b *acl.Binding) { b.Name += " " }, false},
		"a space after a principal":        {func(b *acl.Binding) { b.Principal += " " }, false},
		"a space before a host":            {func(b *acl.Binding) { b.Host = " *" }, false},
		"a NUL":                            {func(b *acl.Binding) { b.Name = "a\x00b" }, false},
		"invalid UTF-8":                    {func(b *acl.Binding) { b.Name = "a\xffb" }, false},
	} {
		b := product(1, 1, 1)[0]
		c.change(&b)
		if err := CheckExpressible(b); (err == nil) != c.want {
			t.Errorf("%s: CheckExpressible = %v, want success: %t", name, err, c.want)
		}
	}
}
