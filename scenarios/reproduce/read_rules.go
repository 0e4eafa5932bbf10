package reproduce

import (
	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
)

// ReadRules reads a file of ACLs in any format of package aclfile, and detects the format. It returns an error if it
// can read only a part of the file.
func ReadRules(path string) ([]acl.Binding, error) {
	entries, err := aclsource.ReadWhole(path)
	if err != nil {
		return nil, err
	}
	return aclsource.Bindings(entries), nil
}
