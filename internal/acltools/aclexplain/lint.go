package aclexplain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/acl/audit"
	"github.com/brokerlab/brokerlab/internal/acltools/aclsource"
	"github.com/brokerlab/brokerlab/internal/serverconfig"
)

// LintResult is what [Lint] found.
type LintResult struct {
	Findings    []audit.Finding // including remarks
	VersionNote string          // names the Kafka version if the findings depend on it; otherwise ""
}

// Count returns the number of findings that are not remarks.
func (r LintResult) Count() (n int) {
	for _, f := range r.Findings {
		if !f.Code.IsRemark() {
			n++
		}
	}
	return n
}

// Lint checks the ACLs of a setup. dualStack says that clients may use IPv6 whatever the listeners are. progress may be nil.
func Lint(s *aclsource.Setup, dualStack bool, progress func(done, of int)) LintResult {
	findings := audit.LintWith(s.ACLs, audit.LintOptions{
		DualStack:      dualStack || listensOnBothFamilies(s.Config),
		NoCIDRMatching: !s.Version.CIDR,
		NoCIDRAdvice:   s.Version.Mixed || s.Version.RefusesCIDR(),
		Principal:      principalCheck(s.Config),
		Progress:       progress,
	})
	return LintResult{Findings: findings, VersionNote: versionNote(s, findings)}
}

// listensOnBothFamilies reports whether a listener is bound to every address, which includes IPv6.
func listensOnBothFamilies(c *serverconfig.Config) bool {
	listeners := strings.ToUpper(c.Properties["listeners"]) // Host is also "" for a placeholder
	return slices.ContainsFunc(c.Listeners, func(l serverconfig.Listener) bool {
		return l.Host == "::" || l.Host == "" && strings.Contains(listeners, l.Name+"://:")
	})
}

// principalCheck returns a cached check for principals that no client can have.
func principalCheck(c *serverconfig.Config) func(acl.Binding) (why, instead string) {
	// Brokers and administrators also connect to controller listeners, which Config does not describe.
	hasControllers := c.Properties["controller.listener.names"] != ""
	anyListener := *c
	anyListener.ListenersSet = false
	cache := map[string][2]string{}
	return func(b acl.Binding) (why, instead string) {
		verdict, ok := cache[b.Principal]
		if !ok {
			verdict[0], verdict[1] = Impossible(c, b.Principal)
			cache[b.Principal] = verdict
		}
		if verdict[0] != "" && hasControllers && b.Type == acl.Cluster {
			if why, _ := Impossible(&anyListener, b.Principal); why == "" {
				return "", ""
			}
		}
		return verdict[0], verdict[1]
	}
}

func versionNote(s *aclsource.Setup, findings []audit.Finding) string {
	const upgrade = `"brokerlab acls diff --upgrade" lists the decisions that an upgrade to 4.4 changes.`
	ranges := acl.CountCIDR(s.ACLs)
	advised := slices.ContainsFunc(findings, func(f audit.Finding) bool { return f.Code != audit.WhoPattern && strings.Contains(f.Instead, "/") })
	switch {
	case ranges == 0 && !advised:
		return ""
	case s.Version.Known && s.Version.CIDR:
		return fmt.Sprintf("Checked for %s, where CIDR hosts match addresses.", s.Version)
	case s.Version.Known:
		return fmt.Sprintf("Checked for %s, where CIDR hosts match nobody. %s", s.Version, upgrade)
	case ranges == 0:
		return fmt.Sprintf("Checked for %s. Do not write CIDR hosts before 4.4, where they match nobody. Give your version with --kafka-version.", s.Version)
	}
	return fmt.Sprintf("Checked for %s. Before 4.4, the ACLs with a CIDR host (%d) match nobody. Give your version with --kafka-version.", s.Version, ranges)
}
