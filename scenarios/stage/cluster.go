package stage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafka/feature"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

const (
	// clusterName is the name of the cluster that a stage's brokers form.
	clusterName = "brokers"
	// engineNode is the name of the node that runs a cluster's shared engine.
	engineNode = "engine"
	// EngineVersion is the Apache Kafka release that runs behind the brokers with [BeforeKafka].
	EngineVersion = kafkahome.Default
)

// Brokers gives the stage a cluster of count brokers, named broker1, broker2 and so on. They share an engine that runs
// in a separate node. If the target is Apache Kafka, they form a Kafka cluster and there is no engine node.
//
// The Stage that [New] returns addresses the first broker. [Stage.Broker] returns the others.
func Brokers(count int) Option {
	return func(s *settings) { s.clusterSize = count }
}

// BeforeKafka runs the cluster of [Brokers] in proxy mode, in front of Apache Kafka instead of a shared engine. There
// is one Kafka node for each broker, named kafka1, kafka2 and so on.
func BeforeKafka() Option {
	return func(s *settings) { s.proxyMode = true }
}

// nodes returns the nodes of the stage's lab, and the names of its brokers in the order of their node IDs.
func (s *settings) nodes() (nodes map[string]topology.FileNode, brokers []string) {
	if s.clusterSize == 0 {
		return map[string]topology.FileNode{brokerNode: s.nodeDefinition(Target())}, []string{brokerNode}
	}
	nodes = map[string]topology.FileNode{}
	for i := range s.clusterSize {
		name := brokerNode + strconv.Itoa(i+1)
		n := s.nodeDefinition(Target())
		n.Cluster = clusterName
		nodes[name] = n
		brokers = append(brokers, name)
		if s.proxyMode {
			upstream := withFastJVMStart(topology.FileNode{
				Kind: topology.Kafka, Version: EngineVersion, Cluster: clusterName, Config: s.kafkaConfig,
			})
			nodes[topology.Kafka+strconv.Itoa(i+1)] = upstream
		}
	}
	if !s.proxyMode && !Target().IsKafka() {
		nodes[engineNode] = topology.FileNode{Kind: topology.Engine, Cluster: clusterName}
	}
	return nodes, brokers
}

// skipIfKafkaMissing skips a spec that uses [BeforeKafka] if Apache Kafka or Java is not installed.
func (s *settings) skipIfKafkaMissing() {
	if s.proxyMode {
		Product{Kafka: EngineVersion}.skipIfMissing()
	}
}

// Broker returns the Stage that addresses the broker with this node.id. Its requests, connection lists, counts and
// client groups concern only that broker. The lab, the subnets and the fleets are shared.
func (s *Stage) Broker(id int) *Stage {
	GinkgoHelper()
	Expect(id).To(And(BeNumerically(">", 0), BeNumerically("<=", len(s.brokers))),
		"node.id of the broker that the spec requests from the stage")
	return s.brokers[id-1]
}

// All returns one Stage for each broker, in the order of their node IDs. See [Stage.Broker].
func (s *Stage) All() []*Stage { return s.brokers }

// Part returns a node of the stage's lab by name, such as "engine" or "kafka1".
func (s *Stage) Part(name string) *netlab.Node {
	GinkgoHelper()
	n, err := s.lab.Node(name)
	Expect(err).NotTo(HaveOccurred())
	return n
}

// Name returns the name of the broker's node.
func (s *Stage) Name() string { return s.node.Name }

// Cut partitions the broker's node from another node, given by its name, or from a subnet, given by its prefix. No
// packet passes between them until the returned function is called or the spec ends.
func (s *Stage) Cut(ctx context.Context, other string) (heal func(context.Context)) {
	GinkgoHelper()
	if network := s.subnets[other]; network != nil {
		other = network.subnet.Name
	}
	Expect(s.lab.Cut(ctx, s.node.Name, other)).To(Succeed())
	heal = func(ctx context.Context) {
		GinkgoHelper()
		Expect(s.lab.Heal(ctx, s.node.Name, other)).To(Succeed())
	}
	DeferCleanup(heal)
	return heal
}

// nodeFilter returns the Nodes filter that limits an admin request to this broker. It is nil if the stage has only one
// broker.
func (s *Stage) nodeFilter() []int32 {
	if len(s.brokers) < 2 {
		return nil
	}
	return []int32{s.id}
}

// requestor returns a [kmsg.Requestor] that sends requests to this broker through the stage's admin client.
func (s *Stage) requestor() kmsg.Requestor {
	if len(s.brokers) < 2 {
		return s.client
	}
	return brokerRequestor{s.client.Broker(int(s.id))}
}

// Of returns a [kmsg.Requestor] that sends requests to this broker through c, or through the stage's admin client if c
// is nil. Unlike [Stage.Ask], the requestor returns errors instead of failing the spec, so use it where a request may
// fail.
func (s *Stage) Of(c *kgo.Client) kmsg.Requestor {
	if c == nil {
		return s.requestor()
	}
	return brokerRequestor{c.Broker(int(s.id))}
}

// brokerRequestor sends requests to one broker of a cluster.
type brokerRequestor struct{ broker *kgo.Broker }

// Request sends req to the broker, and retries if the connection fails. It does not retry on error codes in the
// response.
func (r brokerRequestor) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return r.broker.RetriableRequest(ctx, req)
}

// Bootstrap returns the host:port of a listener on every broker, separated by commas, as --bootstrap-server expects.
func (s *Stage) Bootstrap(listener string) string {
	GinkgoHelper()
	addresses := make([]string, len(s.brokers))
	for i, b := range s.brokers {
		addresses[i] = fmt.Sprintf("%s:%d", b.node.Name, b.listener(listener).Port)
	}
	return strings.Join(addresses, ",")
}

// PID returns the ID of the broker's process. It fails the spec if the broker is not running.
func (s *Stage) PID(ctx context.Context) int {
	GinkgoHelper()
	return s.pid(ctx)
}

// Faces returns the sorted node IDs of the brokers that this broker advertises in its Metadata response. ("Face" is
// this package's word for a broker in front of a shared engine or of Apache Kafka.)
func (s *Stage) Faces(ctx context.Context) ([]int32, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = []kmsg.MetadataRequestTopic{} // no topics; nil would request all
	resp, err := req.RequestWith(ctx, s.requestor())
	if err != nil {
		return nil, err
	}
	var ids []int32
	for i := range resp.Brokers {
		ids = append(ids, resp.Brokers[i].NodeID)
	}
	slices.Sort(ids)
	return ids, nil
}

// HasUser reports whether the broker has SCRAM credentials for a user.
func (s *Stage) HasUser(ctx context.Context, user string) bool {
	GinkgoHelper()
	ctx, cancel := withGrace(ctx)
	defer cancel()
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	reqUser := kmsg.NewDescribeUserSCRAMCredentialsRequestUser()
	reqUser.Name = user
	req.Users = append(req.Users, reqUser)
	resp, err := req.RequestWith(ctx, s.requestor())
	Expect(err).NotTo(HaveOccurred())
	return len(resp.Results) == 1 && resp.Results[0].ErrorCode == 0
}

// Upgrade sends an UpdateFeatures request that raises metadata.version to the given level. It returns the broker's
// error, or the zero [Refusal] on success.
func (s *Stage) Upgrade(ctx context.Context, level string) Refusal {
	GinkgoHelper()
	featureLevel, err := feature.Parse(level)
	Expect(err).NotTo(HaveOccurred())
	req := kmsg.NewPtrUpdateFeaturesRequest()
	update := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
	update.Feature = feature.MetadataVersion
	update.MaxVersionLevel = featureLevel
	update.UpgradeType = 1 // an upgrade, not a downgrade
	req.FeatureUpdates = append(req.FeatureUpdates, update)
	resp, err := req.RequestWith(ctx, s.requestor())
	Expect(err).NotTo(HaveOccurred())
	refusal := Refusal{Code: resp.ErrorCode, Text: stringOrEmpty(resp.ErrorMessage)}
	for i := range resp.Results {
		if result := &resp.Results[i]; result.ErrorCode != 0 {
			refusal = Refusal{Code: result.ErrorCode, Text: stringOrEmpty(result.ErrorMessage)}
		}
	}
	return refusal
}

// Rewrite sets a key in the broker's server.properties. An empty value removes the key. The change takes effect at the
// broker's next start.
func (s *Stage) Rewrite(key, value string) {
	GinkgoHelper()
	path := filepath.Join(filepath.Dir(s.node.LogPath()), propertiesFile)
	var lines []string
	for line := range strings.Lines(readFile(path)) {
		if !strings.HasPrefix(line, key+"=") {
			lines = append(lines, line)
		}
	}
	if value != "" {
		lines = append(lines, key+"="+value+"\n")
	}
	Expect(os.WriteFile(path, []byte(strings.Join(lines, "")), 0o600)).To(Succeed())
}

// Knock checks that a listener serves new connections. It connects from the subnet with this prefix, sends an
// ApiVersions request, which needs no authentication, and waits for the response to begin. It returns an error if that
// fails or takes more than 5 seconds. The listener must not use TLS.
func (s *Stage) Knock(ctx context.Context, prefix, listener string) error {
	GinkgoHelper()
	const timeout = 5 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	dial := s.Network(prefix).Dialer(netip.Addr{}) // from any of the subnet's addresses
	c, err := dial(ctx, "tcp", fmt.Sprintf("%s:%d", s.node.Name, s.listener(listener).Port))
	if err != nil {
		return err
	}
	defer c.Close() //nolint:errcheck // a failed Close does not change the result of the check
	// When ctx ends, a deadline in the past interrupts the write and the read.
	stopWatching := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	defer stopWatching()
	const correlationID = 0
	request := kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), correlationID)
	_, writeErr := c.Write(request)
	var size [4]byte
	_, readErr := io.ReadFull(c, size[:])
	return errors.Join(writeErr, readErr)
}

// Reach opens and closes a TCP connection from the subnet with this prefix to a node's port. It returns an error if
// that fails or takes more than 2 seconds.
func (s *Stage) Reach(ctx context.Context, prefix, node string, port uint16) error {
	GinkgoHelper()
	const timeout = 2 * time.Second
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	dial := s.Network(prefix).Dialer(netip.Addr{}) // from any of the subnet's addresses
	c, err := dial(ctx, "tcp", fmt.Sprintf("%s:%d", node, port))
	if err != nil {
		return err
	}
	return c.Close()
}

// Told returns the broker addresses (host:port, without duplicates) that this broker advertises to a client of a
// listener. It connects as the given user from the subnet with this prefix. It collects the addresses from three
// responses: Metadata for the topic, DescribeCluster, and FindCoordinator for the consumer group.
func (s *Stage) Told(ctx context.Context, prefix, listener, user, topic, group string) []string {
	GinkgoHelper()
	firstAddress := s.Network(prefix).Addr(0).String()
	client := s.Client(prefix, firstAddress, listener, user)
	defer client.Close()
	requestor := brokerRequestor{client.Broker(int(s.id))}
	var addresses []string
	add := func(host string, port int32) {
		if address := net.JoinHostPort(host, strconv.Itoa(int(port))); !slices.Contains(addresses, address) {
			addresses = append(addresses, address)
		}
	}
	metadataReq := kmsg.NewPtrMetadataRequest()
	reqTopic := kmsg.NewMetadataRequestTopic()
	reqTopic.Topic = new(topic)
	metadataReq.Topics = append(metadataReq.Topics, reqTopic)
	metadataResp, err := metadataReq.RequestWith(ctx, requestor)
	Expect(err).NotTo(HaveOccurred())
	for i := range metadataResp.Brokers {
		add(metadataResp.Brokers[i].Host, metadataResp.Brokers[i].Port)
	}
	clusterResp, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(ctx, requestor)
	Expect(err).NotTo(HaveOccurred())
	for i := range clusterResp.Brokers {
		add(clusterResp.Brokers[i].Host, clusterResp.Brokers[i].Port)
	}
	findReq := kmsg.NewPtrFindCoordinatorRequest()
	findReq.CoordinatorKeys = []string{group}
	findResp, err := findReq.RequestWith(ctx, requestor)
	Expect(err).NotTo(HaveOccurred())
	for i := range findResp.Coordinators {
		if findResp.Coordinators[i].ErrorCode == 0 {
			add(findResp.Coordinators[i].Host, findResp.Coordinators[i].Port)
		}
	}
	return addresses
}

// TryCommand is like [Stage.Command], but the command may fail. It returns the standard output, the standard error and
// the exit status.
func (s *Stage) TryCommand(ctx context.Context, args ...string) (stdout, stderr string, code int) {
	GinkgoHelper()
	binary, err := Binary(ctx)
	Expect(err).NotTo(HaveOccurred())
	var outBuf, errBuf bytes.Buffer
	err = s.lab.Exec(ctx, adminSubnetName, netlab.Command{
		Args: append([]string{binary}, args...), Stdout: &outBuf, Stderr: &errBuf,
	})
	if exitErr, ok := errors.AsType[*exec.ExitError](err); ok {
		return outBuf.String(), errBuf.String(), exitErr.ExitCode()
	}
	Expect(err).NotTo(HaveOccurred())
	return outBuf.String(), errBuf.String(), 0
}
