// Package groupnames names the clients of a fleet in the failures of a stage and of the suites.
package groupnames

import (
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Of names the groups of a fleet's clients for a failure message, as in "SSL from 10.1.0.0/16 as alice". Of
// more than three groups, it names only the first two.
func Of(f *fleet.Fleet) string {
	var names []string
	records := f.Records()
	for i := range records {
		if !slices.Contains(names, records[i].Group) {
			names = append(names, records[i].Group)
		}
	}
	switch {
	case len(names) == 0:
		return "an empty fleet"
	case len(names) > 3:
		return fmt.Sprintf("%s, %s and %d other groups", names[0], names[1], len(names)-2)
	default:
		return strings.Join(names, " and ")
	}
}
