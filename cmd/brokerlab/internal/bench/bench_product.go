//go:build linux

package bench

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/labconfig"
	"github.com/brokerlab/brokerlab/internal/textfmt"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/connbench"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// benchProducts are the flags that bring up what is measured, in a lab of its own.
type benchProducts struct {
	targets []string
	configs []string
	heaps   []string
}

func (o *benchProducts) flags(c *cobra.Command) {
	f := c.Flags()
	f.StringArrayVar(&o.targets, "target", nil, "start this `PRODUCT` in a temporary lab: brokerlab, kafka or kafka:VERSION; may be repeated")
	f.StringArrayVar(&o.configs, "set", nil, "with --target: set a broker config, as `KEY=VALUE`; may be repeated")
	f.StringArrayVar(&o.heaps, "heap", nil, "with --target kafka: the `SIZE` of its heap, such as 512m")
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

// lab is the lab file of a variant: one broker with the standard listeners, and a network of clients.
func (v *variant) lab(name string) (*topology.Lab, error) {
	p := v.product
	config := map[string]topology.Text{}
	for key, value := range v.configs {
		config[key] = topology.Text(value)
	}
	const node = "broker"
	n := p.Node(config, nil)
	if p.IsKafka() && os.Getenv("KAFKA_HEAP_OPTS") == "" {
		n.Env = map[string]topology.Text{"KAFKA_HEAP_OPTS": "-Xms1G -Xmx1G"} // as kafka-server-start.sh has it
	}
	if p.IsKafka() && v.heap != "" {
		n.Env = map[string]topology.Text{"KAFKA_HEAP_OPTS": topology.Text("-Xms" + v.heap + " -Xmx" + v.heap)}
	}
	file := &topology.File{
		Name: name, Nodes: map[string]topology.FileNode{node: n},
		Subnets: map[string]topology.FileSubnet{"clients": {CIDR: topology.Strings{"10.1.0.0/16"}}},
	}
	return file.Resolve("")
}

// checkConfigs prints the warnings about --set, and refuses what a product would refuse, before anything is measured.
func checkConfigs(env cli.Env, variants []variant) error {
	for _, v := range variants {
		p := v.product
		lab, err := v.lab("bench")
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

// variant is one broker to measure: a product with its configs and heap.
type variant struct {
	name    string // among the command's runs
	product stage.Product
	configs map[string]string // of --set
	heap    string            // of --heap, or ""
}

// variants reads the flags, and refuses what a product would refuse before anything is measured.
func (o *benchProducts) variants(env cli.Env) ([]variant, error) {
	products, err := o.products()
	if err != nil {
		return nil, err
	}
	configs := map[string]string{}
	for _, property := range o.configs {
		key, value, ok := strings.Cut(property, "=")
		if !ok {
			return nil, cli.Usage(fmt.Sprintf("--set %q: want KEY=VALUE", property))
		}
		configs[key] = value
	}
	var all []variant
	for _, p := range products {
		v := variant{name: p.String(), product: p, configs: configs}
		if len(o.heaps) > 0 {
			v.heap = o.heaps[len(o.heaps)-1]
		}
		all = append(all, v)
	}
	return all, checkConfigs(env, all)
}

// checkUnused refuses the flags that need --target, if there is none.
func (o *benchProducts) checkUnused() error {
	if len(o.targets) == 0 && len(o.configs) > 0 {
		return cli.Usage("--set needs --target: it does not change a running broker")
	}
	return nil
}

// runProducts measures variants one after another and lays them side by side.
func (o *benchOptions) runProducts(ctx context.Context, env cli.Env, others []connbench.Named) error {
	variants, err := o.variants(env)
	if err != nil {
		return err
	}
	err = o.prepareLabs(ctx)
	if err != nil {
		return err
	}
	var runs []connbench.Named
	for i := range variants {
		v := &variants[i]
		var result *connbench.Result
		err := o.inLab(ctx, env, v, i, func(l *temporaryLab) (err error) {
			if err = o.fill(ctx, l.options); err == nil {
				result, err = connbench.Run(ctx, l.options)
			}
			return err
		})
		if result != nil {
			runs = append(runs, connbench.Named{Name: v.name, Result: result})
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
