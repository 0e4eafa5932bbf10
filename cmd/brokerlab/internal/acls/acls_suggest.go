package acls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/aclfile"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/acltools/aclimpact"
	"github.com/brokerlab/brokerlab/internal/acltools/aclsource"
	"github.com/brokerlab/brokerlab/internal/acltools/acltraffic"
	"github.com/brokerlab/brokerlab/internal/snapshot/kafkalog"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// suggestOptions are the flags of brokerlab acls suggest.
type suggestOptions struct {
	exportOptions
	acltraffic.Options

	logs     cli.Logs
	hosts    string
	prefixes []string
}

func newACLsSuggest(env cli.Env) *cobra.Command {
	var o suggestOptions
	c := &cobra.Command{
		Use:   "suggest [FILE …] --log FILE",
		Short: "Derive the least ACLs for the requests in an authorizer log",
		Long: `Print the least ACLs under which the requests in an authorizer log succeed. The log must be at DEBUG, from all brokers and
controllers. With ACL files or a cluster, print only the missing ones. Nothing is applied: review the result, as clients choose its names.

A denied request of a client that did not authenticate (User:ANONYMOUS) gets no ACL. A warning names each ACL that applies to such
clients, or that lets a principal change ACLs or act as a broker. Where the existing ACLs restrict hosts, the client's address replaces *.

` + kafkalog.EnableHint(kafkalog.AuthorizerLogger) + `

Exit status: 0 written, 1 a request cannot be granted or the format cannot express an ACL, 2 the input is unreadable or shows nothing.`,
		Example: withExampleFiles("  brokerlab acls suggest --log kafka-authorizer.log\n  brokerlab acls suggest acls.txt --log kafka-authorizer.log --include-denied --to ksm-csv"),
		RunE:    func(c *cobra.Command, _ []string) error { return o.run(c.Context(), env) },
	}
	cli.AddLogs(c, &o.logs, "authorizer")
	c.MarkFlagsOneRequired("log")
	c.Flags().StringArrayVar(&o.Principals, "principal", nil, "only the ACLs of this `Type:name`; may be repeated")
	c.Flags().BoolVar(&o.IncludeDenied, "include-denied", false, "also grant denied requests, which may be those of intruders")
	c.Flags().StringVar(&o.hosts, "hosts", "*", "the `hosts` of the ACLs: *, exact, or the lengths of IPv4 and IPv6 ranges such as /24,/64 (Kafka 4.4)")
	c.Flags().StringArrayVar(&o.prefixes, "prefix", nil, "use a prefixed ACL for the names with this `TYPE:PREFIX`, such as group:app-; may be repeated")
	return o.addFlags(c)
}

func (o *suggestOptions) parse(setup *aclsource.Setup) error {
	for _, text := range o.prefixes {
		kind, name, _ := strings.Cut(text, ":")
		t, _ := acl.ParseResourceType(kind)
		if name == "" || t != acl.Topic && t != acl.Group && t != acl.TransactionalID {
			return fmt.Errorf("invalid --prefix %q: give topic:PREFIX, group:PREFIX or transactional-id:PREFIX", text)
		}
		o.Prefixes = append(o.Prefixes, acl.Pattern{Type: t, Name: name, Kind: acl.Prefixed})
	}
	v4, v6 := 32, 128
	_, _ = fmt.Sscanf(o.hosts, "/%d,/%d", &v4, &v6) // the text is compared below
	switch {
	case o.hosts == "*":
		return nil
	case o.hosts != "exact" && o.hosts != fmt.Sprintf("/%d,/%d", v4, v6), min(v4, v6) < 1, v4 > 32, v6 > 128:
		return fmt.Errorf("invalid --hosts %q: give *, exact, or lengths for IPv4 (1 to 32) and IPv6 (1 to 128) such as /24,/64", o.hosts)
	case o.hosts != "exact" && (!setup.Version.CIDR || setup.Version.RefusesCIDR()):
		return fmt.Errorf("CIDR hosts need Kafka 4.4 with its metadata.version, but this is %s: give --hosts exact", setup.Version)
	}
	o.Bits = map[int]int{32: v4, 128: v6}
	return nil
}

func (o *suggestOptions) run(ctx context.Context, env cli.Env) error {
	o.to, o.optional = cmp.Or(o.to, "kafka-acls"), true
	setup, err := o.load(ctx, env)
	if err != nil {
		return err
	}
	to, err := o.format()
	if err = cmp.Or(err, o.parse(setup)); err != nil {
		return cli.Usage(err.Error())
	}
	log, gaps, err := o.readLog(ctx, env, o.logs)
	if err != nil {
		return err
	}
	needs := acltraffic.Needs(log)
	for _, principal := range o.Principals {
		if !slices.ContainsFunc(needs, func(n acltraffic.Need) bool { return n.Principal == principal }) {
			return cli.NotRun(fmt.Errorf("the log has no request of %q: give --principal as it is logged, Type:name", principal))
		}
	}
	o.Keeps = func(b acl.Binding) bool {
		_, refused := aclfile.Export(io.Discard, to, []acl.Binding{b}, o.options)
		return refused == nil
	}
	s := acltraffic.Suggest(needs, setup, o.Options)
	cli.Noting(env.Stderr)(textfmt.Plural(len(s.ACLs), "ACL") + " to add, from " + log.Summary())
	printRemarks(env.Stderr, "note: ", s.Notes)
	printRemarks(env.Stderr, "warning: ", s.Warnings)
	if why := strings.Join(gaps, "\n"); why != "" && s.ACLs == nil {
		return cli.NotRun(errors.New(why))
	} else if why != "" {
		cli.Noting(env.Stderr)("warning: ACLs may be missing: " + why)
	}
	if err = o.write(env, to, &aclsource.Setup{ACLs: s.ACLs}); err == nil && s.Fails {
		return cli.Failed(errors.New("some requests get no ACL: see the notes"))
	}
	return err
}

// printRemarks prints each heading after a label, and below it its distinct items.
func printRemarks(out io.Writer, label string, remarks acltraffic.Remarks) {
	for _, heading := range slices.Sorted(maps.Keys(remarks)) {
		items := slices.Compact(slices.Sorted(slices.Values(remarks[heading])))
		fmt.Fprintf(out, "%s  %s\n", textfmt.Hanging(label, heading+":"), strings.Join(items, "\n  "))
	}
}

// readLog reads authorizer logs. gaps says why they may lack requests, such as those to a node of the cluster at --bootstrap-server.
func (s *aclSource) readLog(ctx context.Context, env cli.Env, logs cli.Logs) (log *kafkalog.Log, gaps []string, err error) {
	if log, err = logs.Read(ctx, env); err != nil {
		return nil, nil, err
	}
	if s.Servers == "" {
		return log, acltraffic.Gaps(log), nil
	}
	cl, err := s.Open(env)
	if err != nil {
		return nil, nil, cli.NotRun(err)
	}
	defer cl.Kgo.Close()
	err = cl.Call(ctx, func(ctx context.Context) error {
		gaps, err = aclimpact.Uncovered(ctx, cl.Kgo, log.Coverage)
		return err
	})
	return log, append(acltraffic.Gaps(log), gaps...), cli.DefaultStatus(cli.StatusNotRun, err)
}
