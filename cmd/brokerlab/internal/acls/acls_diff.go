package acls

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/acl/audit"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/acltools/aclsource"
)

type aclsDiffOptions struct {
	aclSource

	upgrade     bool
	connections []string
	all         bool
	format      cli.Format
}

func newACLsDiff(env cli.Env) *cobra.Command {
	var o aclsDiffOptions
	c := &cobra.Command{
		Use:   "diff BEFORE AFTER",
		Short: "Show which decisions change between two sets of ACLs, or with an upgrade to Kafka 4.4",
		Long: `Show which decisions change from one set of ACLs to another: who is now allowed or denied what, and from where, with
one example address (the witness). ACLs that are written differently but decide the same, such as folded ones, are not a change. The
result holds for every address, name and principal. "TOPIC (at least one)" is WRITE on any topic, which an idempotent producer
needs unless it has IDEMPOTENT_WRITE on the cluster.

BEFORE and AFTER are files in any format that acls export reads. With --bootstrap-server the cluster's ACLs are BEFORE, and
only AFTER is given. Super users, allow.everyone.if.no.acl.found and the Kafka version are the same for both. If the version is
not known, 4.4 is assumed, and the output also says how the result differs before 4.4.

--upgrade takes one set of ACLs, from files or from a cluster. It shows the decisions that change with an upgrade to Kafka 4.4,
where CIDR hosts begin to match.

A principal's changes with the same operations and addresses are one group. The names under a prefix or * that the same ACLs
decide are counted, not listed. --all and --format json list every change. The limit is 1,000,000 changes.

Exit status: 0 every decision is the same, 1 some differ, 2 the ACLs cannot be read or no file has any.

--connections names the connected clients that would lose a permission, with their principal, address, software and number.
A snapshot is the saved output of brokerlab connections list --format json, made without filters: one file for all brokers, or one
for each. Clients that are not in it are not covered. A connection without a known principal is not checked; its address is listed
if any principal loses a permission from there.

Exit status with --connections: 0 no client loses a permission, 1 some do, 2 that is not proven. It is not proven if the snapshot
is incomplete, if it has no client with a known principal and a permission, if an unchecked connection has a listed address, if an
exact host decides for a link-local client, or if the cluster's metadata.version is too low for the new CIDR ACLs. Nor is it proven
if the result depends on an assumed allow.everyone.if.no.acl.found, or on a Kafka version that is assumed or not the snapshot's.`,
		Example: withExampleFiles(`  brokerlab acls fold acls.txt > folded.txt
  brokerlab acls diff acls.txt folded.txt
  brokerlab acls diff --upgrade acls.txt || true
  brokerlab acls diff --bootstrap-server localhost:9092 acls.txt || true
  brokerlab connections list --bootstrap-server localhost:9092 --format json > clients.json
  brokerlab acls diff acls.txt folded.txt --connections clients.json || true`),
		RunE: func(c *cobra.Command, args []string) error {
			return cli.DefaultStatus(cli.StatusNotRun, o.run(c.Context(), env, args))
		},
	}
	addACLSource(c, &o.aclSource)
	f := c.Flags()
	c.PreRun = nil // the arguments are two sets of ACLs
	f.Lookup("acls").Usage, f.Lookup("acls").Hidden = "with --upgrade: a further `file` of the same set of ACLs; may be repeated", false
	f.BoolVar(&o.upgrade, "upgrade", false, "compare one set of ACLs on Kafka before 4.4 and on 4.4")
	f.StringArrayVar(&o.connections, "connections", nil, "name the clients of this `snapshot` that would lose a permission, - is standard input; may be repeated")
	f.BoolVar(&o.all, "all", false, "list each change instead of groups; with --connections, every client and loss")
	cli.AddFormat(c, &o.format)
	return c
}

func (o *aclsDiffOptions) run(ctx context.Context, env cli.Env, args []string) error {
	if len(o.connections) > 0 {
		return o.runImpact(ctx, env, args)
	}
	compare := o.compareSets
	if o.upgrade {
		compare = o.compareVersions
	}
	report, err := compare(ctx, env, args)
	if errors.Is(err, audit.ErrTooMany) {
		return fmt.Errorf("%w: compare a part of the ACLs at a time", err)
	}
	if err != nil {
		return err
	}
	report.all = o.all
	if o.format == cli.FormatJSON {
		err = report.printJSON(env)
	} else {
		err = report.print(env.Stdout)
	}
	if err == nil && len(report.changes) > 0 {
		return cli.Failed(nil)
	}
	return err
}

// errNothingCompared keeps empty files, such as a failed kafka-acls.sh --list leaves, from passing as equal.
var errNothingCompared = errors.New("no file has any ACLs, so nothing was compared: check the command that wrote them")

// evaluate runs one comparison, with progress on standard error.
func evaluate(ctx context.Context, env cli.Env, what string, diff func(tell func(done, of int)) ([]audit.Change, error)) ([]audit.Change, error) {
	var changes []audit.Change
	err := withProgress(ctx, env, what, func(tell func(done, of int)) (err error) {
		changes, err = diff(tell)
		return err
	})
	if err != nil {
		return nil, err
	}
	return changes, nil
}

// loadOne returns the setup of --upgrade.
func (o *aclsDiffOptions) loadOne(ctx context.Context, env cli.Env, args []string) (*aclsource.Setup, error) {
	if len(args) > 1 || (o.Servers == "") == (len(args)+len(o.files) == 0) {
		return nil, cli.Usage("--upgrade takes one set of ACLs: one file, --acls for each of several files, or --bootstrap-server host:port")
	}
	o.files, o.copyOnly = append(o.files, args...), true // both versions are evaluated, whichever the cluster runs
	s, err := o.load(ctx, env)
	if err != nil {
		return nil, err
	}
	if len(s.ACLs) == 0 && o.Servers == "" {
		return nil, errNothingCompared
	}
	return s, nil
}

// compareVersions is --upgrade.
func (o *aclsDiffOptions) compareVersions(ctx context.Context, env cli.Env, args []string) (*diffReport, error) {
	s, err := o.loadOne(ctx, env, args)
	if err != nil {
		return nil, err
	}
	r := &diffReport{
		same: "The upgrade changes no decision.",
		note: fmt.Sprintf("Compared Kafka before 4.4, where CIDR hosts match nobody, with 4.4. ACLs with a CIDR host: %d of %d.", acl.CountCIDR(s.ACLs), len(s.ACLs)),
	}
	stored := &audit.Policy{Rules: s.ACLs, SuperUsers: s.SuperUsers, AllowEveryone: s.AllowEveryone}
	r.changes, err = evaluate(ctx, env, "resources compared", func(tell func(done, of int)) ([]audit.Change, error) { return audit.Upgrade(stored, tell) })
	return r, err
}

func (o *aclsDiffOptions) compareSets(ctx context.Context, env cli.Env, args []string) (*diffReport, error) {
	before, after, err := o.loadBoth(ctx, env, args)
	if err != nil {
		return nil, err
	}
	r := &diffReport{same: "Every decision is the same."}
	if len(before.ACLs)+len(after.ACLs) == 0 {
		if o.Servers == "" {
			return nil, errNothingCompared
		}
		r.same = "Neither the cluster nor the file has any ACLs."
	}
	a, b := before.Policy(), after.Policy()
	r.changes, err = evaluate(ctx, env, "resources compared", func(tell func(done, of int)) ([]audit.Change, error) { return audit.Diff(a, b, tell) })
	if err != nil || acl.CountCIDR(before.ACLs)+acl.CountCIDR(after.ACLs) == 0 {
		return r, err
	}
	if !before.Version.Known {
		earlier, err := evaluate(ctx, env, "resources compared for Kafka before 4.4", func(tell func(done, of int)) ([]audit.Change, error) {
			return audit.DiffBefore44(a, b, tell)
		})
		if err != nil {
			return nil, err
		}
		r.compareWithEarlier(earlier)
		if !r.differs {
			return r, nil
		}
	}
	version := versionOf(before.Version)
	r.version, r.note = &version, cidrNote(before.Version)
	return r, nil
}

// loadBoth returns two setups that differ only in their ACLs.
func (o *aclsDiffOptions) loadBoth(ctx context.Context, env cli.Env, args []string) (before, after *aclsource.Setup, err error) {
	switch live := o.Servers != ""; {
	case len(o.files) > 0, live && len(args) != 1, !live && len(args) != 2:
		return nil, nil, cli.Usage("nothing to compare: give two files, --bootstrap-server host:port and one file, or --upgrade and one set of ACLs")
	case slices.Equal(args, []string{"-", "-"}):
		return nil, nil, cli.Usage("only one of the two files can be standard input")
	}
	o.files = args[:len(args)-1]
	if before, err = o.load(ctx, env); err != nil {
		return nil, nil, err
	}
	entries, warnings, err := aclsource.ReadFiles(args[len(args)-1:], o.from, env.Stdin)
	if err != nil {
		return nil, nil, err
	}
	second := *before
	second.Entries, second.ACLs = entries, aclsource.Bindings(entries)
	return before, &second, warn(env, warnings...)
}
