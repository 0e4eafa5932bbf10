package stage

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
	"github.com/brokerlab/brokerlab/internal/lab/templab"
	"github.com/brokerlab/brokerlab/internal/spec/conntimeline"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

const (
	brokerNode = "broker"
	// adminSubnetName and adminSubnetPrefix define the subnet of the stage's admin client. It is separate so that admin
	// connections can be told apart from the clients under test.
	adminSubnetName   = "ops"
	adminSubnetPrefix = "192.0.2.0/28"
	// adminSubnetPrefix6 is added to that subnet if the broker advertises an IPv6 address.
	adminSubnetPrefix6 = "fd00:6c61:62:1::/124"
	// metricsPort is the port of the broker's HTTP metrics inside the lab.
	metricsPort = 9404
	// teardownTimeout limits the removal of a lab, and the wait for a killed [Job].
	teardownTimeout = time.Minute
)

// Stage is the environment of one spec: a lab with brokers, client subnets and an admin client. Its methods address one
// broker; in a cluster, [Stage.Broker] selects another. A Stage is safe for concurrent use.
type Stage struct {
	*sharedState

	node          *netlab.Node
	id            int32          // the broker's node.id
	frozen        atomic.Bool    // the broker is suspended by Freeze
	kafkaObserver *kafkaObserver // nil unless the broker is Apache Kafka
}

// sharedState is the state that the Stage values of all brokers in a lab share.
type sharedState struct {
	lab         *netlab.Lab
	adminSubnet *netlab.Subnet
	subnets     map[string]*Network
	brokers     []*Stage // the index is node.id minus 1
	client      *kgo.Client
	admin       *admin.Client
	kadm        *kadm.Client
	capture     *capture // nil unless packets are captured

	timeline   *conntimeline.Recorder
	workerSets atomic.Int32 // number of open worker sets; while positive, the client count is unknown

	diagnosis diagnosis
	leakCheck *leakCheck // nil for a stage of FromLab

	evidenceOnce sync.Once // saves the evidence of a failed spec
	evidenceDir  string    // relative to the report directory; empty until saved
	labKept      bool      // the lab stays up after the spec

	mu              sync.Mutex // guards the fields below
	fleets          []*fleet.Fleet
	scramMechanisms map[string]string // by user name, for users that Scram created
}

// labCounter numbers the labs of this process, to make their names unique.
var labCounter atomic.Int64 //nolint:gochecknoglobals // one counter per process

// New starts a lab and returns when its brokers respond to requests. The lab is removed when the spec ends. New skips
// the spec if this process lacks the privileges for labs, or if the [Target] is not installed. [RunSuite] says when
// that fails the suite.
func New(ctx SpecContext, options ...Option) *Stage {
	GinkgoHelper()
	if err := machine.CheckKernel(); err != nil {
		skip(report.LackKernel, err.Error())
	}
	if err := templab.TestPrivileges(); err != nil {
		skip(report.LackPrivileges, err.Error())
	}
	Target().skipIfMissing()
	s := &Stage{sharedState: &sharedState{subnets: map[string]*Network{}, scramMechanisms: map[string]string{}}}
	s.diagnosis.start()
	setup := newSettings(options)
	s.leakCheck = startLeakCheck()
	if setup.allowLeaks {
		s.leakCheck.off = true
	}
	setup.checkKeys()
	setup.skipIfKafkaMissing()
	s.startLab(ctx, setup)
	s.startCapture()
	if Target().IsKafka() {
		for _, b := range s.brokers {
			b.observeKafka(ctx)
		}
	}
	s.connectAdmin(ctx, setup)
	s.startSampling()
	DeferCleanup(s.saveEvidence)
	s.verifyKIPs(ctx)
	return s
}

// startLab builds the lab, registers its removal, and looks up its brokers and subnets. It skips the spec if a client
// subnet needs IPv6 and this machine lacks it.
func (s *Stage) startLab(ctx context.Context, setup *settings) {
	GinkgoHelper()
	binary, err := Binary(ctx)
	Expect(err).NotTo(HaveOccurred())
	name := specLabs.Name(os.Getpid(), labCounter.Add(1))
	nodes, brokerNames := setup.nodes()
	setup.exposePorts(ctx, nodes, brokerNames)
	labTopology, err := setup.labFile(name, nodes).Resolve("")
	Expect(err).NotTo(HaveOccurred())
	if unapplied, _ := labconfig.Unapplied(labTopology); len(unapplied) > 0 {
		Fail("stage.Broker: " + strings.Join(unapplied, "\n"))
	}
	if setup.authorizer {
		for _, broker := range brokerNames {
			labconfig.AddAdmin(labTopology, labTopology.NodeNamed(broker))
		}
	}
	watchInputs(labTopology)
	options := netlab.Options{
		Binary: binary, Temporary: true, CachedStarts: netlab.FirstStart,
		Progress: func(line string) { GinkgoWriter.Println(line) },
	}
	s.lab, err = netlab.Up(ctx, labTopology, options)
	if err != nil {
		s.diagnosis.failStart(ctx, err)
	}
	DeferCleanup(s.tearDown, NodeTimeout(teardownTimeout))
	s.announceLab()
	for _, skipped := range s.lab.Skipped() {
		// only a skipped subnet matters; a node works without its IPv6 address
		if _, isNode := nodes[skipped.Name]; !isNode {
			skip(report.LackKernel, "the spec has IPv6 clients: "+skipped.Why)
		}
	}
	for i, name := range brokerNames {
		b := s // s itself addresses the first broker
		if i > 0 {
			b = &Stage{sharedState: s.sharedState}
		}
		b.node, err = s.lab.Node(name)
		Expect(err).NotTo(HaveOccurred())
		b.id = int32(i + 1)
		s.brokers = append(s.brokers, b)
	}
	s.adminSubnet, err = s.lab.Subnet(adminSubnetName)
	Expect(err).NotTo(HaveOccurred())
	for i, prefix := range setup.prefixes {
		subnet, err := s.lab.Subnet(clientSubnetName(i))
		Expect(err).NotTo(HaveOccurred())
		s.subnets[prefix] = &Network{subnet: subnet, prefix: netip.MustParsePrefix(prefix).Masked()}
	}
}

// keptLabName returns the lab's name if the lab stays up after the spec, and otherwise "".
func (s *Stage) keptLabName() string {
	if !s.labKept {
		return ""
	}
	return s.lab.Name()
}

// printLogs adds the end of each node's log to the output of a failed spec, and passes the whole logs to the diagnosis.
func (s *Stage) printLogs() {
	for _, n := range s.lab.Nodes() {
		text, err := n.LogForReport()
		if err != nil {
			continue
		}
		s.diagnosis.logs.WriteString(text)
		const maxLines = 25 // more would bury the spec's own message
		lines := strings.Split(strings.TrimSpace(text), "\n")
		if len(lines) > maxLines {
			lines = append([]string{"…"}, lines[len(lines)-maxLines:]...)
		}
		GinkgoWriter.Printf("--- log of %s\n%s\n", n.Name, strings.Join(lines, "\n"))
	}
}

// connectAdmin creates the admin client, which connects without TLS from the admin subnet, and waits until every broker
// responds. It logs in only if the brokers have an authorizer.
func (s *Stage) connectAdmin(ctx context.Context, setup *settings) {
	GinkgoHelper()
	keys := protocol.DefaultKeys()
	keys.ListClientConnections = Target().kips().ListRequest().Key()
	options := []kgo.Opt{
		kgo.Dialer(s.adminSubnet.Dialer(netip.Addr{})),
		kgo.ClientID("stage"),
		admin.Versions(protocol.DefaultKeys(), keys),
	}
	listener := labconfig.AdminListener
	if setup.authorizer {
		options = append(options, kgo.SASL(s.login(labconfig.AdminUser)))
	} else {
		listener = s.plaintextListener()
	}
	seeds := strings.Split(s.Bootstrap(listener), ",")
	var err error
	s.client, err = kgo.NewClient(append(options, kgo.SeedBrokers(seeds...))...)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(s.client.Close)
	s.admin, s.kadm = admin.New(s.client), kadm.NewClient(s.client)
	for _, b := range s.brokers {
		Eventually(b.Ping).WithContext(ctx).WithTimeout(30 * time.Second).Should(Succeed())
		// The result is not needed. The request makes the client connect to the broker's advertised address now, so
		// that this connection does not appear later while the spec is counting.
		b.hasConfigs(ctx, nil)
	}
}

// plaintextListener returns the name of the first listener with the protocol PLAINTEXT.
func (s *Stage) plaintextListener() string {
	GinkgoHelper()
	for _, l := range s.node.Listeners {
		if l.Protocol == string(fleet.Plaintext) {
			return l.Name
		}
	}
	Fail("a stage needs a PLAINTEXT listener for its admin client")
	return ""
}

// listener returns the broker's listener with this name, in any case. It fails the spec if there is none.
func (s *Stage) listener(name string) topology.Listener {
	GinkgoHelper()
	var names []string
	for _, l := range s.node.Listeners {
		if strings.EqualFold(l.Name, name) {
			return l
		}
		names = append(names, l.Name)
	}
	Fail(fmt.Sprintf("the broker has no listener %q (there are: %s)", name, strings.Join(names, ", ")))
	return topology.Listener{}
}

// Address returns the broker's IPv6 address if v6 is true, and otherwise its IPv4 address.
func (s *Stage) Address(v6 bool) netip.Addr {
	GinkgoHelper()
	a := s.node.Addr(v6)
	Expect(a.IsValid()).To(BeTrue(), "whether %s has an address of the clients' family (IPv6: %t)", s.node.Name, v6)
	return a
}

// Network returns the client network with this prefix, spelled as it was passed to [Subnet].
func (s *Stage) Network(prefix string) *Network {
	GinkgoHelper()
	n := s.subnets[prefix]
	if n == nil {
		Fail(fmt.Sprintf("the stage has no subnet %q", prefix))
	}
	return n
}

// Node returns the broker's lab node, which has the methods to stop, kill and start the broker.
func (s *Stage) Node() *netlab.Node { return s.node }

// Ping sends a request through the admin client, and returns an error if the broker does not respond.
func (s *Stage) Ping(ctx context.Context) error {
	if len(s.brokers) < 2 {
		return s.client.Ping(ctx)
	}
	_, err := s.requestor().Request(ctx, kmsg.NewPtrApiVersionsRequest())
	return err
}

// Lab returns the stage's lab.
func (s *Stage) Lab() *netlab.Lab { return s.lab }

// CutOff takes down the network interface inside the subnet with this prefix, so that no packet enters or leaves it.
// The subnet's clients keep their sockets open. To partition a broker temporarily, use [Stage.Cut].
func (s *Stage) CutOff(_ context.Context, prefix string) {
	GinkgoHelper()
	ns, err := s.Network(prefix).subnet.Netns()
	Expect(err).NotTo(HaveOccurred())
	Expect(ns.Do(setLinksDown)).To(Succeed())
}

// errNoLink is returned if a subnet has no interface to take down.
var errNoLink = errors.New("the subnet has no link")
