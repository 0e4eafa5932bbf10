//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/lab/templab"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/scenarios/connbench"
)

const benchLabs templab.Kind = "bench"

// temporaryLab holds a running lab with the broker of --target, and the options for benchmarking that broker.
type temporaryLab struct {
	lab     *netlab.Lab
	options *connbench.Options
}

// restart restarts the broker with more configs, and returns its new PID.
func (l *temporaryLab) restart(ctx context.Context, configs map[string]string) (int, error) {
	node := l.lab.Nodes()[0]
	if err := node.RestartWith(ctx, "", configs); err != nil {
		return 0, err
	}
	status, err := node.Status(ctx)
	return status.PID, err
}

// pause freezes the broker while it calls during.
func (l *temporaryLab) pause(ctx context.Context, during func()) error {
	node := l.lab.Nodes()[0]
	if err := node.Pause(ctx); err != nil {
		return err
	}
	during()
	return node.Resume(ctx)
}

// prepareLabs checks that temporary labs can start, and removes those that an earlier command left behind.
func (o *benchTarget) prepareLabs(ctx context.Context) error {
	if o.given() {
		return cli.Usage("--target starts its own lab and cannot be combined with --bootstrap-server or --lab")
	}
	if err := netlab.Privileges(); err != nil {
		return err
	}
	return benchLabs.Remove(ctx, templab.Exited)
}

// inLab starts the i-th variant of a command and calls use. The lab is removed whatever happens.
func (o *benchTarget) inLab(ctx context.Context, env cli.Env, v *variant, i int, use func(*temporaryLab) error) (err error) {
	const upTime, downTime = 5 * time.Minute, time.Minute
	name := benchLabs.Name(os.Getpid(), int64(i+1))
	topo, err := v.buildTopology(name)
	if err != nil {
		return err
	}
	topo.TLS.KeyType = o.tls.keyType
	progress := cli.NewProgress(env.Stderr)
	defer progress.Stop()
	say := func(line string) { progress.Set(v.product.Title() + ": " + line) }
	up, cancel := context.WithTimeoutCause(ctx, upTime, fmt.Errorf("the lab did not start within %v", upTime))
	defer cancel()
	lab, err := templab.Up(up, topo, netlab.Options{Progress: say, Temporary: true})
	if err != nil {
		return interrupted(ctx, err)
	}
	defer func() {
		down, cancel := context.WithTimeout(context.WithoutCancel(ctx), downTime)
		defer cancel()
		err = errors.Join(err, lab.Down(down))
	}()
	target := *o
	target.lab = name
	options, release, err := target.open(ctx, env, 0, true)
	if err != nil {
		return err
	}
	defer release()
	options.Product = v.product.Name()
	options.Configs = v.allConfigs()
	options.Watch = func(l connbench.Live) { say(progressText(&l)) }
	return use(&temporaryLab{lab: lab, options: options})
}
