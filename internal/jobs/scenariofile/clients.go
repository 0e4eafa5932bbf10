package scenariofile

import (
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// source makes sockets in a subnet, from the addresses of a prefix.
type source struct {
	*netlab.Subnet
	prefix netip.Prefix
}

func (s source) Addr(i int) netip.Addr { return fleet.Nth(s.prefix, i) }

// origins returns the sources of a group's clients.
func (cg *clientGroups) origins(c *topology.Clients) ([]fleet.Origin, error) {
	var all []fleet.Origin
	for _, o := range c.Origins() {
		subnet, err := cg.live.Subnet(o.Subnet)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(subnet.Prefixes, o.From.Overlaps) {
			return nil, fmt.Errorf("%s needs IPv6, which this machine does not have: to test only IPv4, give the group "+
				"an IPv4 range under from", o.From)
		}
		ns, err := subnet.Netns()
		if err != nil {
			return nil, err
		}
		own := cg.plan.Source(c, &o)
		origin := fleet.Origin{
			Source: source{subnet, o.From}, From: &fleet.SourceSpec{Namespace: ns.Path(), Prefix: o.From},
			Addresses: own.Listed, FirstAddress: own.First,
		}
		for _, to := range o.To {
			now := cg.nodes.located(to.Node).Addr(to.Address.Addr().Is6())
			origin.Targets = append(origin.Targets, fleet.Target{Name: to.Node, Address: netip.AddrPortFrom(now, to.Address.Port())})
		}
		all = append(all, origin)
	}
	return all, nil
}

func (cg *clientGroups) cohort(c *topology.Clients) (fleet.Cohort, error) {
	origins, err := cg.origins(c)
	if err != nil {
		return fleet.Cohort{}, err
	}
	cohort := fleet.Cohort{Origins: origins, Rate: c.Rate, Parallel: c.Parallel, Reconnect: plan.Reconnect(c)}
	cohort.Group = fleet.Group{
		Name: c.Name, Count: c.Count, Protocol: fleet.Protocol(c.Protocol), Listener: c.Listener.Name,
		Username: c.User.SASLName(), Password: cg.step.state.Group(c.Name).Password,
		Mechanism: cg.plan.Mechanism(c), TokenLifetime: c.TokenLifetime, NoReauth: c.NoReauth,
		ClientID: c.ClientID, Software: c.Software, SoftwareVersion: c.SoftwareVersion,
		Behaviour: fleet.Behaviour(c.Behaviour), Every: c.Every, Topic: c.Topic, RecordSize: c.RecordSize,
	}
	cohort.Lifetime, cohort.Acks = c.Lifetime, c.Acks
	cohort.ByTarget = c.ByBroker
	cohort.SkipSASL = fleet.Protocol(c.Listener.Protocol).SASL() && !cohort.Protocol.SASL() // ApiVersions alone would look like success
	for _, key := range slices.Sorted(maps.Keys(c.Push)) {
		cohort.Push = append(cohort.Push, fleet.Config{Key: key, Value: c.Push[key]})
	}
	for i := range cg.plan.Lab.Nodes {
		n := cg.nodes.located(cg.plan.Lab.Nodes[i].Name)
		cohort.Hosts = append(cohort.Hosts, fleet.Host{Name: n.Name, Addresses: n.Addresses})
	}
	loopback := fleet.Host{Name: "localhost", Addresses: []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}}
	cohort.Hosts = append(cohort.Hosts, loopback)
	cohort.App = plan.ModelOf(c)
	cohort.Pinned = cg.plan.Pinned(c)
	cohort.TLS, err = groupTLS(cg.plan, cg.live, c)
	if kept := cg.keptPEMs[c.Name]; kept != "" && cohort.TLS.Certificate != "" {
		cohort.TLS.Certificate, cohort.TLS.Key = kept, kept
	}
	return cohort, err
}

// groupTLS returns a group's certificates. Pinned clients accept any broker, since they cannot know which one they get.
func groupTLS(p *plan.Plan, live *netlab.Lab, c *topology.Clients) (fleet.TLS, error) {
	t := fleet.TLS{Resume: p.Lab.TLS.SessionResumption, KeyExchange: tlsparams.Group(p.Lab.TLS.KeyExchange)}
	if !p.Pinned(c) {
		ca, err := os.ReadFile(live.TrustFile(c.Name))
		if err != nil {
			return t, err
		}
		t.CA = string(ca)
	}
	if c.User.Name != "" && fleet.Protocol(c.Protocol).TLS() {
		pem, err := os.ReadFile(live.UserPEM(c.User.Name))
		if err != nil {
			return t, err
		}
		t.Certificate, t.Key = string(pem), string(pem)
	}
	return t, nil
}
