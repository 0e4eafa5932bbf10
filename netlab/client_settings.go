package netlab

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
	"github.com/brokerlab/brokerlab/netlab/internal/endpoint"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// ClientSettings holds what a Kafka client library needs to connect to one listener of a lab as one user. The brokers
// are in other network namespaces, so the library must open all its connections with one of the Dial methods, unless
// the settings are those of [Lab.LoopbackSettings].
type ClientSettings struct {
	// Seeds are the bootstrap servers, as IP address and port. A client without a dialer would look for them in the
	// host's network.
	Seeds []string
	// TLS trusts the lab's CA, and has the user's certificate if the listener authenticates with certificates. It is
	// nil for a listener without TLS.
	TLS *tls.Config
	// Mechanism is PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512. It is empty for a listener without SASL, and without a user.
	Mechanism string
	// Username and Password are the SASL credentials.
	Username, Password string
	// DialTimeout limits each call of a Dial method. It takes the place of sarama's and franz-go's own options, which
	// have no effect on another dialer. If it is zero, each method has the default of the library that it fits.
	DialTimeout time.Duration

	dial tlsparams.Dial
}

// The default dial timeouts of the libraries.
const (
	saramaDialTimeout  = 30 * time.Second
	franzGoDialTimeout = 10 * time.Second
)

// DialContext opens a TCP connection from the client's address, without TLS. It resolves the names of the lab's nodes,
// which brokers advertise. It fits kafka-go's Transport.Dial and Dialer.DialFunc. It has no default timeout, because
// kafka-go puts its own into ctx.
func (c *ClientSettings) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return tlsparams.WithTimeout(c.dial, c.DialTimeout)(ctx, network, address)
}

// Dial is like [ClientSettings.DialContext], without a context. It lets c serve as sarama's Net.Proxy.Dialer. Its
// default timeout is 30 seconds.
func (c *ClientSettings) Dial(network, address string) (net.Conn, error) {
	timeout := cmp.Or(c.DialTimeout, saramaDialTimeout)
	return tlsparams.WithTimeout(c.dial, timeout)(context.Background(), network, address)
}

// DialTLSContext is like [ClientSettings.DialContext], and also performs the handshake unless c.TLS is nil. It fits
// franz-go's kgo.Dialer, which cannot be combined with kgo.DialTLSConfig. Its default timeout is 10 seconds, for the
// connection and the handshake together.
func (c *ClientSettings) DialTLSContext(ctx context.Context, network, address string) (net.Conn, error) {
	dial := c.dial
	if c.TLS != nil {
		dial = tlsparams.WrapDial(dial, c.TLS)
	}
	return tlsparams.WithTimeout(dial, cmp.Or(c.DialTimeout, franzGoDialTimeout))(ctx, network, address)
}

// ClientSettings returns the settings of a client at an address of a subnet, which is given by its name or by one of
// its CIDR ranges. An empty address selects the first one after the network address. A client without a user has no
// certificate and no password. If several clusters have the listener, the client is for the first.
func (l *Lab) ClientSettings(subnet, address, listener, user string) (*ClientSettings, error) {
	network, source, err := l.clientSource(subnet, address)
	if err != nil {
		return nil, err
	}
	groups := listenerGroups(l.Topology())
	maps.DeleteFunc(groups, func(name string, group *listenerGroup) bool { return isExposed(group.first, name) })
	group := groups[strings.ToUpper(listener)]
	if group == nil {
		return nil, fmt.Errorf("the lab has no listener %q for clients in a subnet (there are: %s)",
			listener, strings.Join(slices.Sorted(maps.Keys(groups)), ", "))
	}
	settings := &ClientSettings{dial: network.Dialer(source)}
	for _, server := range group.servers {
		// A client that lacks the dialer would look a name up in the host's DNS, and could reach a real broker.
		seed, err := l.resolveAddress(server, source.Is6())
		if err != nil {
			return nil, err
		}
		settings.Seeds = append(settings.Seeds, seed.String())
	}
	if err := l.addCredentials(settings, group.clientAccess, user); err != nil {
		return nil, err
	}
	return settings, nil
}

// LoopbackSettings is like [Lab.ClientSettings], for the first port with this security protocol that a broker exposes
// on the host's 127.0.0.1. Such a client needs no dialer, so its only seed can be passed to any program. The broker
// sees it at 169.254.0.1. An exposed port reaches one broker, so a cluster of several is an error.
func (l *Lab) LoopbackSettings(protocol, user string) (*ClientSettings, error) {
	lab := l.Topology()
	for _, name := range lab.ClientBrokers() {
		n := lab.NodeNamed(name)
		i := slices.IndexFunc(n.Expose, func(e topology.Expose) bool { return strings.EqualFold(e.Protocol, protocol) })
		if i < 0 {
			continue
		}
		if len(lab.With(n, n.Kind)) > 1 {
			return nil, fmt.Errorf("an exposed port of %s does not reach the other brokers of its cluster: "+
				"use one broker, or a client with a dialer", n.Name)
		}
		group := listenerGroups(lab)[endpoint.ExposedName(n.Expose[i])]
		settings := &ClientSettings{Seeds: group.servers, dial: new(net.Dialer).DialContext}
		if err := l.addCredentials(settings, group.clientAccess, user); err != nil {
			return nil, err
		}
		return settings, nil
	}
	return nil, fmt.Errorf("no broker of the lab exposes a port with the security protocol %q", protocol)
}

// clientSource returns the subnet with this name or CIDR range, and the client's address in it.
func (l *Lab) clientSource(subnet, address string) (*Subnet, netip.Addr, error) {
	network, prefixes, err := l.findRanges(subnet)
	if err != nil {
		return nil, netip.Addr{}, err
	}
	if address == "" {
		first := prefixes[0].Addr()
		if prefixes[0].Contains(first.Next()) {
			first = first.Next()
		}
		return network, first, nil
	}
	source, err := netip.ParseAddr(address)
	if err != nil || !slices.ContainsFunc(prefixes, func(p netip.Prefix) bool { return p.Contains(source) }) {
		return nil, netip.Addr{}, fmt.Errorf("invalid client address %q: want an IP address in %v", address, prefixes)
	}
	return network, source, nil
}

// findRanges returns the subnet that has this name or CIDR range, and the ranges that the text stands for.
func (l *Lab) findRanges(text string) (*Subnet, []netip.Prefix, error) {
	prefix, err := netip.ParsePrefix(text)
	if err != nil {
		subnet, err := l.Subnet(text)
		if err != nil {
			return nil, nil, err
		}
		return subnet, subnet.Prefixes, nil
	}
	for _, subnet := range l.subnets {
		if slices.Contains(subnet.Prefixes, prefix.Masked()) {
			return subnet, []netip.Prefix{prefix.Masked()}, nil
		}
	}
	return nil, nil, fmt.Errorf("lab %s has no subnet with the CIDR range %s", l.Name(), text)
}

// addCredentials sets the TLS and SASL fields of settings. The user may be "".
func (l *Lab) addCredentials(settings *ClientSettings, access clientAccess, user string) error {
	keyFile := ""
	if user != "" {
		account, err := l.findUser(user)
		if err != nil {
			return err
		}
		if access.sendsCertificate {
			keyFile = l.UserPEM(user)
		}
		if strings.HasPrefix(access.protocol, "SASL") {
			settings.Mechanism = access.mechanism
			settings.Username = account.SASLName()
			settings.Password = account.Password
		}
	}
	if !usesTLS(access.protocol) {
		return nil
	}
	var err error
	settings.TLS, err = tlsparams.ClientConfig(l.CAFile(), keyFile)
	return err
}

// findUser returns the lab's user with this name, or an error that lists the users.
func (l *Lab) findUser(name string) (*topology.User, error) {
	users := l.Topology().Users
	var names []string
	for i := range users {
		if users[i].Name == name {
			return &users[i], nil
		}
		names = append(names, users[i].Name)
	}
	return nil, fmt.Errorf("the lab has no user %q (there are: %s)", name, strings.Join(firstNames(names), ", "))
}
