package reproduce

import (
	"fmt"
	"math/rand/v2"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// companyACLs returns n distinct ACLs, the same on every call. For every 5,000 ACLs there are 300 principals, 2,000
// topics and 40 CIDR ranges.
func companyACLs(n int) []acl.Binding {
	random := rand.New(rand.NewPCG(1, 2))
	principals := n * 300 / 5000
	topics := n * 2000 / 5000
	ranges := n * 40 / 5000
	const teams = 30
	acls := []acl.Binding{allowOn(acl.Topic, "*", "User:mirror", acl.Read)}
	added := map[acl.Binding]bool{}
	for i := 0; len(acls) < n; i++ {
		service := random.IntN(principals)
		topic := fmt.Sprintf("team%d.topic%d", i%topics%teams, i%topics)
		b := allowOn(acl.Topic, topic, fmt.Sprint("User:service", service), acl.Read)
		if service%4 == 0 { // a quarter of the services have certificates
			b.Principal = fmt.Sprintf("User:CN=service%d,OU=Apps,O=Example", service)
		}
		// Two thirds of the services are restricted to a range, and every eighth range is IPv6.
		if r := service % ranges; service%3 != 0 && r%8 == 0 {
			b.Host = fmt.Sprintf("2001:db8:%x::/64", r)
		} else if service%3 != 0 {
			b.Host = fmt.Sprintf("10.%d.%d.0/24", r/256, r%256)
		}
		switch { // mix in some DENY ACLs, some group ACLs, and about one writer per topic
		case i%100 == 0:
			b.Principal, b.Host, b.Permission = "User:mirror", "*", acl.Deny
		case i%16 == 1:
			b.Pattern = acl.Pattern{Type: acl.Group, Name: fmt.Sprintf("service%d.", service), Kind: acl.Prefixed}
		case i < topics:
			b.Operation = acl.Write
		}
		if !added[b] {
			added[b] = true
			acls = append(acls, b)
		}
	}
	return acls
}
