//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

type labLinkOptions struct {
	link   topology.FileLink
	seed   int64
	reseed bool
	format cli.Format
}

func newLabLink(env cli.Env) *cobra.Command {
	var o labLinkOptions
	c := &cobra.Command{
		Use:   "link [FILE|NAME] [SUBNET]",
		Short: "Show or change the delay and loss of subnets",
		Long: `Show the links of a running lab, or change the link of one subnet. A change applies at once, also to open connections;
settings that are not given stay as they are. Only a subnet with a link key in the lab file has a link (link: {} is enough).
The lab can be omitted if only one is up.

Packets are counted since the lab came up, out from the subnet and in to it. LOST and IDLE were dropped by the configured loss and
idle timeout. NO CPU and QUEUE FULL were dropped because this machine could not keep up, and LATE were delivered more than 10 ms
late: if those grow, the link is worse than its settings.

Exit status: 0 on success, 1 if the lab has no such link or refuses the change, 2 if a value is invalid.`,
		Example: `  brokerlab lab init --example wan
  sudo brokerlab lab up wan.yaml
  sudo brokerlab lab link wan branch --rtt 200ms --loss 1%
  sudo brokerlab lab link wan --format json
  sudo brokerlab lab down wan`,
		Args: cobra.MaximumNArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			o.reseed = c.Flags().Changed("seed")
			return o.run(c.Context(), env, args)
		},
	}
	f := c.Flags()
	f.StringVar((*string)(&o.link.RTT), "rtt", "", "the round-trip time to add, a `DURATION` such as 80ms")
	f.StringVar((*string)(&o.link.Jitter), "jitter", "", "the `DURATION` by which the round-trip time varies up or down; at most the rtt")
	f.StringVar((*string)(&o.link.Loss), "loss", "", "the `PERCENTAGE` of packets to lose in each direction, such as 0.5%")
	f.StringVar((*string)(&o.link.IdleTimeout), "idle-timeout", "", "forget TCP connections that are idle for this `DURATION`; 0 turns it off")
	f.StringVar(&o.link.OnIdle, "on-idle", "", "the `ACTION` on packets of a forgotten connection: drop, or reset to answer with RST")
	f.Int64Var(&o.seed, "seed", 0, "restart loss and jitter on all links of the lab from this `NUMBER`; a lab starts with 1")
	cli.AddFormat(c, &o.format)
	return c
}

func (o *labLinkOptions) run(ctx context.Context, env cli.Env, args []string) error {
	change, err := o.link.Change()
	if err != nil {
		return cli.NotRun(err)
	}
	lab, subnet, err := openLinks(args)
	if err != nil {
		return err
	}
	if subnet == nil && change != (topology.LinkChange{}) {
		return cli.Usage("name the subnet whose link to change: brokerlab lab link " + lab.Name() + " SUBNET …")
	}
	ctx, cancel := context.WithTimeoutCause(ctx, time.Minute, fmt.Errorf("the owner process of lab %s does not respond", lab.Name()))
	defer cancel()
	links, err := o.apply(ctx, lab, subnet, change)
	switch {
	case err != nil:
		return err
	case o.format == cli.FormatJSON:
		return cli.PrintJSON(env.Stdout, append([]netlab.LinkStatus{}, links...))
	case len(links) == 0:
		_, err = fmt.Fprintf(env.Stdout, "No subnet of lab %s has a link. Add link: {} to a subnet in the lab file.\n", lab.Name())
		return err
	}
	return printLinks(env.Stdout, links)
}

// apply makes the changes and returns the link of the subnet, or all links if that is nil.
func (o *labLinkOptions) apply(ctx context.Context, lab *netlab.Lab, subnet *netlab.Subnet, change topology.LinkChange) ([]netlab.LinkStatus, error) {
	if subnet != nil {
		if _, err := subnet.SetLink(ctx, change); err != nil {
			return nil, err
		}
	}
	if o.reseed {
		if err := lab.SeedLinks(ctx, o.seed); err != nil {
			return nil, err
		}
	}
	links, err := lab.Links(ctx)
	return slices.DeleteFunc(links, func(l netlab.LinkStatus) bool { return subnet != nil && l.Subnet != subnet.Name }), err
}

// openLinks finds what [FILE|NAME] [SUBNET] means. A single argument is a subnet only if it is no lab and exactly one lab is up.
func openLinks(args []string) (*netlab.Lab, *netlab.Subnet, error) {
	if err := netlab.Privileges(); err != nil {
		return nil, nil, err
	}
	name, err := selectLab(args)
	if err != nil {
		return nil, nil, err
	}
	lab, err := target.OpenLab(name)
	if errors.Is(err, netlab.ErrNoLab) && len(args) == 1 && !target.IsFile(name) {
		if only, several := selectLab(nil); several == nil {
			return openLinks([]string{only, name})
		}
	}
	if err != nil || len(args) < 2 {
		return lab, nil, err
	}
	subnet, err := lab.Subnet(args[1])
	return lab, subnet, err
}

func printLinks(w io.Writer, links []netlab.LinkStatus) error {
	settings := [][]string{{"SUBNET", "RTT", "JITTER", "LOSS", "IDLE TIMEOUT", "SEED"}}
	packets := [][]string{{"SUBNET", "PACKETS", "DELIVERED", "LOST", "IDLE", "NO CPU", "QUEUE FULL", "LATE"}}
	var overloaded uint64
	for i := range links {
		l := &links[i]
		idle := "off"
		if l.IdleTimeout > 0 {
			idle = l.IdleTimeout.String()
		}
		if l.IdleReset && l.IdleTimeout > 0 {
			idle += " (reset)"
		}
		loss := strconv.FormatFloat(l.LossPercent, 'f', -1, 64) + "%"
		settings = append(settings, []string{l.Subnet, l.RTT.String(), l.Jitter.String(), loss, idle, strconv.FormatInt(l.Seed, 10)})
		packets = append(packets, counterRow(l.Subnet, "out", l.Out), counterRow(l.Subnet, "in", l.In))
		overloaded += l.Overloaded()
	}
	var b strings.Builder
	textfmt.Columns(&b, settings, 0)
	writeSection(&b, packets)
	if overloaded > 0 {
		fmt.Fprintf(&b, "\nPackets dropped for lack of CPU time or queue space, in addition to the configured loss: %d\n", overloaded)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func counterRow(subnet, direction string, c netlab.LinkCounters) []string {
	row := []string{subnet, direction}
	for _, n := range []uint64{c.Delivered, c.Lost, c.Idle, c.NoCPU, c.QueueFull, c.Late} {
		row = append(row, strconv.FormatUint(n, 10))
	}
	return row
}
