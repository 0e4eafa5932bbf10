package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"
	"time"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// WithCluster calls f with an admin client of the cluster, and a context that ends after the client's call timeout.
// Warnings about the properties file go to standard error, and so does a notice in a terminal if the call is slow. If
// the broker closed the connection and no properties file was given, the error lists the likely causes.
func (o *BootstrapOptions) WithCluster(ctx context.Context, env Env, f func(context.Context, *admin.Client) error) error {
	cl, err := o.Open(env)
	if err != nil {
		return err
	}
	defer cl.Kgo.Close()
	if IsTerminal(env.Stderr) {
		waitNotice := time.AfterFunc(progressDelay, func() {
			_, _ = fmt.Fprintf(env.Stderr, "waiting for %s, at most %v\n", o.Servers, cl.Timeout)
		})
		defer waitNotice.Stop()
	}
	err = cl.Call(ctx, func(ctx context.Context) error { return f(ctx, cl.Admin) })
	closedByPeer := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
	if o.Config == "" && target.IsTotalFailure(err) && closedByPeer {
		return fmt.Errorf("%w: does the listener require TLS or SASL (--command-config takes a client.properties file), "+
			"has this address reached max.connections.per.ip, or is the broker partitioned from its cluster (see its log)?", err)
	}
	return err
}

// Open returns a client of the cluster that o selects. If a watcher is passed, the client keeps one connection to each
// broker, and uses the shorter timeouts of [Watcher.timeoutOptions].
func (o *BootstrapOptions) Open(env Env, watch ...*Watcher) (*target.Cluster, error) {
	if len(watch) > 0 {
		o.PollInterval = watch[0].Interval
		return o.Dial(env.Stderr, watch[0].timeoutOptions)
	}
	return o.Dial(env.Stderr)
}
