package netlab

import (
	"cmp"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"hash"
	"maps"
	"math"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaagent"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab/internal/endpoint"
	"github.com/brokerlab/brokerlab/netlab/internal/localize"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Listeners that the lab adds to a Kafka node. They use TLS with the nodes' certificates, so brokers and controllers
// authenticate each other regardless of the listeners in the lab file. Kernel accounting does not count their
// connections.
const (
	controllersListener = "LAB_CONTROLLERS"
	brokersListener     = "LAB_BROKERS"
)

// KafkaListenerNames returns the names of the listeners of a node of kind kafka, including those that the lab adds.
func KafkaListenerNames(n *topology.Node) []string {
	names := []string{controllersListener, brokersListener}
	for _, l := range endpoint.Listeners(n) {
		names = append(names, l.Name)
	}
	return names
}

// kafkaReadyMessage is logged by Kafka when it has finished starting. Its ports open earlier, while the cluster still
// has no broker to place a topic on.
const kafkaReadyMessage = "Kafka Server started"

// agentJar is the file name of the Java agent that lists a node's connections. The JVM loads it at startup, so listing
// needs no attach tool.
const agentJar = "agent.jar"

// kafkaKind runs Apache Kafka in KRaft's combined mode: each node is a broker and a controller.
type kafkaKind struct{}

// prepare writes the node's logging configuration, Java agent and server.properties.
func (kafkaKind) prepare(dir labDir, s *labState, n *topology.Node, _ string) error {
	config := dir.serverDefaults(s.Lab, n)
	cluster := newKafkaCluster(s.Lab, n)
	maps.Copy(config, cluster.defaultConfig(n))
	maps.Copy(config, n.Config)
	listeners := endpoint.Listeners(n)
	if config["inter.broker.listener.name"] == brokersListener && n.Config["security.inter.broker.protocol"] == "" {
		listeners = append(listeners, cluster.internalListener(n, brokersListener))
	}
	addListenerConfigs(config, n, listeners)
	cluster.addRequiredConfigs(config, n)
	if err := kafkahome.WriteDebugLogging(dir.path("nodes", n.Name), n.Logs); err != nil {
		return err
	}
	if err := writeSecret(dir.path("nodes", n.Name, agentJar), kafkaagent.Jar()); err != nil {
		return err
	}
	return dir.writeServerProperties(s.Lab, n, config)
}

// command returns the Java command line of the Kafka server, with a setup command that formats the log directories if
// they are not formatted yet.
func (kafkaKind) command(dir labDir, s *labState, n *topology.Node) (program, error) {
	kafka, err := findKafkaHome(n)
	if err != nil {
		return program{}, err
	}
	getenv := kafkaGetenv(n)
	options := append(kafkahome.Options(getenv), "-javaagent:"+dir.path("nodes", n.Name, agentJar))
	if s.KafkaRecording != "" {
		options = kafkahome.RecordingOptions(s.KafkaRecording)
	}
	readyMessage := ""
	// A custom logging configuration may omit the ready message, so wait for that message only with the lab's
	// configuration.
	if getenv("KAFKA_LOG4J_OPTS") == "" {
		options = append(options, kafka.LoggingOption(dir.path("nodes", n.Name)))
		readyMessage = kafkaReadyMessage
	} else if len(n.Logs) > 0 {
		return program{}, fmt.Errorf(
			"node %s has logs, but KAFKA_LOG4J_OPTS replaces the lab's logging: remove one of them", n.Name,
		)
	}
	propertiesPath := dir.serverPropertiesPath(n)
	withNodeJava := func(args []string) []string {
		args[0] = kafkahome.Program("java", getenv)
		return args
	}
	return program{
		args:         withNodeJava(kafka.JavaWith(options, kafkahome.Server, propertiesPath)),
		env:          nodeEnv(n),
		readyMessage: readyMessage,
		setupCommands: func() ([][]string, error) {
			dirs, err := dir.checkedDataDirs(s.Lab, n)
			if err != nil {
				return nil, err
			}
			needsFormat, err := dirs.markUnformatted()
			if err != nil || !needsFormat {
				return nil, err
			}
			scramArgs, err := scramFormatArgs(s.Lab)
			if err != nil {
				return nil, err
			}
			format := kafka.FormatCommand(propertiesPath, dirs.clusterID, n.Release, scramArgs...)
			return [][]string{withNodeJava(format)}, nil
		},
	}, nil
}

// kafkaGetenv returns a function that looks up an environment variable for a Kafka node: first under the node's "env"
// key, then in this process's environment.
func kafkaGetenv(n *topology.Node) func(string) string {
	return func(key string) string { return cmp.Or(n.Env[key], os.Getenv(key)) }
}

// findKafkaHome returns the Kafka release that a node runs.
func findKafkaHome(n *topology.Node) (kafkahome.Home, error) {
	if n.Home != "" {
		return kafkahome.At(n.Home)
	}
	return kafkahome.Find(n.Version)
}

// scramFormatArgs returns the "kafka-storage format" arguments that create SCRAM credentials for the lab's users. It
// leaves out users with a separate SASL login, and all users if the lab has a user file. It salts the passwords itself,
// so that none appears on a command line.
func scramFormatArgs(lab *topology.Lab) ([]string, error) {
	const iterations, saltBytes = 4096, 16
	var args []string
	for _, u := range lab.Users {
		mayBeInUserFile := lab.UserFile != "" && u.Name != localize.NodeUser
		if u.Login != "" || mayBeInUserFile {
			// kafka-storage cannot parse arbitrary login names, or take the thousands of users that a user file may
			// hold. These users get their credentials once the lab is up.
			continue
		}
		for _, mechanism := range []struct {
			name string
			new  func() hash.Hash
			size int
		}{{"SCRAM-SHA-256", sha256.New, sha256.Size}, {"SCRAM-SHA-512", sha512.New, sha512.Size}} {
			salt := make([]byte, saltBytes)
			_, _ = rand.Read(salt) // never fails
			salted, err := pbkdf2.Key(mechanism.new, u.Password, salt, iterations, mechanism.size)
			if err != nil {
				return nil, fmt.Errorf("salt the password of %s: %w", u.Name, err)
			}
			args = append(args, "--add-scram", fmt.Sprintf("%s=[name=%s,iterations=%d,salt=%q,saltedpassword=%q]",
				mechanism.name, u.Name, iterations,
				base64.StdEncoding.EncodeToString(salt), base64.StdEncoding.EncodeToString(salted)))
		}
	}
	return args, nil
}

// kafkaCluster holds the Kafka nodes of one KRaft quorum, and the proxy brokers in front of them.
type kafkaCluster struct {
	lab     string
	name    string
	nodes   []*topology.Node
	proxies []*topology.Node
}

// newKafkaCluster returns the cluster that n belongs to.
func newKafkaCluster(lab *topology.Lab, n *topology.Node) kafkaCluster {
	// Lab.With returns the nodes of one kind in n's cluster.
	kafkaNodes := lab.With(n, topology.Kafka)
	proxyBrokers := lab.With(n, topology.Broker)
	return kafkaCluster{lab: lab.Name, name: n.ClusterName(), nodes: kafkaNodes, proxies: proxyBrokers}
}

// isSingleNode reports whether the cluster has only one Kafka node. Such a node connects to itself over loopback.
func (c kafkaCluster) isSingleNode() bool { return len(c.nodes) == 1 }

// id returns the cluster ID. It is derived from the names of the lab and the cluster, so it is the same on all nodes
// and each time that the lab is built.
func (c kafkaCluster) id() string {
	sum := sha256.Sum256([]byte(c.lab + "/" + c.name))
	// The encoded ID must not begin with a hyphen, or it would look like a flag.
	sum[0] &= 0x7f
	return base64.RawURLEncoding.EncodeToString(sum[:16]) // a cluster ID is a UUID, which has 16 bytes
}

// host returns the host name at which the cluster's nodes reach n.
func (c kafkaCluster) host(n *topology.Node) string {
	if c.isSingleNode() {
		return "localhost"
	}
	return n.Name
}

// internalListener returns n's controllersListener or brokersListener, as selected by name. Starting at 9990, the first
// port that the node does not otherwise use goes to the controller listener, and the second to the broker listener.
func (c kafkaCluster) internalListener(n *topology.Node, name string) topology.Listener {
	const firstPort = 9990
	port := uint16(firstPort)
	skipUsedPorts := func() {
		for slices.Contains(n.Ports, port) {
			port++
		}
	}
	skipUsedPorts()
	if name == brokersListener {
		port++
		skipUsedPorts()
	}
	l := topology.Listener{Name: name, Protocol: "SSL", Port: port}
	if c.isSingleNode() {
		l.Host = "localhost"
	}
	return l
}

// defaultConfig returns the defaults that a Kafka node gets in addition to [labDir.serverDefaults]. The lab file can
// override them.
func (c kafkaCluster) defaultConfig(n *topology.Node) map[string]string {
	var voters []string
	for _, node := range c.nodes {
		port := c.internalListener(node, controllersListener).Port
		address := net.JoinHostPort(c.host(node), strconv.Itoa(int(port)))
		voters = append(voters, node.Config["node.id"]+"@"+address)
	}
	const maxReplicas = 3
	replicas := strconv.Itoa(min(len(c.nodes), maxReplicas))
	config := map[string]string{
		"process.roles":                                    "broker,controller",
		"controller.listener.names":                        controllersListener,
		"controller.quorum.voters":                         strings.Join(voters, ","),
		"default.replication.factor":                       replicas,
		"offsets.topic.replication.factor":                 replicas,
		"transaction.state.log.replication.factor":         replicas,
		"transaction.state.log.min.isr":                    "1",
		"share.coordinator.state.topic.replication.factor": replicas,
		"share.coordinator.state.topic.min.isr":            "1",
		"group.initial.rebalance.delay.ms":                 "0",
	}
	if n.Config["security.inter.broker.protocol"] == "" {
		config["inter.broker.listener.name"] = brokersListener
	}
	for _, name := range []string{controllersListener, brokersListener} {
		prefix := serverconfig.Prefix(name)
		config[prefix+"ssl.client.auth"] = "required"
		config[prefix+"ssl.principal.mapping.rules"] = "DEFAULT"
	}
	return config
}

// addRequiredConfigs extends configs that the lab file may have set, so that the cluster still works. It adds the
// controller listener, makes the Kafka nodes and proxy brokers super users, and exempts their addresses from
// max.connections.per.ip. A single Kafka node connects to itself over loopback, so 127.0.0.1 is exempted in place of
// its own addresses.
func (c kafkaCluster) addRequiredConfigs(config map[string]string, n *topology.Node) {
	controllerListener := c.internalListener(n, controllersListener)
	address := net.JoinHostPort(controllerListener.Host, strconv.Itoa(int(controllerListener.Port)))
	config["listeners"] += fmt.Sprintf(",%s://%s", controllerListener.Name, address)
	protocols := splitList(config["listener.security.protocol.map"])
	protocols = appendIfMissing(protocols, controllerListener.Name+":", controllerListener.Protocol)
	config["listener.security.protocol.map"] = strings.Join(protocols, ",")
	superUsers := append(strings.Split(config["super.users"], ";"), n.Peers...)
	overrides := splitList(config["max.connections.per.ip.overrides"])
	exemptFromLimit := func(a netip.Addr) {
		overrides = appendIfMissing(overrides, strings.ToUpper(a.String())+":", strconv.Itoa(math.MaxInt32))
	}
	for _, node := range c.nodes {
		superUsers = append(superUsers, "User:CN="+node.Name)
		if !c.isSingleNode() {
			for _, a := range slices.Concat(node.Addresses, node.Spare) {
				exemptFromLimit(a)
			}
		}
	}
	if c.isSingleNode() {
		exemptFromLimit(netip.AddrFrom4([4]byte{127, 0, 0, 1}))
	}
	for _, proxy := range c.proxies {
		superUsers = append(superUsers, proxyPrincipal(n, proxy))
		for _, a := range slices.Concat(proxy.Addresses, proxy.Spare) {
			exemptFromLimit(a)
		}
	}
	config["super.users"] = strings.TrimPrefix(strings.Join(superUsers, ";"), ";")
	config["max.connections.per.ip.overrides"] = strings.Join(overrides, ",")
}
