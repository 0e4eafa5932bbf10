//go:build linux

package run

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// implements returns all values of --implements as one list.
func (o *runOptions) implements() string { return strings.Join(o.kips, ",") }

// filterTerm matches a label of a label filter, or a negated label or group.
var filterTerm = regexp.MustCompile(`!\s*\([^()]*\)|!?\s*[\w-]+`)

// labelsOf returns the labels that a label filter asks for, and its negated terms as they are.
func labelsOf(filter string) []string {
	terms := filterTerm.FindAllString(filter, -1)
	for i := range terms {
		terms[i] = strings.TrimSpace(terms[i])
	}
	return terms
}

// checkKIPs refuses each KIP among the selected names that the target is not known to have. Some specs of such a KIP
// would pass all the same, because they test what Kafka has without it.
func checkKIPs(target stage.Product, selected []string) error {
	features := map[string]stage.Ability{
		kip.TLSLimit: stage.MaxSSL, kip.CIDRACLs: stage.Ranges, kip.ConfigPush: stage.ConfigPush, kip.Listing: stage.Listing,
	}
	var problems []error
	for _, label := range kip.Labels() {
		isSelected := slices.ContainsFunc(selected, func(name string) bool { return strings.EqualFold(name, label) })
		if !isSelected || target.Lacks(stage.Needs(features[label])) == "" {
			continue
		}
		advice := "if this build has it, add --implements " + label
		switch label {
		case kip.Listing:
			advice += "=KEY"
		case kip.ConfigPush:
			advice = "only brokerlab's broker can show that KIP, so leave out --target"
		}
		problems = append(problems, fmt.Errorf("%s does not have %s: %s", target.Title(), strings.ToUpper(label), advice))
	}
	return errors.Join(problems...)
}
