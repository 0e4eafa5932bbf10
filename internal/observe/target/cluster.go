package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

// How the commands introduce themselves to brokers (KIP-511).
const (
	SoftwareName    = "brokerlab"
	SoftwareVersion = "0.5.0"
)

// LongestAnswer is what a broker's answer may take: KIP-1329's list has no pages, and 250 bytes a connection are usual.
const LongestAnswer = 1 << 30

// Options say how to reach a cluster.
type Options struct {
	Servers     string
	Controllers string // instead of servers, where a command takes them
	Config      string
	ListKey     int16 // API key of ListClientConnections, for any broker that lists it; 0 is the default key, for brokerlab's only

	// More returns more client options, which come after those of the client's config; it may be nil.
	More func(*admin.ClientConfig) []kgo.Opt

	// ReuseSeed queries the bootstrap broker over the bootstrap connection; see [admin.WithSeedReuse].
	ReuseSeed bool

	// Check runs after the first call if that succeeded, and its error becomes the call's. It may be nil.
	Check func(context.Context, *Cluster) error
}

// Client is [LoadClient] for these options.
func (o *Options) Client(stderr io.Writer) (seeds []string, config *admin.ClientConfig, err error) {
	if seeds, config, err = LoadClient(stderr, cmp.Or(o.Servers, o.Controllers), o.Config); err == nil && o.More != nil {
		config.Options = append(config.Options, o.More(config)...)
	}
	return seeds, config, err
}

// Dial returns a client of the cluster. bounds add options that limit how long it waits.
func (o *Options) Dial(stderr io.Writer, bounds ...func(requestTimeout time.Duration) []kgo.Opt) (*Cluster, error) {
	seeds, config, err := o.Client(stderr)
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
	for _, bound := range bounds {
		options = append(options, bound(config.RequestTimeout)...)
	}
	cl, err := kgo.NewClient(options...)
	if err != nil {
		return nil, err
	}
	var adminOptions []admin.Option
	if o.ListKey != 0 {
		adminOptions = append(adminOptions, admin.WithListKey(o.ListKey))
	}
	if o.ReuseSeed {
		adminOptions = append(adminOptions, admin.WithSeedReuse())
	}
	return &Cluster{
		Kgo: cl, Admin: admin.New(cl, adminOptions...), Timeout: config.CallTimeout, Own: own,
		Controllers: o.Servers == "" && o.Controllers != "", check: o.Check,
	}, nil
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

// Cluster is an open client that is asked again and again; the time of each call is bounded.
type Cluster struct {
	Kgo     *kgo.Client
	Admin   *admin.Client
	Timeout time.Duration
	Own     *OwnConnections

	Controllers bool // only they are asked, and they know no topics

	check func(context.Context, *Cluster) error
	first sync.Once
}

// LoadClient reads the bootstrap servers and, unless file is empty, a client.properties, whose warnings go to stderr.
func LoadClient(stderr io.Writer, servers, file string) (seeds []string, config *admin.ClientConfig, err error) {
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
		if _, err = fmt.Fprintf(stderr, "brokerlab: %s: %s\n", file, w); err != nil {
			return nil, nil, err
		}
	}
	config.Options = append(config.Options, dialOptions(config.Security.TLS)...)
	return seeds, config, nil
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

// CallAdmin is [Cluster.Call] for a function of the admin client.
func (c *Cluster) CallAdmin(ctx context.Context, f func(context.Context, *admin.Client) error) error {
	return c.Call(ctx, func(ctx context.Context) error { return f(ctx, c.Admin) })
}

func (c *Cluster) bounded(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, c.Timeout, fmt.Errorf("no response within %v", c.Timeout))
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

// Is reports whether a listed connection is one of this command's own.
func (o *OwnConnections) Is(row *kafkalist.Row) bool {
	return row.SoftwareName == SoftwareName && o.Has(row.ClientPort)
}

// Has reports whether one of the connections is from this port.
func (o *OwnConnections) Has(port int32) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.ports[port]
}

// Nobody tells whether no broker could be asked at all, so that there is nothing to show beside the error.
func Nobody(asked error) bool { return asked != nil && len(admin.BrokerErrors(asked)) == 0 }

// Beside asks a second question of those brokers that, by err, answered a first one, so that one that hangs is waited for once.
// The errors of both are joined; not to have the second question's request is none.
func Beside(ctx context.Context, cl *admin.Client, nodes []int32, err error, ask func(nodes []int32) error) error {
	all := []error{err}
	answering, failed := cl.Answering(ctx, nodes, err)
	if failed == nil && (answering == nil || len(answering) > 0) {
		failed = ask(answering)
	}
	if Nobody(failed) && err == nil {
		return failed // else there is what those said that answered the first
	}
	for _, b := range admin.BrokerErrors(failed) {
		if !errors.Is(b, admin.ErrNotOffered) {
			all = append(all, b)
		}
	}
	return errors.Join(all...)
}
