package aclmigration

import (
	"errors"
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
)

// checkInput refuses sides whose ACLs are not all known, or may not decide as they were evaluated.
func checkInput(c Comparison) error {
	ranges := c.AddedRanges()
	for _, side := range []*aclsource.Setup{c.Before, c.After} {
		if err := side.CheckWhole(); err != nil {
			return err
		}
		unknown := slices.Concat(side.Unchecked(), side.Uncertain)
		version := side.Version
		switch {
		case len(unknown) > 0:
			return fmt.Errorf("%s\nThe ACLs are not certain: correct that file, or give a listing of all ACLs in its place",
				textfmt.Printable(unknown[0]))
		case !version.Known && (len(ranges) > 0 || c.DependsOnVersion):
			return aclsource.ErrVersion
		case version.Mixed && c.HasCIDR():
			return errors.New("CIDR hosts match nobody on the brokers before Kafka 4.4: finish the upgrade first")
		case version.CIDRWarning(ranges) != "":
			return errors.New(version.CIDRWarning(ranges))
		}
	}
	return nil
}
