package acls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclexplain"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
)

type aclsMatrixOptions struct {
	aclSource

	principal, listener           string
	topic, group, transactionalID string
	cluster                       bool
	report                        string
	format                        cli.Format
}

func newACLsMatrix(env cli.Env) *cobra.Command {
	var o aclsMatrixOptions
	c := &cobra.Command{
		Use:   "matrix [FILE …]",
		Short: "List each principal's permissions by resource and address",
		Long: `Show which operations each principal may perform on which resources, and from which addresses. The ACLs are those of
a cluster or of files (- is standard input). The matrix holds for every client address.

The text lists what is allowed; everything else is denied. Resources with the same permissions share an
entry. A prefix (orders-*) or * is listed once, and a name under it only if its permissions differ. Of a principal's entries,
the most specific one applies.

--report writes one offline page: a grid of resources and networks for each principal, with filters. A cell shows its deciding
ACLs, and the page names the ACLs that decide no cell.

--format json is not grouped. It has a row for each principal, resource and set of allowed operations, also an empty set.
A row with "standsFor" covers the names under that prefix that no ACL names.

CIDR hosts match nobody before Kafka 4.4. If the version is not known, each entry that differs shows the permissions
from 4.4 on and those before.

The limit is 1,000,000 rows, or cells of the page. Beyond it, select a principal or a resource.

Exit status: 0 shown, 2 the ACLs cannot be read or exceed the limit, the version, unread ACLs or another authorizer may change the
matrix, or the page cannot be written.`,
		Example: withExampleFiles(`  brokerlab acls matrix acls.txt --principal User:billing --kafka-version 4.4
  brokerlab acls matrix acls.txt --topic orders --kafka-version 3.9
  brokerlab acls matrix acls.txt --topic orders --kafka-version 4.4 --format json
  brokerlab acls matrix acls.txt --kafka-version 4.4 --report matrix.html`),
		RunE: func(c *cobra.Command, _ []string) error {
			return cli.DefaultStatus(cli.StatusNotRun, o.run(c.Context(), env))
		},
	}
	f := c.Flags()
	f.StringVar(&o.principal, "principal", "", "only this `Type:name`, or the distinguished name of a certificate")
	f.StringVar(&o.listener, "listener", "", "with --principal: the `name` of the listener in --properties that the client connects to")
	f.StringVar(&o.topic, "topic", "", "only the topic of this `name`")
	f.StringVar(&o.group, "group", "", "only the group of this `name`")
	f.StringVar(&o.transactionalID, "transactional-id", "", "only this transactional `id`")
	f.BoolVar(&o.cluster, "cluster", false, "only the cluster")
	f.StringVar(&o.report, "report", "", "write an HTML page with a filterable grid to `FILE`, instead of printing text")
	addACLSource(c, &o.aclSource)
	cli.AddFormat(c, &o.format)
	return c
}

// selection returns the principal and the resource to which the flags restrict the matrix. Any notes about how the
// principal was derived are printed as warnings.
func (o *aclsMatrixOptions) selection(env cli.Env, setup *aclsource.Setup) (audit.Want, error) {
	var selected audit.Want
	resourceFlags := 0
	namesByType := map[acl.ResourceType]string{
		acl.Topic: o.topic, acl.Group: o.group, acl.TransactionalID: o.transactionalID,
	}
	for resourceType, name := range namesByType {
		if name != "" {
			selected.Type, selected.Name = resourceType, name
			resourceFlags++
		}
	}
	if o.cluster {
		selected.Type, selected.Name = acl.Cluster, acl.ClusterName
		resourceFlags++
	}
	switch {
	case resourceFlags > 1:
		return selected, cli.Usage("give at most one of --topic, --group, --transactional-id and --cluster")
	case o.principal == "" && o.listener != "":
		return selected, cli.Usage("--listener needs --principal")
	case o.principal == "":
		return selected, nil
	}
	identity, err := aclexplain.New(setup).Identify(o.principal, o.listener)
	if err != nil {
		return selected, err
	}
	selected.Principal = identity.Principal
	return selected, warn(env, identity.Notes...)
}

func (o *aclsMatrixOptions) run(ctx context.Context, env cli.Env) error {
	if o.report != "" && o.format == cli.FormatJSON {
		return cli.Usage("--report cannot be combined with --format json: run the command once for each")
	}
	err := cmp.Or(cli.CheckNotInput("--report", o.report, []string{o.properties, o.Config}, o.files...), cli.CheckOutputPath("--report", o.report))
	if err != nil {
		return err
	}
	s, err := o.load(ctx, env)
	if err != nil {
		return err
	}
	s, err = aclexplain.Enforced(s)
	if err != nil {
		return err
	}
	want, err := o.selection(env, s)
	if err == nil {
		err = aclexplain.CheckReadFor(s, want.Principal)
	}
	if err != nil {
		return err
	}
	dependsOnVersion, err := o.show(env, s, want)
	if err == nil && dependsOnVersion {
		err = fmt.Errorf("the permissions depend on the Kafka version. %w", aclsource.ErrVersion)
	}
	return err
}

// show prints or writes the matrix. dependsOnVersion reports whether it has other permissions for Kafka before 4.4.
func (o *aclsMatrixOptions) show(env cli.Env, s *aclsource.Setup, want audit.Want) (dependsOnVersion bool, err error) {
	asJSON := o.format == cli.FormatJSON
	var cells []audit.Cell
	var summary *audit.Summary
	var page []byte
	err = withProgress(env, "resources evaluated", func(tell func(done, of int)) (err error) {
		options := audit.MatrixOptions{Want: want, Before44: !s.Version.Known, Progress: tell}
		switch {
		case o.report != "":
			page, dependsOnVersion, err = matrixPage(s, options)
		case asJSON:
			cells, err = audit.MatrixWith(s.Policy(), options)
			dependsOnVersion = slices.ContainsFunc(cells, func(c audit.Cell) bool { return c.Before44 != nil })
		default:
			summary, err = audit.Summarize(s.Policy(), options)
			dependsOnVersion = err == nil && slices.ContainsFunc(summary.Entries, func(e audit.Entry) bool { return e.Differs })
		}
		return err
	})
	if err == nil && o.report != "" {
		err = cli.WriteOutput("--report", o.report, page)
	}
	if errors.Is(err, audit.ErrTooMany) {
		err = fmt.Errorf("%w: select a part with --principal, --topic or --group", err)
	}
	if err != nil {
		return false, err
	}
	if o.report != "" {
		_, err = fmt.Fprintln(env.Stderr, "report:", textfmt.Printable(o.report))
		return dependsOnVersion, err
	}
	exceptions, err := overrideNotes(s, want)
	if err != nil {
		return false, err
	}
	if asJSON {
		return dependsOnVersion, errors.Join(printMatrixJSON(env.Stdout, cells, s), warn(env, exceptions...))
	}
	report := &matrixReport{Summary: summary, Want: want, Exceptions: exceptions, IsOpen: s.IgnoresACLs(), Assumed: s.AllowEveryoneAssumed()}
	if s.Version.Known && acl.CountCIDR(s.ACLs) > 0 {
		report.Version = cidrNote(s.Version)
	}
	return dependsOnVersion, printMatrix(env.Stdout, report)
}
