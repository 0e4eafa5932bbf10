package reproduce

import (
	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/acltools/aclsource"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Bindings converts the ACLs of a lab file.
func Bindings(acls []topology.ACL) ([]acl.Binding, error) {
	all, err := entries(acls, nil, "")
	return aclsource.Bindings(all), err
}
