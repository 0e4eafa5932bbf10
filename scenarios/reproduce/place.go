package reproduce

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/labclient"
	"github.com/brokerlab/brokerlab/internal/principal"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// place is where questions are asked: a lab, or a cluster of somebody's own.
type place interface {
	// take gives a seat for the row. An [unprovenError] says why the row cannot be proven here.
	take(r *Row) (*seat, error)
	// changes tells whether probes may change resources.
	changes() bool
	node() int32
}

// labPlace is a lab: everybody can be everywhere.
type labPlace struct {
	lab    *netlab.Lab
	broker *netlab.Node
	logins logins
}

func newLabPlace(lab *netlab.Lab, broker *netlab.Node, listeners []principal.Listener) *labPlace {
	return &labPlace{lab: lab, broker: broker, logins: loginsOf(listeners, lab.Topology().Users)}
}

func (*labPlace) changes() bool { return true }
func (p *labPlace) node() int32 { return nodeID(&p.broker.Node) }

func (p *labPlace) take(r *Row) (*seat, error) {
	l, err := p.logins.find(r.Principal, r.Listener)
	if err != nil {
		return nil, err
	}
	options, err := p.connect(l, r.From)
	if err != nil {
		return nil, err
	}
	return newSeat(options...)
}

// connect returns the options of a client that logs in from an address.
func (p *labPlace) connect(l login, from netip.Addr) ([]kgo.Opt, error) {
	subnet := subnetOf(p.lab, from)
	if subnet == nil {
		return nil, fmt.Errorf("no subnet of the lab has %s", from)
	}
	target := p.broker.Addr(from.Is6())
	if !target.IsValid() {
		return nil, fmt.Errorf("broker %s has no %s address", p.broker.Name, family(from.Is6()))
	}
	port, err := p.broker.Port(l.listener.Name)
	if err != nil {
		return nil, err
	}
	dial := subnet.Dialer(from)
	if l.listener.TLS() {
		user := ""
		if l.user != nil {
			user = l.user.Name
		}
		if dial, err = labclient.OverTLS(dial, p.lab, user); err != nil {
			return nil, err
		}
	}
	options := []kgo.Opt{kgo.SeedBrokers(netip.AddrPortFrom(target, port).String()), kgo.Dialer(dial)}
	if l.listener.SASL() {
		options = append(options, kgo.SASL(mechanism(p.mechanismOf(l.listener), l.user.SASLName(), l.user.Password)))
	}
	return options, nil
}

func (p *labPlace) mechanismOf(l principal.Listener) string {
	return netlab.Mechanism(&p.broker.Node, topology.Listener{Name: l.Name})
}

func mechanism(name, user, password string) sasl.Mechanism {
	switch name {
	case "SCRAM-SHA-256":
		return scram.Auth{User: user, Pass: password}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: user, Pass: password}.AsSha512Mechanism()
	}
	return plain.Auth{User: user, Pass: password}.AsMechanism()
}

func subnetOf(lab *netlab.Lab, a netip.Addr) *netlab.Subnet {
	for _, s := range lab.Subnets() {
		if slices.ContainsFunc(s.Prefixes, func(p netip.Prefix) bool { return p.Contains(a) }) {
			return s
		}
	}
	return nil
}

// clusterPlace is a cluster that is nobody's lab: one principal, this machine's address, and nothing may change.
type clusterPlace struct {
	options   []kgo.Opt
	principal string
	self      netip.Addr // this machine's address, as its connections to the cluster have it
	hosts     []string   // of the ACLs that are about the principal
}

func (*clusterPlace) changes() bool { return false }
func (*clusterPlace) node() int32   { return 0 }

func (p *clusterPlace) take(r *Row) (*seat, error) {
	if r.Principal != p.principal {
		return nil, unprovenError("the client is " + p.principal + ", not this principal")
	}
	if slices.ContainsFunc(p.hosts, func(host string) bool { return acl.Matches(host, p.self) != acl.Matches(host, r.From) }) {
		return nil, unprovenError(fmt.Sprintf("the client's address is %s, which the ACLs treat differently", p.self))
	}
	return newSeat(p.options...)
}

// localAddress returns the source address of a connection to the first reachable server.
func localAddress(ctx context.Context, servers []string, options []kgo.Opt) (netip.Addr, error) {
	cl, err := kgo.NewClient(options...) // for its dialer, which may connect from another network namespace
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
