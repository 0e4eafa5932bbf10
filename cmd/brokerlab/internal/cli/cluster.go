package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// Cluster is an open client that is asked again and again; the time of each call is bounded.
type Cluster struct {
	Kgo     *kgo.Client
	Admin   *admin.Client
	timeout time.Duration
	Own     *OwnConnections

	Controllers bool // only they are asked, and they know no topics

	check func(context.Context, *Cluster) error
	first sync.Once
}

// LoadClient reads the bootstrap servers and, unless file is empty, a client.properties, whose warnings go to stderr.
func LoadClient(env Env, servers, file string) (seeds []string, config *admin.ClientConfig, err error) {
	if seeds, err = ParseBootstrap(servers); err != nil {
		return nil, nil, err
	}
	if file == "" {
		config, err = admin.NewClientConfig(nil)
	} else {
		config, err = admin.LoadClientConfig(file)
	}
	if err != nil {
		return nil, nil, err
	}
	for _, w := range config.Warnings {
		if _, err = fmt.Fprintf(env.Stderr, "brokerlab: %s: %s\n", file, w); err != nil {
			return nil, nil, err
		}
	}
	config.Options = append(config.Options, dialOptions(config.Security.TLS)...)
	return seeds, config, nil
}

// Open connects to the cluster that o names. A watch that it is for bounds what is waited for.
func (o *BootstrapOptions) Open(env Env, watch ...*Watching) (*Cluster, error) {
	servers := o.Servers
	if servers == "" && o.Controllers != "" {
		servers = o.Controllers
	}
	seeds, config, err := LoadClient(env, servers, o.Config)
	if err != nil {
		return nil, err
	}
	keys := protocol.DefaultKeys()
	if o.ListKey != 0 {
		keys.ListClientConnections = o.ListKey
	}
	own := &OwnConnections{ports: map[int32]bool{}, reached: map[int32]bool{}}
	options := []kgo.Opt{
		kgo.WithHooks(own),
		kgo.ClientID(SoftwareName), // unless the file has one
		kgo.SeedBrokers(seeds...),
		kgo.SoftwareNameAndVersion(SoftwareName, SoftwareVersion),
		kgo.RequestRetries(2),
		kgo.BrokerMaxReadBytes(LongestAnswer),
		admin.Versions(keys),
	}
	options = append(options, config.Options...)
	if o.Options != nil {
		options = append(options, o.Options(config)...)
	}
	for _, w := range watch {
		options = append(options, w.bounds(config.RequestTimeout)...)
	}
	cl, err := kgo.NewClient(options...)
	if err != nil {
		return nil, err
	}
	adminOptions := []admin.Option{admin.WithKeys(keys)}
	if o.ReuseSeed {
		adminOptions = append(adminOptions, admin.WithSeedReuse())
	}
	return &Cluster{
		Kgo: cl, Admin: admin.New(cl, adminOptions...), timeout: config.CallTimeout, Own: own,
		Controllers: o.Servers == "" && o.Controllers != "", check: o.Check,
	}, nil
}

// Call bounds the time of f.
func (c *Cluster) Call(ctx context.Context, f func(context.Context) error) error {
	err := c.bounded(ctx, f)
	c.first.Do(func() {
		if err == nil && c.check != nil {
			err = c.bounded(ctx, func(ctx context.Context) error { return c.check(ctx, c) })
		}
	})
	return err
}

func (c *Cluster) bounded(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, c.timeout, fmt.Errorf("no response within %v", c.timeout))
	defer cancel()
	err := f(ctx)
	if errors.Is(err, context.DeadlineExceeded) && Nobody(err) {
		return fmt.Errorf("%w: %w", context.Cause(ctx), err)
	}
	return err
}

// Ask sends req to whom it concerns, to a controller when only those were named, and bounds its time.
func Ask[R kmsg.Response](ctx context.Context, c *Cluster, req kmsg.Request) (R, error) {
	var answer R
	err := c.Call(ctx, func(ctx context.Context) error {
		send := c.Kgo.Request
		if c.Controllers {
			send = c.Kgo.SeedBrokers()[0].RetriableRequest
		}
		resp, err := send(ctx, req)
		if err != nil {
			return err
		}
		var ok bool
		if answer, ok = resp.(R); !ok {
			return fmt.Errorf("unexpected response type %T", resp)
		}
		return nil
	})
	return answer, err
}

// Flatten takes joined errors apart, so that they can be joined anew.
func Flatten(all []error) (flat []error) {
	for _, err := range all {
		if joined, ok := err.(interface{ Unwrap() []error }); ok {
			flat = append(flat, joined.Unwrap()...)
		} else if err != nil {
			flat = append(flat, err)
		}
	}
	return flat
}

// OwnConnections notes the ports that a client's connections are from and to. Safe for concurrent use.
type OwnConnections struct {
	mu      sync.Mutex // guards ports and reached
	ports   map[int32]bool
	reached map[int32]bool
}

// OnBrokerConnect is called by kgo.
func (o *OwnConnections) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, conn net.Conn, err error) {
	if err != nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if addr, ok := conn.LocalAddr().(*net.TCPAddr); ok {
		o.ports[int32(addr.Port)] = true
	}
	if addr, ok := conn.RemoteAddr().(*net.TCPAddr); ok {
		o.reached[int32(addr.Port)] = true
	}
}

// Reached reports whether the command has connected to this port of a broker.
func (o *OwnConnections) Reached(port int32) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.reached[port]
}

// Has reports whether a listed connection is one of this command's own.
func (o *OwnConnections) Has(port int32) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.ports[port]
}
