package scenariofile

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/tlsparams"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func (r *run) connect(groups []string) error {
	cohorts := make([]fleet.Cohort, len(groups))
	for i, name := range groups {
		var err error
		if cohorts[i], err = r.cohort(r.group(name)); err != nil {
			return fmt.Errorf("group %s: %w", name, err)
		}
	}
	return r.population.Connect(cohorts...)
}

// source makes sockets in a subnet, from the addresses of a prefix.
type source struct {
	*netlab.Subnet
	prefix netip.Prefix
}

func (s source) Addr(i int) netip.Addr { return fleet.Nth(s.prefix, i) }

// listedSource makes sockets in a subnet, from a list of addresses.
type listedSource struct {
	*netlab.Subnet
	addresses []netip.Addr
}

func (s listedSource) Addr(i int) netip.Addr { return s.addresses[i%len(s.addresses)] }

func (r *run) cohort(c *topology.Clients) (fleet.Cohort, error) {
	subnet, err := r.live.Subnet(c.Subnet)
	if err != nil {
		return fleet.Cohort{}, err
	}
	if !slices.ContainsFunc(subnet.Prefixes, c.From.Overlaps) {
		return fleet.Cohort{}, fmt.Errorf("%s needs IPv6, which this machine does not have", c.From)
	}
	cohort := fleet.Cohort{Rate: c.Rate, Reconnect: reconnect(c), Group: fleet.Group{
		Name: c.Name, Count: c.Count, Source: source{subnet, c.From}, Protocol: fleet.Protocol(c.Listener.Protocol), Listener: c.Listener.Name,
		Username: c.User.SASLName(), Password: c.User.Password, Mechanism: netlab.Mechanism(r.lab.NodeNamed(c.Broker), c.Listener),
		ClientID: c.ClientID, Software: c.Software, SoftwareVersion: c.SoftwareVersion,
		Behaviour: fleet.Behaviour(c.Behaviour), Every: c.Every, Topic: c.Topic, RecordSize: c.RecordSize,
	}}
	for i := range r.lab.Scenario.Clients { // groups share addresses only where there are too few
		if other := &r.lab.Scenario.Clients[i]; other.From == c.From && other.Name < c.Name {
			cohort.FirstAddress += other.Count
		}
	}
	if len(c.Addresses) > 0 {
		cohort.Source, cohort.FirstAddress = listedSource{subnet, c.Addresses}, 0
	}
	for _, key := range slices.Sorted(maps.Keys(c.Push)) {
		cohort.Push = append(cohort.Push, fleet.Config{Key: key, Value: c.Push[key]})
	}
	for _, to := range c.To {
		cohort.Targets = append(cohort.Targets, fleet.Target{Name: to.Node, Address: to.Address})
	}
	cohort.Resolve = func(host string, port uint16) (fleet.Target, bool) {
		for i := range r.lab.Nodes {
			n := &r.lab.Nodes[i]
			if strings.EqualFold(n.Name, host) || slices.ContainsFunc(n.Addresses, func(a netip.Addr) bool { return a.String() == host }) {
				to := n.Addr(c.From.Addr().Is6())
				return fleet.Target{Name: n.Name, Address: netip.AddrPortFrom(to, port)}, to.IsValid()
			}
		}
		return fleet.Target{}, false
	}
	cohort.TLS, err = r.tls(c)
	return cohort, err
}

// tls returns the group's certificates. Through an exec node the clients accept any broker, since they cannot know which one they get.
func (r *run) tls(c *topology.Clients) (fleet.TLS, error) {
	t := fleet.TLS{Resume: r.lab.TLS.SessionResumption, KeyExchange: tlsparams.Group(r.lab.TLS.KeyExchange)}
	if !slices.ContainsFunc(c.To, func(e topology.Endpoint) bool { return r.isExec(e.Node) }) {
		ca, err := os.ReadFile(r.live.CAFile())
		if err != nil {
			return t, err
		}
		t.CA = string(ca)
	}
	if c.User.Name != "" && fleet.Protocol(c.Listener.Protocol).TLS() {
		pem, err := os.ReadFile(r.live.UserPEM(c.User.Name))
		if err != nil {
			return t, err
		}
		t.Certificate, t.Key = string(pem), string(pem)
	}
	return t, nil
}

func reconnect(c *topology.Clients) fleet.Reconnect {
	given := c.Reconnect
	r := fleet.Preset(given.Preset)
	if given.Preset == "" {
		r = fleet.Reconnect{Backoff: given.Backoff, Max: given.Max, JitterDown: given.Jitter, JitterUp: given.Jitter}
	}
	if c.SetupTimeout > 0 {
		r.Setup, r.SetupMax = c.SetupTimeout, 0
	}
	r.Request = cmp.Or(c.RequestTimeout, r.Request)
	return r
}
