package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
)

// How the commands introduce themselves to brokers (KIP-511).
const (
	SoftwareName    = "brokerlab"
	SoftwareVersion = "0.1.0"
)

// LongestAnswer is what a broker's answer may take: KIP-1329's list has no pages, and 250 bytes a connection are usual.
const LongestAnswer = 1 << 30

// BootstrapOptions are the flags of every command that asks a cluster.
type BootstrapOptions struct {
	Servers     string
	Controllers string // instead of servers, where a command takes them
	Config      string
	ListKey     int16 // API key of ListClientConnections; 0 is the usual one

	// Options returns more client options, which come after those of the client's config; it may be nil.
	Options func(*admin.ClientConfig) []kgo.Opt

	// ReuseSeed queries the bootstrap broker over the bootstrap connection; see [admin.WithSeedReuse].
	ReuseSeed bool

	// Check runs after the first call if that succeeded, and its error becomes the call's. It may be nil.
	Check func(context.Context, *Cluster) error
}

// AddBootstrap gives c the flags --bootstrap-server, which is required, and --command-config.
func AddBootstrap(c *cobra.Command, o *BootstrapOptions) {
	f := c.Flags()
	f.StringVar(&o.Servers, "bootstrap-server", "", "comma-separated `host:port` list of brokers; IPv6 addresses in brackets")
	f.StringVar(&o.Config, "command-config", "", "client.properties `file` with the TLS and SASL settings")
	if err := c.MarkFlagRequired("bootstrap-server"); err != nil {
		panic(err) // the flag was added two lines above
	}
}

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
			_, _ = fmt.Fprintf(env.Stderr, "waiting for %s, at most %v\n", o.Servers, cl.timeout)
		})
		defer waiting.Stop()
	}
	err = cl.Call(ctx, func(ctx context.Context) error { return f(ctx, cl.Admin) })
	closed := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET)
	if o.Config == "" && Nobody(err) && closed {
		return fmt.Errorf("%w: does the listener require TLS or SASL (--command-config takes a client.properties file), "+
			"has this address reached max.connections.per.ip, or is the broker partitioned from its cluster (see its log)?", err)
	}
	return err
}

// ParseBootstrap splits a list of host:port as Kafka's tools take it.
func ParseBootstrap(list string) ([]string, error) {
	var seeds []string
	var problems []error
	for part := range strings.SplitSeq(list, ",") {
		part = strings.TrimSpace(part)
		if part == "" {
			continue
		}
		host, port, err := net.SplitHostPort(part)
		if err != nil || host == "" {
			problems = append(problems, fmt.Errorf("--bootstrap-server: invalid address %q: use host:port, with an IPv6 address in brackets ([::1]:9092)", part))
			continue
		}
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || n == 0 {
			problems = append(problems, fmt.Errorf("--bootstrap-server: invalid port in %q: use 1 to 65535", part))
			continue
		}
		seeds = append(seeds, part)
	}
	if len(seeds) == 0 && len(problems) == 0 {
		problems = append(problems, errors.New("--bootstrap-server: the list is empty"))
	}
	return seeds, errors.Join(problems...)
}
