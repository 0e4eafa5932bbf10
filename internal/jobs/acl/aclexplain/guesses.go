package aclexplain

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// checkUnread returns [aclsource.ErrUnread] if ACLs that were not read may decide a query. It is also an error if
// the principal may be a super user.
func (e *Explainer) checkUnread(q acl.Query) error {
	if _, isSuper := e.setup.SuperUsers[q.Principal]; isSuper || e.noAuthorizer {
		return nil
	}
	if err := serverconfig.CheckSuperUser(e.setup.Config, q.Principal); err != nil || len(e.setup.Unread) == 0 {
		return err
	}
	if e.own.Reason(q).Rule == acl.DefaultAllow { // anybody's ACL would close the resource
		return e.setup.CheckAllRead()
	}
	return e.setup.CheckReadFor(shortName(q.Principal))
}

// CheckReadFor returns [aclsource.ErrUnread] if ACLs that were not read may change what a principal may do. With "", it
// checks for all principals.
func CheckReadFor(s *aclsource.Setup, who string) error {
	_, isSuper := s.SuperUsers[who]
	switch {
	case isSuper || s.IgnoresACLs():
		return nil
	case who == "" || s.AllowEveryone:
		return cmp.Or(s.CheckAllRead(), serverconfig.CheckSuperUser(s.Config, who))
	}
	return cmp.Or(s.CheckReadFor(shortName(who)), serverconfig.CheckSuperUser(s.Config, who))
}

// CheckVersion returns [aclsource.ErrVersion] if the assumed Kafka version decides one of the answers.
func CheckVersion(s *aclsource.Setup, answers []Answer) error {
	i := slices.IndexFunc(answers, func(a Answer) bool { return a.Other != nil && a.Other.Allowed != a.Allowed })
	if s.Version.Known || i < 0 {
		return nil
	}
	return fmt.Errorf("the answer for %s depends on the Kafka version. %w", textfmt.Printable(answers[i].Principal), aclsource.ErrVersion)
}
