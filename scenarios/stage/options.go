package stage

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Option configures the stage that [New] builds.
type Option func(*settings)

// settings collects the options that were passed to [New].
type settings struct {
	config      map[string]topology.Text
	listeners   []string
	prefixes    []string
	users       []string                      // in addition to the default ones
	links       map[string]*topology.FileLink // by prefix
	exposed     []string                      // the security protocols of the ports on loopback
	authorizer  bool                          // the admin client must log in as a super user
	allowLeaks  bool
	clusterSize int                      // number of brokers; 0 means one standalone broker
	proxyMode   bool                     // the brokers run in front of Apache Kafka
	kafkaConfig map[string]topology.Text // configs of the Kafka nodes in proxy mode
}

// Broker sets keys in the broker's server.properties. Each property is given as key=value. A misspelled key
// fails the spec, and so does one that clients could notice and the target does not apply. Any other key that the
// broker does not know is named in the report.
func Broker(properties ...string) Option {
	return func(s *settings) {
		for _, property := range properties {
			key, value, ok := strings.Cut(property, "=")
			if !ok {
				panic(fmt.Sprintf("stage.Broker: %q is not key=value", property))
			}
			s.config[key] = topology.Text(value)
		}
	}
}

// Listeners replaces the four default listeners (PLAINTEXT on 9092, SSL on 9093, SASL_PLAINTEXT on 9094, SASL_SSL on
// 9095). Each is written as in Kafka's listeners config. The stage's admin client needs one with the protocol
// PLAINTEXT.
func Listeners(listeners ...string) Option {
	return func(s *settings) { s.listeners = listeners }
}

// Subnet adds a client network for each CIDR prefix. Clients can use any address in it. Other functions identify the
// network by the same prefix string.
func Subnet(prefixes ...string) Option {
	return func(s *settings) { s.prefixes = append(s.prefixes, prefixes...) }
}

// Users adds users to the default ones, which are admin, alice and bob. Each has a certificate for CN=NAME, and the
// password NAME-secret. With either, its principal is User:NAME.
func Users(names ...string) Option {
	return func(s *settings) { s.users = append(s.users, names...) }
}

// Link puts a slow or lossy link between the brokers and the client network with this prefix. It adds that network,
// unless [Subnet] has.
func Link(prefix string, link topology.FileLink) Option {
	return func(s *settings) { s.links[prefix] = &link }
}

// Expose gives the broker a listener with this security protocol on a free port of the host's 127.0.0.1, for a service
// that takes only a bootstrap string. [Stage.LoopbackSettings] returns that port. The stage must have one broker.
func Expose(protocol string) Option {
	return func(s *settings) { s.exposed = append(s.exposed, protocol) }
}

// AllowLeaks turns off the check for goroutines and file descriptors that the spec leaves in this process. Use it if
// the code under test keeps some on purpose, such as a log file. The lab is still removed.
func AllowLeaks() Option {
	return func(s *settings) { s.allowLeaks = true }
}

// newSettings applies the options, in such a way that their order matters only for the same config key.
func newSettings(options []Option) *settings {
	s := &settings{config: map[string]topology.Text{}, links: map[string]*topology.FileLink{}}
	Broker(fmt.Sprintf("metrics.listener=0.0.0.0:%d", metricsPort))(s)
	for _, option := range options {
		option(s)
	}
	if _, isSet := s.config["super.users"]; s.authorizer && !isSet {
		s.config["super.users"] = "" // removes the lab's default
	}
	for _, prefix := range slices.Sorted(maps.Keys(s.links)) {
		if !slices.Contains(s.prefixes, prefix) {
			s.prefixes = append(s.prefixes, prefix)
		}
	}
	return s
}
