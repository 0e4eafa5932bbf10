package plan

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/internal/step/action"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// The runner reaches brokers from a subnet and over a listener of its own, so that it is neither counted nor limited with the clients.
const (
	RunnerName     = labconfig.RunnerUser // of the subnet and of the user
	RunnerListener = labconfig.RunnerListener
)

// MetricsKey is the config with the address of a brokerlab broker's metrics.
const MetricsKey = "metrics.listener"

const (
	authorizerKey = "authorizer.class.name"
	limitKey      = "max.connections"
	overridesKey  = "max.connections.per.ip.overrides"
)

// Runner is how the runner reaches the brokers.
type Runner struct {
	Password string
	// Connected is set if the runner changes configs, ACLs, quotas or credentials, lists connections, verifies a KIP or watches
	// programs. It then holds one connection to each broker from the start, because a full broker would admit none later, or
	// close a client for it.
	Connected bool

	v4, v6  netip.Addr
	brokers map[string]*brokerAccess // those that clients connect to
}

// brokerAccess is what one broker needs throughout the scenario. [Plan.Effective] turns it into configs.
type brokerAccess struct {
	listener       topology.Listener
	metrics        string // the value of MetricsKey, if the runner has to set it
	separateStores bool   // a step replaces its certificate or trust
	snapshots      bool   // a restart has to find a dynamic config in a metadata snapshot
}

// administers reports whether a step sends an admin request to a broker.
func (p *Plan) administers(s *Step) bool {
	namesBroker := s.Certificate.User == "" && slices.ContainsFunc(p.File.ClientBrokers(), s.IsAbout)
	return s.Does.Administers == action.AllBrokers || (s.Does.Administers == action.NamedBrokers && namesBroker)
}

// addRunner makes the lab to build. The runner's subnet and listener come first, where the creation of topics and ACLs looks.
func (p *Plan) addRunner() error {
	r := &p.Runner
	r.v4 = freeAddress(p.File, "192.0.2.254", "198.51.100.254", "203.0.113.254", "100.127.255.254")
	r.v6 = freeAddress(p.File, "fd00:6c61:62:ffff::2", "2001:db8:ffff:ffff::1")
	if !r.v4.IsValid() || !r.v6.IsValid() {
		return errors.New("the subnets leave no address for the runner: keep 192.0.2.254 and fd00:6c61:62:ffff::2 free")
	}
	r.Password = rand.Text()
	verifiesKIP := p.Implemented != (kip.Implemented{})
	readsBrokers := verifiesKIP || p.uses(condition.Mismatches) || p.WatchesPrograms()
	changesBrokers := p.anyStep(p.administers) || len(p.SCRAMUsers()) > 0
	r.Connected = readsBrokers || changesBrokers
	r.brokers = map[string]*brokerAccess{}

	lab := *p.File
	p.Lab = &lab
	subnet := topology.Subnet{Name: RunnerName, Prefixes: []netip.Prefix{netip.PrefixFrom(r.v4, 32), netip.PrefixFrom(r.v6, 128)}}
	lab.Subnets = slices.Concat([]topology.Subnet{subnet}, lab.Subnets)
	lab.Users = slices.Concat(lab.Users, []topology.User{{Name: RunnerName, Password: r.Password}})
	lab.Nodes = slices.Clone(lab.Nodes)
	for _, name := range lab.ClientBrokers() {
		n := lab.NodeNamed(name)
		access := p.accessTo(n)
		r.brokers[name] = access
		n.Config = p.Effective(p.Steps[0].Before, name).Static
		n.Listeners = slices.Concat([]topology.Listener{access.listener}, n.Listeners)
		n.Ports = slices.Concat(n.Ports, []uint16{access.listener.Port})
		slices.Sort(n.Ports)
	}
	return nil
}

func (p *Plan) accessTo(n *topology.Node) *brokerAccess {
	b := &brokerAccess{listener: topology.Listener{Name: RunnerListener, Protocol: "PLAINTEXT", Port: labconfig.FreePort(n.Ports)}}
	if slices.ContainsFunc(p.States(), func(s *State) bool { return s.Node(n.Name).Config(authorizerKey) != "" }) {
		b.listener.Protocol = "SASL_PLAINTEXT"
	}
	if n.Config[MetricsKey] == "" && n.Kind == topology.Broker {
		b.metrics = fmt.Sprintf(":%d", labconfig.FreePort(slices.Concat(n.Ports, []uint16{b.listener.Port})))
	}
	b.separateStores = p.anyStep(func(s *Step) bool { return s.ChangesStores(n.Name) })
	b.snapshots = p.anyStep(func(s *Step) bool { return p.needsSnapshot(s, n.Name) })
	return b
}

// Has reports whether an address is the runner's.
func (r *Runner) Has(addr netip.Addr) bool { return addr == r.v4 || addr == r.v6 }

// Route returns the runner's address and the node's, of a family that the node has.
func (r *Runner) Route(n *topology.Node) (from, to netip.Addr) {
	to = cmp.Or(n.Addr(false), n.Addr(true))
	if to.Is6() {
		return r.v6, to
	}
	return r.v4, to
}

// freeAddress returns the first candidate that no subnet or node has.
func freeAddress(lab *topology.Lab, candidates ...string) netip.Addr {
	for _, text := range candidates {
		a := netip.MustParseAddr(text)
		inSubnet := slices.ContainsFunc(lab.Subnets, func(s topology.Subnet) bool {
			return slices.ContainsFunc(s.Prefixes, func(p netip.Prefix) bool { return p.Contains(a) })
		})
		if !inSubnet && !slices.ContainsFunc(lab.Nodes, func(n topology.Node) bool { return slices.Contains(slices.Concat(n.Addresses, n.Spare), a) }) {
			return a
		}
	}
	return netip.Addr{}
}
