package acls

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/feature"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclimpact"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
)

// alternative is a way in which the cluster may differ from what was assumed.
type alternative struct {
	when, remedy string
	apply        func(aclimpact.Sides) aclimpact.Sides
	combined     bool // of others, which come first; it matters only if the result would still pass
}

// allowingEveryone is the alternative in which resources without ACLs are open.
func allowingEveryone() alternative {
	return alternative{when: "with " + aclsource.AllowEveryoneKey + "=true", remedy: aclsource.AllowEveryoneRemedy, apply: aclimpact.Sides.AllowingEveryone}
}

// assumedSettings notes the broker settings that nothing gives, and returns the alternatives under which clients could lose more.
func assumedSettings(s *aclsource.Setup, r *impactReport) []alternative {
	var assumed []string
	var others []alternative
	if _, given := s.Config.Properties["super.users"]; !given && len(s.SuperUsers) == 0 && s.SettingsFrom == "" {
		assumed = append(assumed, "no super users")
	}
	if s.AllowEveryoneAssumed() {
		assumed = append(assumed, aclsource.AllowEveryoneKey+"=false")
		others = append(others, allowingEveryone())
	}
	if len(assumed) > 0 {
		r.notes = append(r.notes, "Assumed without --properties: "+strings.Join(assumed, ", and ")+".")
	}
	return others
}

// withEarlierKafka adds Kafka before 4.4 to the alternatives, alone and combined with each of them.
func withEarlierKafka(others []alternative) []alternative {
	earlier := alternative{when: "before Kafka 4.4", remedy: "give the cluster's version with --kafka-version", apply: aclimpact.Sides.Before44}
	all := append(slices.Clone(others), earlier)
	for _, a := range others {
		all = append(all, alternative{
			when: earlier.when + " and " + a.when, remedy: earlier.remedy + ", and " + a.remedy,
			apply: func(s aclimpact.Sides) aclimpact.Sides { return a.apply(s.Before44()) }, combined: true,
		})
	}
	return all
}

// checkAssumptions makes a result without losses inconclusive if clients may lose a permission under an alternative.
func (r *impactReport) checkAssumptions(ctx context.Context, env cli.Env, s aclimpact.Sides, others []alternative) error {
	for _, a := range others {
		if r.Losing > 0 || a.combined && len(r.Unproven) > 0 {
			return nil
		}
		other, err := checkImpact(ctx, env, a.apply(s), r.snapshot)
		switch {
		case err != nil:
			return err
		case other.Losing > 0:
			r.Unproven = append(r.Unproven, fmt.Sprintf("%s, %s would lose a permission: %s", a.when, textfmt.Plural(other.Losing, "connection"), a.remedy))
		case len(other.AtRisk) > 0 && len(r.AtRisk) == 0:
			r.Unproven = append(r.Unproven, a.when+", connections without a known principal may lose a permission: "+a.remedy)
		case other.NoZone > 0 && r.NoZone == 0:
			r.Unproven = append(r.Unproven, a.when+", connections from link-local addresses may lose a permission: "+a.remedy)
		}
	}
	return nil
}

// checkCreation makes the result inconclusive if the change adds CIDR ACLs that the cluster refuses.
func (r *impactReport) checkCreation(s aclimpact.Sides) {
	r.Unproven = append(r.Unproven, s.CreationProblems()...)
	if v := s.After.Version; v.CIDR && v.MetadataVersion == 0 && len(s.AddedRanges()) > 0 {
		r.notes = append(r.notes, "metadata.version was not checked (--bootstrap-server does that): the new CIDR ACLs need "+feature.Name(feature.CIDR)+" or later.")
	}
}

// noteInvalidCIDR names the ACLs whose host has a slash but is not a CIDR range.
func (r *impactReport) noteInvalidCIDR(entries []aclsource.Entry) {
	var invalid []string
	for i := range entries {
		e := &entries[i]
		if !acl.IsCIDR(e.Host) || e.HasRange() {
			continue
		}
		invalid = append(invalid, e.Text())
	}
	if len(invalid) > 0 {
		r.notes = append(r.notes, "ACLs with an invalid CIDR host match nobody, and Kafka 4.4 refuses to create them: "+r.joinFirst(invalid, strings.Clone)+".")
	}
}
