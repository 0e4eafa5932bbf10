package aclimpact

import (
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
)

// Sides is a setup before and after a change.
type Sides aclsource.Review

// Unproven says why a client may lose a permission that the sides do not show. Unlike a comparison of decisions, that also depends on
// the files and settings that are unread and have not changed. isSeen reports whether a principal is among the clients.
func (s Sides) Unproven(isSeen func(principal string) bool) (all []string) {
	for _, doubt := range s.Doubts {
		isUnusedLogin := len(doubt.Login) > 0 && !slices.ContainsFunc(doubt.Login, isSeen)
		if !doubt.OnlyGains && !isUnusedLogin {
			all = append(all, doubt.Text)
		}
	}
	if len(all) == 0 {
		all = s.After.Unchecked()
	}
	return all
}

// DoubtsBeside returns the doubts without the logins whose principal is among the changes, which shows them already.
func (s Sides) DoubtsBeside(changes []audit.Change) []aclsource.Doubt {
	isShown := map[string]bool{}
	for i := range changes {
		isShown[changes[i].Principal] = true
	}
	return slices.DeleteFunc(slices.Clone(s.Doubts), func(doubt aclsource.Doubt) bool {
		return slices.ContainsFunc(doubt.Login, func(principal string) bool { return isShown[principal] })
	})
}

// Upgrade returns one setup on Kafka before 4.4 and on 4.4.
func Upgrade(s *aclsource.Setup) Sides {
	before, after := *s, *s
	before.Version, after.Version = kafkaversion.Version{Name: "4.3", Known: true, Source: "--upgrade"}, kafkaversion.Version{Name: "4.4", CIDR: true, Known: true, Source: "--upgrade"}
	sides := Sides{Before: &before, After: &after}
	for _, text := range s.Unread {
		sides.Doubts = append(sides.Doubts, aclsource.Doubt{Text: text, Weight: aclsource.Uncompared})
	}
	if err := s.CheckAuthorizer(); err != nil && sides.HasCIDR() {
		sides.Doubts = append(sides.Doubts, aclsource.Doubt{Text: err.Error(), Weight: aclsource.Uncompared})
	}
	return sides
}

// Before44 returns the sides with a Kafka before 4.4 in place of an assumed version.
func (s Sides) Before44() Sides {
	s.Before, s.After = s.Before.Before44(), s.After.Before44()
	return s
}

// AllowingEveryone returns the sides with true in place of an assumed allow.everyone.if.no.acl.found.
func (s Sides) AllowingEveryone() Sides {
	return s.with(func(x *aclsource.Setup) { x.AllowEveryone = x.AllowEveryone || x.AllowEveryoneAssumed() })
}

func (s Sides) with(change func(*aclsource.Setup)) Sides {
	before, after := *s.Before, *s.After
	change(&before)
	change(&after)
	s.Before = &before
	s.After = &after
	return s
}

// Open reports for each side whether it is known to have no authorizer, so that it allows every request.
func (s Sides) Open() [2]bool { return [2]bool{s.open(s.Before), s.open(s.After)} }

func (s Sides) open(side *aclsource.Setup) bool {
	_, given := side.Config.Properties[authorizerKey]
	otherHasOne := side.SettingsFrom != "" && s.Before.Config.Authorizer != s.After.Config.Authorizer
	return side.Config.Authorizer == "" && (given || side.Config.ListenersSet || otherHasOne)
}

// Policies returns what decides on each side. If neither has an authorizer, the ACLs are compared as if both had one.
func (s Sides) Policies() (before, after *audit.Policy) {
	before, after = s.Before.Policy(), s.After.Policy()
	switch s.Open() {
	case [2]bool{true, false}:
		before = &audit.Policy{AllowEveryone: true}
	case [2]bool{false, true}:
		after = &audit.Policy{AllowEveryone: true}
	}
	return before, after
}

// AddedRanges returns the new ACLs that have a CIDR host.
func (s Sides) AddedRanges() []acl.Binding {
	stored := map[acl.Binding]bool{}
	for _, b := range s.Before.ACLs {
		stored[b] = true
	}
	return slices.DeleteFunc(slices.Clone(s.After.ACLs), func(b acl.Binding) bool { return stored[b] || !b.HasRange() })
}

// CreationProblems says if the cluster would refuse the new ACLs.
func (s Sides) CreationProblems() []string {
	if added := s.AddedRanges(); len(added) > 0 && s.After.Version.RefusesCIDR() {
		return []string{s.After.Version.CIDRWarning(added)}
	}
	return nil
}
