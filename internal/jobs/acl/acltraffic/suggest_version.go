package acltraffic

import (
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
)

// CheckVersion returns [aclsource.ErrVersion] if the Kafka version is assumed, and the suggestion is wrong before 4.4.
// The arguments are those of [Suggest].
func (s *Suggestion) CheckVersion(t *Traffic, setup *aclsource.Setup, o Options) error {
	differs := !setup.Version.Known && acl.CountCIDR(s.ACLs) > 0
	if !differs && setup.MayDependOnVersion() {
		earlier, err := Suggest(t, setup.Before44(), o)
		differs = err != nil || earlier.Fails != s.Fails || !slices.Equal(earlier.ACLs, s.ACLs)
	}
	if differs {
		return fmt.Errorf("the ACLs to add depend on the Kafka version. %w", aclsource.ErrVersion)
	}
	return nil
}
