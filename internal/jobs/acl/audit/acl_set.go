package audit

import (
	"encoding/binary"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// aclSet holds the ACLs of one principal on one pattern, from all policies of a [patternIndex]. A nil set is empty.
type aclSet struct {
	acls           []hostACL
	namesAddresses bool // some host is an address or a CIDR range
}

// hostACL is an ACL without its pattern and principal.
type hostACL struct {
	host   parsedHost
	effect effects
}

// effects is a bit field with one bit for each combination of a policy, a permission and an operation. It serves only
// to tell which ACLs are alike; the authorizer makes the decisions.
type effects uint64

// effectOf returns the bit of an ACL of the first (0) or the second (1) policy.
func effectOf(b acl.Binding, policy int) effects {
	const operationCount = 16
	field := 2 * policy
	if b.Permission == acl.Deny {
		field++
	}
	return 1 << (field*operationCount + int(b.Operation))
}

// add adds an ACL of the first (0) or the second (1) policy.
func (s *aclSet) add(b acl.Binding, policy int) {
	host := parseHost(b.Host)
	s.acls = append(s.acls, hostACL{host, effectOf(b, policy)})
	s.namesAddresses = s.namesAddresses || host.namesAddresses()
}

func (s *aclSet) len() int {
	if s == nil {
		return 0
	}
	return len(s.acls)
}

// appendHosts appends the hosts of the set that are addresses or CIDR ranges.
func (s *aclSet) appendHosts(hosts []parsedHost) []parsedHost {
	for _, a := range s.acls {
		if a.host.namesAddresses() {
			hosts = append(hosts, a.host)
		}
	}
	return hosts
}

// key returns a string that is equal only for sets with the same ACLs.
func (s *aclSet) key() string {
	var key []byte
	for _, a := range s.acls {
		key = binary.AppendUvarint(append(key, byte(a.host.kind)), uint64(a.effect))
		key = append(a.host.prefix.AppendTo(key), ' ')
		key = append(a.host.addr.AppendTo(key), ',')
	}
	return string(key)
}
