package reproduce

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/cidr"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/lab/labclient"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// checkTarget is the system that is checked: a lab or an existing cluster.
type checkTarget interface {
	// newClient returns a client with the row's principal and address. An [unprovenError] explains why the row cannot
	// be proven on this target.
	newClient(r *Row) (*probeClient, error)
	// allowsChanges reports whether probes may change resources.
	allowsChanges() bool
	brokerID() int32
}

// labTarget is a lab, in which clients can use any of its users and any address of its subnets.
type labTarget struct {
	lab    *netlab.Lab
	broker *netlab.Node
	logins logins
}

func newLabTarget(lab *netlab.Lab, broker *netlab.Node, listeners []principal.Listener) *labTarget {
	return &labTarget{lab: lab, broker: broker, logins: findLogins(listeners, lab.Topology().Users)}
}

func (*labTarget) allowsChanges() bool { return true }
func (t *labTarget) brokerID() int32   { return nodeID(&t.broker.Node) }

func (t *labTarget) newClient(r *Row) (*probeClient, error) {
	l, err := t.logins.find(r.Principal, r.Listener)
	if err != nil {
		return nil, err
	}
	options, err := t.clientOptions(l, r.From)
	if err != nil {
		return nil, err
	}
	return newProbeClient(options...)
}

// clientOptions returns the options of a client that connects from the given address, with the login's listener and
// credentials.
func (t *labTarget) clientOptions(l login, from netip.Addr) ([]kgo.Opt, error) {
	if skipped := t.lab.Skipped(); from.Is6() && len(skipped) > 0 {
		return nil, fmt.Errorf("the lab has no IPv6, because %s: check the file in a lab with IPv6, or delete its "+
			"expectations for IPv6 addresses if no client uses IPv6", skipped[0].Why)
	}
	subnet := findSubnet(t.lab, from)
	if subnet == nil {
		return nil, fmt.Errorf("no subnet of the lab has %s", from)
	}
	brokerAddr := t.broker.Addr(from.Is6())
	if !brokerAddr.IsValid() {
		return nil, fmt.Errorf("broker %s has no %s address", t.broker.Name, cidr.FamilyName(from.Is6()))
	}
	port, err := t.broker.Port(l.listener.Name)
	if err != nil {
		return nil, err
	}
	dial := subnet.Dialer(from)
	if l.listener.TLS() {
		user := ""
		if l.user != nil {
			user = l.user.Name
		}
		if dial, err = labclient.OverTLS(dial, t.lab, user); err != nil {
			return nil, err
		}
	}
	options := []kgo.Opt{kgo.SeedBrokers(netip.AddrPortFrom(brokerAddr, port).String()), kgo.Dialer(dial)}
	if l.listener.SASL() {
		options = append(options,
			kgo.SASL(labclient.Mechanism(t.mechanismName(l.listener), l.user.SASLName(), l.user.Password)))
	}
	return options, nil
}

// mechanismName returns the SASL mechanism that clients use on a listener of the broker.
func (t *labTarget) mechanismName(l principal.Listener) string {
	return netlab.Mechanism(&t.broker.Node, topology.Listener{Name: l.Name})
}

// findSubnet returns the lab's subnet that contains an address, or nil.
func findSubnet(lab *netlab.Lab, a netip.Addr) *netlab.Subnet {
	for _, s := range lab.Subnets() {
		if slices.ContainsFunc(s.Prefixes, func(p netip.Prefix) bool { return p.Contains(a) }) {
			return s
		}
	}
	return nil
}

// clusterTarget is an existing cluster. It is checked with one principal and from this machine's address, and nothing
// may be changed.
type clusterTarget struct {
	options   []kgo.Opt
	principal string
	localAddr netip.Addr // the source address of this machine's connections to the cluster
	hosts     []string   // the hosts of the ACLs that apply to the principal
}

func (*clusterTarget) allowsChanges() bool { return false }
func (*clusterTarget) brokerID() int32     { return 0 }

func (t *clusterTarget) newClient(r *Row) (*probeClient, error) {
	if r.Principal != t.principal {
		return nil, unprovenError("the client is " + t.principal + ", not this principal")
	}
	distinguishes := func(host string) bool { return acl.Matches(host, t.localAddr) != acl.Matches(host, r.From) }
	if slices.ContainsFunc(t.hosts, distinguishes) {
		return nil, unprovenError(fmt.Sprintf("the client's address is %s, which the ACLs treat differently",
			t.localAddr))
	}
	return newProbeClient(t.options...)
}

// localAddress returns the source address of a connection to the first reachable server.
func localAddress(ctx context.Context, servers []string, options []kgo.Opt) (netip.Addr, error) {
	// the client is needed only for its dialer, which may connect from another network namespace
	cl, err := kgo.NewClient(options...)
	if err != nil {
		return netip.Addr{}, err
	}
	defer cl.Close()
	dial, _ := cl.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error))
	errs := []error{}
	for _, server := range servers {
		c, err := dial(ctx, "tcp", server)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		local, err := netip.ParseAddrPort(c.LocalAddr().String())
		return local.Addr().Unmap().WithZone(""), errors.Join(err, c.Close())
	}
	return netip.Addr{}, errors.Join(errs...)
}
