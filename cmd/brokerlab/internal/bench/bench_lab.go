//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/benchlab"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/connbench"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// openLab opens the lab of --lab, and adds the brokers that --node and --listener select to t. It also makes the
// clients connect from the lab's subnets.
func (o *benchTarget) openLab(ctx context.Context, env cli.Env, t *loadTarget) error {
	if len(o.pids) > 0 || o.Config != "" {
		return cli.Usage("--pid and --command-config need --bootstrap-server: with --lab or --target they come from the lab")
	}
	if err := netlab.Privileges(); err != nil {
		return err
	}
	lab, err := target.OpenLab(o.lab)
	if err != nil {
		return err
	}
	t.lab = lab
	status, routes, err := o.findRoutes(ctx, lab)
	if err != nil {
		return err
	}
	propertiesFile := lab.Properties(routes[0].Listener, o.labUser(lab))
	_, config, err := target.LoadClient(env.Stderr, routes[0].Name, propertiesFile)
	if err != nil {
		return err
	}
	t.options.Resolve = t.namespaces.resolve
	err = o.useLabSubnets(t, lab, status, routes[0].Addr.Addr().Is6())
	if err != nil {
		return err
	}
	p := cli.NewProgress(env.Stderr)
	err = benchlab.DropKafkaCache(ctx, lab, status, routes, p.Set)
	p.Stop()
	if err != nil {
		return choiceAsUsage(err)
	}
	if _, routes, err = o.findRoutes(ctx, lab); err != nil {
		return err
	}
	for i := range routes {
		if err := t.addServer(ctx, config, routes[i].Target, routes[i].Advertised); err != nil {
			return err
		}
	}
	return nil
}

// findRoutes returns the lab's status, and the routes that --node and --listener select.
func (o *benchTarget) findRoutes(ctx context.Context, lab *netlab.Lab) (*netlab.Status, []benchlab.Route, error) {
	status, err := target.Inspect(ctx, lab)
	if err != nil {
		return nil, nil, err
	}
	routes, err := benchlab.Choice{Node: o.node, Listener: o.listener, PreferTLS: o.preferTLS}.Routes(status)
	return status, routes, choiceAsUsage(err)
}

// choiceAsUsage makes a usage error of a [benchlab.ChoiceError].
func choiceAsUsage(err error) error {
	if _, isChoice := errors.AsType[benchlab.ChoiceError](err); isChoice {
		return cli.NotRun(err)
	}
	return err
}

// labUser returns the user to connect as: the value of --user, or else the lab's first user, or "" if it has none.
func (o *benchTarget) labUser(lab *netlab.Lab) string {
	users := lab.Topology().Users
	if o.user == "" && len(users) > 0 {
		return users[0].Name
	}
	return o.user
}

// useLabSubnets makes the clients connect from all of the lab's subnets, or only from the subnets of --subnet. It uses
// the IPv6 prefixes if v6 is set, and the IPv4 prefixes otherwise. If t has no dialer yet, t gets a dialer in the first
// subnet that has such a prefix.
func (o *benchTarget) useLabSubnets(t *loadTarget, lab *netlab.Lab, status *netlab.Status, v6 bool) error {
	var subnetNames []string
	for i := range status.Subnets {
		s := &status.Subnets[i]
		subnetNames = append(subnetNames, s.Name)
		if len(o.subnets) > 0 && !slices.Contains(o.subnets, s.Name) {
			continue
		}
		for _, prefix := range s.Prefixes {
			if prefix.Addr().Is6() != v6 {
				continue
			}
			t.options.Sources = append(t.options.Sources, fleet.SourceSpec{Namespace: s.Netns, Prefix: prefix})
			if t.dial != nil {
				continue
			}
			subnet, err := lab.Subnet(s.Name)
			if err != nil {
				return err
			}
			sourceAddr := subnet.In(v6).Addr(1) // a client address of the chosen family
			t.dial = connbench.Dial(subnet.Dialer(sourceAddr))
		}
	}
	if len(subnetNames) == 0 {
		return cli.Usage(fmt.Sprintf("lab %s has no subnet to connect from: add one to its file", status.Name))
	}
	if t.dial == nil {
		return cli.Usage(fmt.Sprintf("--subnet: choose a subnet of lab %s (%s) with the node's address family", status.Name, strings.Join(subnetNames, ", ")))
	}
	return o.narrowSources(t)
}

// narrowSources replaces the lab's subnets in t by those parts of them that --source names, if it is given.
func (o *benchTarget) narrowSources(t *loadTarget) error {
	wanted, err := parseSources(o.sources)
	if len(wanted) == 0 {
		return err
	}
	subnets := t.options.Sources
	var ranges []netip.Prefix
	for _, subnet := range subnets {
		ranges = append(ranges, subnet.Prefix)
	}
	for i, source := range wanted {
		k := slices.IndexFunc(ranges, func(p netip.Prefix) bool { return p.Overlaps(source.Prefix) && p.Bits() <= source.Prefix.Bits() })
		if k < 0 {
			return cli.Usage(fmt.Sprintf("invalid --source %q: the lab's clients have the addresses %s", o.sources[i], textfmt.Join(ranges)))
		}
		wanted[i].Namespace = subnets[k].Namespace
	}
	t.options.Sources = wanted
	return nil
}
