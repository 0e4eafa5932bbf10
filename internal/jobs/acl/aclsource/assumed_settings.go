package aclsource

import (
	"fmt"
	"slices"
)

// AllowEveryoneKey is the broker config that opens resources without ACLs.
const AllowEveryoneKey = "allow.everyone.if.no.acl.found"

// AllowEveryoneRemedy tells users how to state [AllowEveryoneKey].
const AllowEveryoneRemedy = "give the cluster's value with --properties, --allow-everyone or --set " + AllowEveryoneKey + "=false"

// WholeConfig reports whether the settings are a broker's own, so that an absent key has Kafka's default. Settings without listeners
// and an authorizer are a fragment, such as the configuration of a managed cluster, whose provider has defaults of its own.
func (s *Setup) WholeConfig() bool { return s.Config.ListenersSet || s.Config.Authorizer != "" }

// AllowEveryoneAssumed reports whether AllowEveryone is false only because nothing gives its value.
func (s *Setup) AllowEveryoneAssumed() bool {
	_, given := s.Config.Properties[AllowEveryoneKey]
	return !s.AllowEveryone && !given && !s.WholeConfig()
}

// Unchecked names the ACLs and settings of the files that could not be read.
func (s *Setup) Unchecked() []string {
	all := slices.Clone(s.Unread)
	if s.Unclear != nil {
		all = append(all, unclearSettings+firstLine(s.Unclear))
	}
	return all
}

// CheckEmpty returns an error if there is no ACL, and a file that may have some was not read.
func (s *Setup) CheckEmpty() error {
	i := slices.IndexFunc(s.Skipped, func(f File) bool { return f.Note == notUnderstood })
	switch {
	case len(s.ACLs) > 0:
	case len(s.Unread) > 0:
		return fmt.Errorf("no ACL was read: %s", s.Unread[0])
	case i >= 0:
		return fmt.Errorf("no ACL was read, and %s was not understood: name that file to see why, or use --exclude", s.Skipped[i].Path)
	}
	return nil
}

const unclearSettings = "the broker's settings are not known: "
