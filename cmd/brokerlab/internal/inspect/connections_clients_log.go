package inspect

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/applications"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalog"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
)

// applicationReport is the document of connections clients --log.
type applicationReport struct {
	Log          *kafkalog.Log               `json:"log"`
	Applications []*applications.Application `json:"applications"`
	FailedLogins []kafkalog.FailedLogin      `json:"failedLogins"`
	Hidden       int                         `json:"hiddenNodeClients"` // the clients within brokers and controllers
	UpgradeTo    string                      `json:"upgradeTo,omitempty"`
	Outcome      outcome.Outcome             `json:"outcome,omitempty"`
	Doubts       []string                    `json:"doubts,omitempty"` // each prevents a pass
}

// addClientLogs gives connections clients the alternative --log, with --upgrade-to.
func (o *connectionsOptions) addClientLogs(c *cobra.Command, env cli.Env) {
	var logs cli.Logs
	var target kafkaversion.Release
	cli.AddLogs(c, &logs, "request, authorizer or server")
	release := c.Flags().String("upgrade-to", "", "with --log, name the applications whose requests this Kafka 4 `release` would refuse")
	refuseLogs := func(_ *cobra.Command, args []string) error { return logs.RefuseAmong(args) }
	c.Args = cobra.MatchAll(refuseLogs, c.Args, func(c *cobra.Command, _ []string) (err error) {
		c.Flags().Visit(func(f *pflag.Flag) {
			switch {
			case err != nil:
			case f.Name == "upgrade-to" && len(logs) == 0:
				err = errors.New("--upgrade-to needs --log")
			case f.Name == "upgrade-to":
				target, err = kafkaversion.ParseRelease(*release)
			case len(logs) > 0 && !slices.Contains([]string{"log", "format", "principal", "client-address", "listener", "software"}, f.Name):
				err = fmt.Errorf("--log and --%s cannot be used together", f.Name)
			}
		})
		return err
	})
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if len(logs) == 0 {
			return run(c, args)
		}
		if err := o.query.Validate(); err != nil {
			return cli.NotRun(err)
		}
		log, err := logs.Read(c.Context(), env)
		if err != nil {
			return err
		}
		return o.printApplications(env, log, target)
	}
}

func (o *connectionsOptions) printApplications(env cli.Env, log *kafkalog.Log, target kafkaversion.Release) (err error) {
	needsRequests := target.Name != "" || o.query.Listener != nil || o.query.Software != nil
	switch total := log.Total(); {
	case total.Entries() == 0 && !needsRequests:
		cli.Noting(env.Stderr)("the logs have only failed connections: applications need the authorizer or the request log")
	case total.Requests == 0 && needsRequests:
		return cli.NotRun(fmt.Errorf("the logs have no entry of %s (%s)\n%s", kafkalog.RequestLogger, log.Summary(), kafkalog.EnableHint(kafkalog.RequestLogger)))
	case total.Allowed == 0 && total.Requests == total.Deprecated:
		logger := kafkalog.AuthorizerLogger
		if total.Requests > 0 {
			logger = kafkalog.RequestLogger
		}
		cli.Noting(env.Stderr)("the logs have only denied or deprecated requests: Kafka logs the others at DEBUG\n" + kafkalog.EnableHint(logger))
	case total.Requests == 0:
		cli.Noting(env.Stderr)("client IDs, software and request versions need " + kafkalog.RequestLogger + " at DEBUG\n" + kafkalog.EnableHint(kafkalog.RequestLogger))
	}
	r := applicationReport{Log: log, UpgradeTo: target.Name, Applications: slices.DeleteFunc(applications.Of(log, target), o.excludes)}
	r.FailedLogins = slices.DeleteFunc(log.FailedLogins, func(f kafkalog.FailedLogin) bool { return !o.selectsAddress(f.Address) })
	selected := len(r.Applications)
	r.Applications = slices.DeleteFunc(r.Applications, func(a *applications.Application) bool { return a.IsNode })
	if r.Hidden = selected - len(r.Applications); r.Hidden > 0 {
		cli.Noting(env.Stderr)("not listed: " + textfmt.Plural(r.Hidden, "client") + " with requests that only brokers and controllers send")
	}
	shown, result := r.Applications, textfmt.Plural(len(r.Applications), "application")+"."
	if target.Name != "" {
		shown, result = r.checkUpgrade()
	}
	if o.format == cli.FormatJSON {
		err = cli.PrintJSON(env.Stdout, r)
	} else {
		cli.PrintFailedLogins(env.Stdout, r.FailedLogins)
		doubts := mapSlice(r.Doubts, func(doubt string) string { return textfmt.Hanging("Not checked: ", doubt+".") })
		_, err = fmt.Fprint(env.Stdout, strings.Join(mapSlice(shown, applicationText), ""), result, "\n", strings.Join(doubts, ""), textfmt.Hanging("Logs: ", log.Summary()+"."))
	}
	return cli.Verdict(cmp.Or(r.Outcome, outcome.Passed), err)
}

// selectsAddress reports whether --client-address, which is valid, is absent or has an address.
func (o *connectionsOptions) selectsAddress(address netip.Addr) bool {
	within, _ := kafkalist.Matcher(admin.DescribeFilter{Address: o.query.Address})
	return within(&kafkalist.Row{Remote: netip.AddrPortFrom(address, 0)})
}

// excludes reports whether the filters, which are valid, leave an application out.
func (o *connectionsOptions) excludes(a *applications.Application) bool {
	return o.query.Principal != nil && *o.query.Principal != a.Principal || !kafkalist.IsSoftware(o.query.Software, a.Software, a.SoftwareVersion) ||
		o.query.Address != nil && !slices.ContainsFunc(a.Addresses, o.selectsAddress) ||
		o.query.Listener != nil && !slices.ContainsFunc(a.Listeners, func(name string) bool { return strings.EqualFold(name, *o.query.Listener) })
}

// checkUpgrade sets the outcome and the doubts, and returns what is printed of them.
func (r *applicationReport) checkUpgrade() (refused []*applications.Application, result string) {
	refused, r.Doubts = applications.CheckUpgrade(r.Log, r.Applications)
	r.Outcome = outcome.OfReview(len(refused), r.Doubts)
	all := textfmt.Plural(len(r.Applications), "application")
	switch r.Outcome {
	case outcome.Passed:
		return nil, fmt.Sprintf("Kafka %s accepts the request versions of %s. This holds for these logs only.", r.UpgradeTo, all)
	case outcome.Failed:
		return refused, fmt.Sprintf("Kafka %s would refuse %d of %s.", r.UpgradeTo, len(refused), all)
	default:
		return nil, "Inconclusive: the logs do not show whether Kafka " + r.UpgradeTo + " would refuse an application."
	}
}

// applicationText is a block of labelled lines, without those that would be empty.
func applicationText(a *applications.Application) string {
	line := func(label string, values ...string) string {
		const most = 100
		list := strings.Join(mapSlice(values[:min(len(values), most)], textfmt.ShownName), ", ")
		if len(values) > most {
			list += fmt.Sprintf(" and %d more (--format json has all)", len(values)-most)
		}
		return textfmt.Hanging(textfmt.Pad(label, 16), list)
	}
	text := line("principal", a.Principal)
	if len(a.Requests) > 0 {
		text += line("  client ID", a.ClientID) + line("  software", strings.TrimSpace(a.Software+" "+a.SoftwareVersion))
	}
	text += line("  addresses", mapSlice(a.Addresses, netip.Addr.String)...) + line("  listeners", a.Listeners...)
	topics := mapSlice([]string{"produces", "consumes", "manages", "describes"}, func(use string) string { return line("  "+use, a.Topics[use]...) })
	return text + strings.Join(topics, "") + line("  groups", a.Groups...) + line("  transactions", a.TransactionalIDs...) +
		line("  requests", mapSlice(a.Requests, requestText)...) + line("  refused", mapSlice(a.Refused, requestText)...) + "\n"
}

func requestText(r applications.Request) string {
	text := r.Name + " " + strings.Join(mapSlice(r.Versions, func(v int16) string { return fmt.Sprintf("v%d", v) }), "/")
	if r.Oldest > 0 {
		text += fmt.Sprintf(" (needs v%d)", r.Oldest)
	}
	return text
}
