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

// WithCluster calls f with a client of the cluster, whose calls end when the time of a call is over. What the properties
// file says in vain goes to standard error.
func (o *BootstrapOptions) WithCluster(ctx context.Context, env Env, f func(context.Context, *admin.Client) error) error {
	cl, err := o.Open(env)
	if err != nil {
		return err
	}
	defer cl.Kgo.Close()
	if IsTerminal(env.Stderr) {
		waiting := time.AfterFunc(quiet, func() {
			_, _ = fmt.Fprintf(env.Stderr, "waiting for %s, at most %v\n", o.Servers, cl.Timeout)
		})
		defer waiting.Stop()
	}
	err = cl.Call(ctx, func(ctx context.Context) error { return f(ctx, cl.Admin) })
	closed := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
	if o.Config == "" && target.Nobody(err) && closed {
		return fmt.Errorf("%w: does the listener require TLS or SASL (--command-config takes a client.properties file), "+
			"has this address reached max.connections.per.ip, or is the broker partitioned from its cluster (see its log)?", err)
	}
	return err
}

// Open connects to the cluster that o names. A watch that it is for bounds what is waited for.
func (o *BootstrapOptions) Open(env Env, watch ...*Watching) (*target.Cluster, error) {
	if len(watch) > 0 {
		return o.Dial(env.Stderr, watch[0].bounds)
	}
	return o.Dial(env.Stderr)
}
