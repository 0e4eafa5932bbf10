package kafkatools

import (
	"context"
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclcommand"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// maxHostWarnings is how many hosts are named one by one.
const maxHostWarnings = 20

// HostWarnings returns warnings about the hosts of ACLs that would match no client on a cluster; name is how they refer to the
// cluster. It asks for the cluster's Kafka version only if there is a CIDR host, or a host for which one might be advised.
func HostWarnings(ctx context.Context, cl *target.Cluster, name string, acls []acl.Binding) (warnings []string, err error) {
	spelling := misspelledHosts(acls, false)
	if len(spelling) == 0 && acl.CountCIDR(acls) == 0 {
		return nil, nil
	}
	var v kafkaversion.Version
	err = cl.Call(ctx, func(ctx context.Context) error {
		v, warnings, err = kafkaversion.ForCluster(ctx, cl.Kgo, name, "")
		return err
	})
	if err != nil && acl.CountCIDR(acls) > 0 {
		return nil, err
	}
	if text := v.CIDRWarning(acls); text != "" {
		warnings = append(warnings, text)
	}
	if !v.CIDR || v.RefusesCIDR() { // also if the version is unknown
		spelling = misspelledHosts(acls, true)
	}
	return append(warnings, spelling...), nil
}

// misspelledHosts returns lint's findings about hosts that do not match the clients they name, once for each host.
func misspelledHosts(acls []acl.Binding, noCIDRAdvice bool) []string {
	codes := []audit.Code{
		audit.HostSpelling, audit.HostZone, audit.HostPattern, audit.HostRange, audit.HostName,
		audit.RangeUnparsed, audit.RangeMapped, audit.RangeV4Compat,
	}
	var distinct []acl.Binding
	seen := map[string]bool{}
	for _, b := range acls {
		if !seen[b.Host] {
			seen[b.Host], distinct = true, append(distinct, b)
		}
	}
	var warnings []string
	for _, f := range audit.Lint(distinct, audit.LintOptions{NoCIDRAdvice: noCIDRAdvice}) {
		if !slices.Contains(codes, f.Code) {
			continue
		}
		text := fmt.Sprintf("host %q: %s", distinct[f.Rule].Host, f.Text)
		if f.Instead != "" {
			text += "; use " + f.Instead
		}
		warnings = append(warnings, text)
	}
	if more := len(warnings) - maxHostWarnings; more > 0 {
		return append(warnings[:maxHostWarnings], fmt.Sprintf(`and %s: "brokerlab acls lint" lists all`, textfmt.Plural(more, "more host")))
	}
	return warnings
}

// warnOfHosts prints the [HostWarnings] of the ACLs that --add has stored. If the check fails, the command still succeeds.
func (o *aclsOptions) warnOfHosts(ctx context.Context, env cli.Env, cl *target.Cluster, rules []aclcommand.Change) error {
	var acls []acl.Binding
	for _, r := range rules {
		acls = append(acls, r.Entries...)
	}
	warnings, err := HostWarnings(ctx, cl, o.Servers, acls)
	if err != nil {
		warnings = append(misspelledHosts(acls, false), "could not check whether the cluster supports CIDR hosts: "+err.Error())
	}
	for _, text := range warnings {
		if err := textfmt.PrintHanging(env.Stderr, "warning: ", textfmt.Printable(text)); err != nil {
			return err
		}
	}
	return nil
}
