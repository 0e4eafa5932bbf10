//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/labconfig"
	"github.com/brokerlab/brokerlab/internal/labconfig/templab"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/connbench"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// benchProducts are the flags that bring up what is measured, in a lab of its own.
type benchProducts struct {
	targets []string
	configs []string
}

func (o *benchProducts) flags(c *cobra.Command) {
	f := c.Flags()
	f.StringArrayVar(&o.targets, "target", nil, "start this `PRODUCT` in a temporary lab: brokerlab, kafka or kafka:VERSION; may be repeated")
	f.StringArrayVar(&o.configs, "set", nil, "with --target: set a broker config, as `KEY=VALUE`; may be repeated")
	cli.Alias(c, "set", "config", "")
}

// products reads the flags.
func (o *benchProducts) products() ([]stage.Product, error) {
	var all []stage.Product
	for _, text := range o.targets {
		p, err := stage.ParseTarget(text)
		if err != nil {
			return nil, cli.NotRun(fmt.Errorf("--target: %w", err))
		}
		if slices.Contains(all, p) {
			return nil, cli.Usage(fmt.Sprintf("--target %s is given twice: name each product once", p))
		}
		if err := p.Find(); err != nil {
			return nil, fmt.Errorf("--target %s: %w", text, err)
		}
		all = append(all, p)
	}
	return all, nil
}

// lab is the lab file of a product: one broker with the standard listeners, and a network of clients.
func (o *benchProducts) lab(name string, p stage.Product) (*topology.Lab, error) {
	config := map[string]topology.Text{}
	for _, property := range o.configs {
		key, value, ok := strings.Cut(property, "=")
		if !ok {
			return nil, cli.Usage(fmt.Sprintf("--set %q: want KEY=VALUE", property))
		}
		config[key] = topology.Text(value)
	}
	const node = "broker"
	n := p.Node(config, nil)
	if p.IsKafka() && os.Getenv("KAFKA_HEAP_OPTS") == "" {
		n.Env = map[string]topology.Text{"KAFKA_HEAP_OPTS": "-Xms1G -Xmx1G"} // as kafka-server-start.sh has it
	}
	file := &topology.File{
		Name: name, Nodes: map[string]topology.FileNode{node: n},
		Subnets: map[string]topology.FileSubnet{"clients": {CIDR: topology.Strings{"10.1.0.0/16"}}},
	}
	return file.Resolve("")
}

// checkConfigs prints the warnings about --set, and refuses what a product would refuse, before anything is measured.
func (o *benchProducts) checkConfigs(env cli.Env, products []stage.Product) error {
	for _, p := range products {
		lab, err := o.lab("bench", p)
		if err != nil {
			return err
		}
		if source := lab.Nodes[0].ConfigSource; source != nil {
			for key := range source.Places {
				source.Places[key] = "--set"
			}
		}
		warnings, err := labconfig.Check(lab)
		for _, w := range warnings {
			fmt.Fprintf(env.Stderr, "brokerlab: warning: --target %s: %s\n", p, textfmt.Shown(w))
		}
		if err != nil {
			return cli.NotRun(fmt.Errorf("--target %s cannot start:\n%w", p, err))
		}
	}
	return nil
}

const benchLabs templab.Kind = "bench"

// runProducts measures products one after another and lays them side by side.
func (o *benchOptions) runProducts(ctx context.Context, env cli.Env, others []connbench.Named) error {
	products, err := o.products()
	if err != nil {
		return err
	}
	if o.Servers != "" || o.benchTarget.lab != "" {
		return cli.Usage("--target starts its own lab and cannot be combined with --bootstrap-server or --lab")
	}
	if err := o.checkConfigs(env, products); err != nil {
		return err
	}
	if err := netlab.Privileges(); err != nil {
		return err
	}
	if err := benchLabs.Remove(ctx, templab.Exited); err != nil {
		return err
	}
	var runs []connbench.Named
	for i, p := range products {
		result, err := o.inLab(ctx, env, p, i)
		if result != nil {
			runs = append(runs, connbench.Named{Name: p.String(), Result: result})
		}
		if err != nil {
			return o.finish(env, runs, others, err)
		}
		if result.Verdict.Kind == connbench.EndInterrupted {
			return o.finish(env, runs, others, cli.Failed(nil))
		}
	}
	return o.finish(env, runs, others, nil)
}

// inLab measures one product. Its lab is removed whatever happens.
func (o *benchOptions) inLab(ctx context.Context, env cli.Env, p stage.Product, i int) (result *connbench.Result, err error) {
	const upTime, downTime = 5 * time.Minute, time.Minute
	name := benchLabs.Name(os.Getpid(), int64(i+1))
	topo, err := o.benchProducts.lab(name, p)
	if err != nil {
		return nil, err
	}
	topo.TLS.KeyType = o.tls.keyType
	progress := cli.NewProgress(env.Stderr)
	defer progress.Stop()
	say := func(line string) { progress.Set(p.Title() + ": " + line) }
	up, cancel := context.WithTimeoutCause(ctx, upTime, fmt.Errorf("the lab did not start within %v", upTime))
	defer cancel()
	lab, err := netlab.Up(up, topo, netlab.Options{Progress: say, Temporary: true})
	if err != nil {
		return nil, interrupted(ctx, err)
	}
	defer func() {
		down, cancel := context.WithTimeout(context.WithoutCancel(ctx), downTime)
		defer cancel()
		err = errors.Join(err, lab.Down(down))
	}()
	target := o.benchTarget
	target.lab = name
	options, release, err := target.open(ctx, env, 0, true)
	if err != nil {
		return nil, err
	}
	defer release()
	if err := o.fill(options); err != nil {
		return nil, err
	}
	options.Product = p.String()
	options.Watch = func(l connbench.Live) { say(liveText(&l)) }
	return connbench.Run(ctx, options)
}
