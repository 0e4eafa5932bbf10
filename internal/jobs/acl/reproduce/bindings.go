package reproduce

import (
	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Bindings converts the ACLs of a lab file to [acl.Binding] values.
func Bindings(acls []topology.ACL) ([]acl.Binding, error) {
	entries, _, err := aclsource.LabEntries(&topology.Lab{ACLs: acls})
	return aclsource.Bindings(entries), err
}
