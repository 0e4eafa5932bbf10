package aclsource

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// This file has the rule of all ACL commands: no answer rests on an assumed Kafka version, on unread ACLs, or on
// Kafka's rules in place of another authorizer's. Each error names the flag or step that settles it.

// ErrVersion means that the Kafka version is not known, and changes the answer.
var ErrVersion = errors.New("CIDR hosts match nobody before Kafka 4.4, and the version is not known: " +
	"give the cluster's with --kafka-version, such as 4.4 or 3.9")

// Before44 returns the setup with a Kafka before 4.4 in place of an assumed version.
func (s *Setup) Before44() *Setup {
	earlier := *s
	earlier.Version.CIDR = s.Version.CIDR && s.Version.Known
	return &earlier
}

// MayDependOnVersion reports whether the version is assumed, and an ACL has a CIDR host.
func (s *Setup) MayDependOnVersion() bool { return !s.Version.Known && acl.CountCIDR(s.ACLs) > 0 }

// CheckVersion returns [ErrVersion] if the assumed version changes any decision.
func (s *Setup) CheckVersion() error {
	if !s.MayDependOnVersion() {
		return nil
	}
	if b := s.decidingRange(); b != nil {
		return fmt.Errorf("%s\n%w", b.Text(), ErrVersion)
	}
	return nil
}

// CheckSameBefore44 returns [ErrVersion] unless ACLs that cover the same hosts as the setup's also do so before Kafka 4.4.
func (s *Setup) CheckSameBefore44(acls []acl.Binding) error {
	if !coversExactHosts(s.ACLs, acls) || !coversExactHosts(acls, s.ACLs) {
		return fmt.Errorf("the result needs Kafka 4.4. %w", ErrVersion)
	}
	return nil
}

// coversExactHosts reports whether a has each ACL of b that is not for a range, as it is or for all hosts.
func coversExactHosts(a, b []acl.Binding) bool {
	has := setOf(a)
	return !slices.ContainsFunc(b, func(one acl.Binding) bool {
		forAll := one
		forAll.Host = acl.AnyHost
		return !one.HasRange() && !has[one] && !has[forAll]
	})
}

// decidingRange returns an ACL whose CIDR host makes Kafka 4.4 decide otherwise than earlier versions, or nil.
func (s *Setup) decidingRange() *Entry {
	first := slices.IndexFunc(s.Entries, func(e Entry) bool { return e.HasRange() })
	if first < 0 {
		return nil
	}
	changes, err := audit.Upgrade(&audit.Policy{Rules: s.ACLs, SuperUsers: s.SuperUsers, AllowEveryone: s.AllowEveryone}, nil)
	if err == nil && len(changes) == 0 {
		return nil
	}
	if err == nil && changes[0].After.Deciding != nil { // otherwise there are too many decisions to rule a change out
		first = slices.IndexFunc(s.Entries, func(e Entry) bool { return e.Binding == *changes[0].After.Deciding })
	}
	return &s.Entries[first]
}

// CheckWhole returns an error unless the setup has all ACLs of its files, and Kafka's own authorizer applies them.
func (s *Setup) CheckWhole() error { return cmp.Or(s.CheckAllRead(), s.CheckAuthorizer()) }

// CheckAuthorizer returns an error if the broker has an authorizer that is not Kafka's own.
func (s *Setup) CheckAuthorizer() error {
	class := s.otherAuthorizer
	if CustomAuthorizer(s.Config) {
		class = serverconfig.Setting{Value: s.Config.Authorizer, Where: s.Config.Where(authorizerKey)}
	}
	if class.Value == "" {
		return nil
	}
	return fmt.Errorf("%s: the authorizer %.100q may decide by other rules than Kafka's. To see what the ACLs alone allow, add --set %s=%s",
		textfmt.Printable(class.Where), class.Value, authorizerKey, standardAuthorizer)
}

// noteAuthorizer records an authorizer that is not in Config, if it is not Kafka's own and Config names none.
func (s *Setup) noteAuthorizer(class serverconfig.Setting) {
	class.Value = strings.TrimSpace(class.Value)
	if _, isGiven := s.Config.Properties[authorizerKey]; !isGiven && class.Unknown == "" && !isKafkasAuthorizer(class.Value) {
		s.otherAuthorizer = class
	}
}

// findIgnoredAuthorizer looks for another authorizer in the settings that [Options.IgnoreSettings] leaves out.
func (r *reader) findIgnoredAuthorizer() {
	if !r.options.IgnoreSettings || r.options.Properties != "" {
		return
	}
	for _, c := range r.candidates {
		if file, err := c.parse(""); err == nil {
			r.noteAuthorizer(file.Settings[authorizerKey])
		}
	}
}

// DoubtAuthorizer adds a doubt if the change is for another authorizer, or to one.
func (r *Review) DoubtAuthorizer() {
	err := r.After.CheckAuthorizer()
	if err == nil {
		return
	}
	hasSameAuthorizer := r.Before.Config.Authorizer == r.After.Config.Authorizer
	if !hasSameAuthorizer || !maps.Equal(setOf(r.Before.ACLs), setOf(r.After.ACLs)) {
		r.Doubts = append(r.Doubts, Doubt{Text: err.Error(), Weight: Uncompared, Unchecked: true})
	}
}

func setOf(acls []acl.Binding) map[acl.Binding]bool {
	set := make(map[acl.Binding]bool, len(acls))
	for _, b := range acls {
		set[b] = true
	}
	return set
}
