package acls

import (
	"context"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/acl/audit"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/acltools/aclimpact"
	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/internal/snapshot"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// impactReport is the result of acls diff --connections.
type impactReport struct {
	*aclimpact.Result

	snapshot *snapshot.Snapshot
	all      bool         // list every client and loss
	version  *JSONVersion // the Kafka version, if CIDR hosts matter
	notes    []string     // what the result assumes
}

// outcome returns the result as a word.
func (r *impactReport) outcome() condition.Outcome {
	switch {
	case r.Losing > 0:
		return condition.Failed
	case len(r.Unproven) > 0:
		return "inconclusive"
	}
	return condition.Passed
}

// runImpact is --connections.
func (o *aclsDiffOptions) runImpact(ctx context.Context, env cli.Env, args []string) error {
	if len(args) > 2 || len(args) > 1 && (o.upgrade || o.Servers != "") {
		return cli.Usage("too many files: --connections takes one snapshot, so repeat it for each, as in --connections a.json --connections b.json")
	}
	if slices.Contains(o.connections, "-") && slices.Contains(slices.Concat(args, o.files), "-") {
		return cli.Usage("only one of the ACL files and the snapshot can be standard input")
	}
	p := cli.NewProgress(env.Stderr)
	p.Set("reading the snapshot")
	s, err := snapshot.Read(o.connections, env.Stdin)
	p.Stop()
	if err != nil {
		return err
	}
	r, check := &impactReport{snapshot: s, all: o.all}, o.checkSets
	if o.upgrade {
		check = o.checkUpgrade
	}
	if failed := check(ctx, env, args, r); failed != nil {
		return failed
	}
	if s.Queued > 0 {
		r.notes = append(r.notes, "Not in the snapshot: "+textfmt.Plural(s.Queued, "connection")+" that waited in an accept queue.")
	}
	if o.format == cli.FormatJSON {
		err = r.printJSON(env.Stdout)
	} else {
		err = r.print(env.Stdout)
	}
	return cli.Verdict(r.outcome(), err)
}

// checkUpgrade evaluates one set of ACLs before Kafka 4.4 and on 4.4.
func (o *aclsDiffOptions) checkUpgrade(ctx context.Context, env cli.Env, args []string, r *impactReport) error {
	s, err := o.loadOne(ctx, env, args)
	if err != nil {
		return err
	}
	stored := &audit.Policy{Rules: s.ACLs, SuperUsers: s.SuperUsers, AllowEveryone: s.AllowEveryone}
	r.notes = append(r.notes, "Compared Kafka before 4.4, where CIDR hosts match nobody, with 4.4.")
	if r.Result, err = checkImpact(ctx, env, before44(stored), stored, r.snapshot); err != nil {
		return err
	}
	r.noteInvalidCIDR(s.Entries)
	return r.checkAssumptions(ctx, env, before44(stored), stored, o.assumedSettings(s, r))
}

// checkSets evaluates two sets of ACLs.
func (o *aclsDiffOptions) checkSets(ctx context.Context, env cli.Env, args []string, r *impactReport) error {
	before, after, err := o.loadBoth(ctx, env, args)
	if err != nil {
		return err
	}
	if len(before.ACLs)+len(after.ACLs) == 0 {
		return errNothingCompared
	}
	version, warning := r.snapshot.Version(before.Version)
	before.Version, after.Version = version, version
	r.Result, err = checkImpact(ctx, env, before.Policy(), after.Policy(), r.snapshot)
	if err != nil {
		return err
	}
	hasCIDR := acl.CountCIDR(before.ACLs)+acl.CountCIDR(after.ACLs) > 0
	if hasCIDR {
		r.version, r.notes = new(versionOf(version)), append(r.notes, cidrNote(version))
		if warning != "" {
			r.Unproven = append(r.Unproven, warning)
		}
		r.checkCreation(before, after)
	}
	r.noteInvalidCIDR(after.Entries)
	others := o.assumedSettings(before, r)
	if hasCIDR && !version.Known {
		others = withEarlierKafka(others)
	}
	return r.checkAssumptions(ctx, env, before.Policy(), after.Policy(), others)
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
