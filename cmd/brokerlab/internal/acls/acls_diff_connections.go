package acls

import (
	"context"
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/acl/audit"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/aclimpact"
	"github.com/brokerlab/brokerlab/internal/aclsource"
	"github.com/brokerlab/brokerlab/internal/snapshot"
)

// impactReport is the result of acls diff --connections.
type impactReport struct {
	*aclimpact.Result

	snapshot *snapshot.Snapshot
	all      bool         // list every client and loss
	version  *JSONVersion // the Kafka version, if CIDR hosts matter
	notes    []string     // what the result assumes
}

// outcome returns the result as a word, and the exit status.
func (r *impactReport) outcome() (string, int) {
	switch {
	case r.Losing > 0:
		return "failed", 1
	case len(r.Unproven) > 0:
		return "inconclusive", 2
	}
	return "passed", 0
}

// runImpact is --connections.
func (o *aclsDiffOptions) runImpact(ctx context.Context, env cli.Env, args []string) error {
	if slices.Contains(o.connections, "-") && slices.Contains(slices.Concat(args, o.files), "-") {
		return cli.Usage("only one of the ACL files and the snapshot can be standard input")
	}
	setup, before, after, err := o.policies(ctx, env, args)
	if err != nil {
		return err
	}
	r := &impactReport{all: o.all}
	p := cli.NewProgress(env.Stderr)
	p.Set("reading the snapshot")
	r.snapshot, err = snapshot.Read(o.connections, env.Stdin)
	p.Stop()
	if err == nil {
		r.Result, err = checkImpact(ctx, env, before, after, r.snapshot)
	}
	if err == nil && !o.upgrade {
		err = r.noteVersion(ctx, env, setup, before, after)
	}
	if err != nil {
		return &cli.ExitError{Code: 2, Err: err}
	}
	if o.properties == "" && len(o.overrides) == 0 && o.superUsers == "" && !o.allowEveryone {
		r.notes = append(r.notes, "Assumed without --properties: no super users, and allow.everyone.if.no.acl.found=false.")
	}
	if o.format == cli.FormatJSON {
		err = r.printJSON(env.Stdout)
	} else {
		err = r.print(env.Stdout)
	}
	if _, code := r.outcome(); err == nil && code != 0 {
		return &cli.ExitError{Code: code}
	}
	return err
}

// policies returns what decides before and after the change.
func (o *aclsDiffOptions) policies(ctx context.Context, env cli.Env, args []string) (s *aclsource.Setup, before, after *audit.Policy, err error) {
	if o.upgrade {
		if s, err = o.loadOne(ctx, env, args); err != nil {
			return nil, nil, nil, err
		}
		after = &audit.Policy{Rules: s.ACLs, SuperUsers: s.SuperUsers, AllowEveryone: s.AllowEveryone}
		return s, before44(after), after, nil
	}
	s, second, err := o.loadBoth(ctx, env, args)
	if err != nil {
		return nil, nil, nil, err
	}
	if len(s.ACLs)+len(second.ACLs) == 0 {
		return nil, nil, nil, &cli.ExitError{Code: 2, Err: errNothingCompared}
	}
	return s, s.Policy(), second.Policy(), nil
}

func before44(p *audit.Policy) *audit.Policy {
	return &audit.Policy{Rules: acl.WithoutCIDRMatching(p.Rules), SuperUsers: p.SuperUsers, AllowEveryone: p.AllowEveryone}
}

func checkImpact(ctx context.Context, env cli.Env, before, after *audit.Policy, s *snapshot.Snapshot) (*aclimpact.Result, error) {
	var result *aclimpact.Result
	err := withProgress(ctx, env, "resources compared", func(tell func(done, of int)) (err error) {
		result, err = aclimpact.Check(before, after, s, tell)
		return err
	})
	if err != nil {
		return nil, err
	}
	return result, nil
}

// noteVersion names the Kafka version if CIDR hosts matter. An assumed version proves nothing if clients lose permissions on an
// earlier one.
func (r *impactReport) noteVersion(ctx context.Context, env cli.Env, s *aclsource.Setup, before, after *audit.Policy) error {
	if !slices.ContainsFunc(slices.Concat(before.Rules, after.Rules), func(b acl.Binding) bool { return b.AsStored().HasRange() }) {
		return nil
	}
	r.version, r.notes = new(versionOf(s.Version)), append(r.notes, cidrNote(s.Version))
	if s.Version.Known || r.Losing > 0 {
		return nil
	}
	earlier, err := checkImpact(ctx, env, before44(before), before44(after), r.snapshot)
	switch {
	case err != nil:
		return err
	case earlier.Losing > 0:
		r.Unproven = append(r.Unproven, fmt.Sprintf("before Kafka 4.4, %s would lose a permission: give the cluster's version with --kafka-version",
			cli.Plural(earlier.Losing, "connection")))
	case len(earlier.AtRisk) > 0 && len(r.AtRisk) == 0:
		r.Unproven = append(r.Unproven, "before Kafka 4.4, connections without a known principal may lose a permission: "+
			"give the cluster's version with --kafka-version")
	}
	return nil
}
