package reproduce

import (
	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
)

// ReadRules reads a file or directory of ACLs, and detects the formats. It returns an error if it can read only a part.
func ReadRules(path string) ([]acl.Binding, error) {
	entries, err := aclsource.ReadWhole(path)
	if err != nil {
		return nil, err
	}
	return aclsource.Bindings(entries), nil
}
