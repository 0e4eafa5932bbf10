package broker

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/kafka/feature"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// Keys that configure a remote engine, a shared metadata log and the broker's membership in a cluster.
const (
	engineServersKey   = "engine.bootstrap.servers"
	metadataServersKey = "metadata.bootstrap.servers"
	metadataTopicKey   = "metadata.topic"
	supportedLevelKey  = "supported.metadata.version.max"
	heartbeatKey       = "broker.heartbeat.interval.ms"
	sessionKey         = "broker.session.timeout.ms"
)

// DefaultMetadataTopic is the default topic of a shared metadata log.
const DefaultMetadataTopic = "__brokerlab_metadata"

// RemoteCluster is a Kafka cluster that the broker connects to as a client.
type RemoteCluster struct {
	Servers []string            // bootstrap servers as host:port; at least one
	Client  *admin.ClientConfig // TLS and SASL settings
}

// newClient returns a client of the cluster, which the caller must close.
func (r *RemoteCluster) newClient() (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(r.Servers...)}, r.Client.Options...)...)
}

// loadCluster reads the settings of the remote engine, the shared metadata log, heartbeats, the start timeout and
// metadata.version. With a remote engine, it also replaces the default replication factor that [Config.loadGeneral] has
// set.
func (c *Config) loadCluster(l *configLoader, p properties) {
	c.Engine = l.loadRemoteCluster("engine.", engineServersKey, p.EngineServers)
	_, metadataSet := l.settings[metadataServersKey]
	switch {
	case !metadataSet:
		// the engine's cluster stores the log too; both are nil if the engine runs in this process
		c.Metadata = c.Engine
	case len(p.MetadataServers) > 0 && len(p.EngineServers) == 0:
		l.addProblem(metadataServersKey, "a shared metadata log needs a shared engine: set %s too, or leave this empty",
			engineServersKey)
	default:
		c.Metadata = l.loadRemoteCluster("metadata.", metadataServersKey, p.MetadataServers)
	}
	c.MetadataTopic = p.MetadataTopic
	if reason := checkMetadataTopic(p.MetadataTopic); reason != "" {
		l.addProblem(metadataTopicKey, "%q %s", p.MetadataTopic, reason)
	}
	c.Heartbeat = time.Duration(p.Heartbeat) * time.Millisecond
	c.Session = time.Duration(p.Session) * time.Millisecond
	c.StartTimeout = time.Duration(p.StartTimeout) * time.Millisecond
	if c.Heartbeat >= c.Session {
		l.addProblem(heartbeatKey, "%d must be less than %s, which is %d", p.Heartbeat, sessionKey, p.Session)
	}
	c.loadLevels(l, p)
	if c.Engine == nil && !l.offline { // a lab adds its engine after the offline check
		l.checkOtherVoters(c.NodeID)
	}
	if c.Engine == nil {
		return
	}
	c.DefaultReplicationFactor = -1 // -1 selects the engine's default
	if _, factorSet := l.settings["default.replication.factor"]; factorSet {
		c.DefaultReplicationFactor = int16(p.DefaultReplicationFactor)
	}
}

// checkOtherVoters refuses the configuration of one node among several, for a broker without a remote engine. Each such
// node would form a cluster of its own.
func (l *configLoader) checkOtherVoters(nodeID int32) {
	const votersKey, serversKey = "controller.quorum.voters", "controller.quorum.bootstrap.servers"
	refuse := func(key string) {
		l.addProblem(key, "%s names other nodes, but this broker would form a cluster of its own: "+
			"run one broker with --set %s=, or share topics with %s", l.settings[key].value, key, engineServersKey)
	}
	isOther := func(voter string) bool { return !strings.HasPrefix(voter, fmt.Sprint(nodeID, "@")) }
	if slices.ContainsFunc(kafkaconfig.SplitList(l.settings[votersKey].value), isOther) {
		refuse(votersKey)
	}
	servers := kafkaconfig.SplitList(l.settings[serversKey].value)
	isOnlyBroker := l.settings["process.roles"].value == "broker"
	if len(servers) > 1 || len(servers) == 1 && isOnlyBroker {
		refuse(serversKey)
	}
}

// loadLevels reads the highest metadata.version that the broker supports, and the metadata.version of a new cluster. An
// explicit metadata.version above the supported level is a problem, whereas the default version is lowered to the
// supported level.
func (c *Config) loadLevels(l *configLoader, p properties) {
	c.SupportedLevel = feature.Latest
	if p.SupportedLevel != "" {
		level, err := feature.Parse(p.SupportedLevel)
		if err != nil {
			l.addProblem(supportedLevelKey, "%w", err)
			return
		}
		c.SupportedLevel = level
	}
	c.MetadataVersion = p.MetadataVersion
	level, err := newClusterLevel(p.MetadataVersion)
	_, versionSet := l.settings["metadata.version"]
	switch {
	case err != nil:
		l.addProblem("metadata.version", "%w", err)
	case level <= c.SupportedLevel: // the version is supported
	case versionSet:
		l.addProblem("metadata.version", "%s is above %s, which is %s",
			p.MetadataVersion, supportedLevelKey, feature.Name(c.SupportedLevel))
	default:
		c.MetadataVersion = feature.Name(c.SupportedLevel)
	}
}

// checkMetadataTopic returns the reason why name is not valid for the metadata topic, or "". The length limit is below
// Kafka's, to leave room for the suffixes of the heartbeat and snapshot topics.
func checkMetadataTopic(name string) string {
	const maxLength = 200
	isLegal := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' || r == '_' || r == '-'
	}
	switch {
	case name == "" || name == "." || name == ".." || len(name) > maxLength:
		return "is not a valid topic name (allowed: 1 to " + strconv.Itoa(maxLength) + " characters)"
	case strings.ContainsFunc(name, func(r rune) bool { return !isLegal(r) }):
		return "is not a valid topic name (allowed: letters, digits, dot, underscore, dash)"
	case name == "__cluster_metadata":
		return "is reserved for Kafka's metadata log"
	}
	return ""
}

// loadRemoteCluster reads the TLS and SASL settings of a remote cluster, which are Kafka's client properties with the
// given prefix. serversKey is the name of the property from which the servers were read, for messages. The result is
// nil if there are no servers or the client properties are invalid. Without servers, each client property that is set
// causes a warning.
func (l *configLoader) loadRemoteCluster(prefix, serversKey string, servers []string) *RemoteCluster {
	for _, s := range servers {
		l.checkServer(serversKey, s)
	}
	clientProperties := map[string]string{}
	for name, s := range l.settings {
		if clientKey, ok := strings.CutPrefix(name, prefix); ok && isClientSecurityProperty(clientKey) {
			if len(servers) == 0 {
				l.warnNoEffect(name, "has no effect without %s", serversKey)
			}
			clientProperties[clientKey] = s.value
		}
	}
	if len(servers) == 0 {
		return nil
	}
	client, err := admin.NewClientConfig(clientProperties)
	for _, e := range splitErrors(err) {
		name, text := serversKey, e.Error()
		if propertyErr, ok := errors.AsType[*admin.PropertyError](e); ok {
			name, text = prefix+propertyErr.Key, propertyErr.Err.Error()
		}
		l.addProblem(name, "%s", text)
	}
	if err != nil {
		return nil
	}
	for _, warning := range client.Warnings {
		// If the warning starts with a client property's name, restore the prefix that the user wrote.
		if name, _, _ := strings.Cut(warning, " "); clientProperties[name] != "" {
			warning = prefix + warning
		}
		l.warnings = append(l.warnings, warning)
	}
	return &RemoteCluster{Servers: servers, Client: client}
}

// checkServer checks that an entry of a bootstrap server list has the form host:port.
func (l *configLoader) checkServer(key, server string) {
	host, portText, err := net.SplitHostPort(server)
	portNumber, portErr := strconv.ParseUint(portText, 10, 16)
	if err != nil || host == "" || portErr != nil || portNumber == 0 {
		l.addProblem(key, "invalid address %q (expected host:port, with an IPv6 address in brackets)", server)
	}
}

// isClientSecurityProperty reports whether name is a Kafka client property that configures TLS or SASL.
func isClientSecurityProperty(name string) bool {
	return name == "security.protocol" || strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, "sasl.")
}

// isRemoteClientKey reports whether key configures TLS or SASL for the connection to a remote engine or metadata log.
func isRemoteClientKey(key string) bool {
	for _, prefix := range []string{"engine.", "metadata."} {
		if clientKey, ok := strings.CutPrefix(key, prefix); ok && isClientSecurityProperty(clientKey) {
			return true
		}
	}
	return false
}

// isHiddenTopic reports whether a topic name is reserved for brokerlab's metadata log, and so hidden from clients. The
// reserved names are those that start with [DefaultMetadataTopic], and the configured metadata topic with its heartbeat
// and snapshot topics.
func (c *Config) isHiddenTopic(topic string) bool {
	// In Kafka, topic names that differ only in "." and "_" collide. Hide the colliding names too, because Kafka's
	// error for creating such a topic would reveal the hidden topic.
	topic = strings.ReplaceAll(topic, ".", "_")
	if strings.HasPrefix(topic, DefaultMetadataTopic) {
		return true
	}
	suffix, ok := strings.CutPrefix(topic, strings.ReplaceAll(c.MetadataTopic, ".", "_"))
	return ok && c.MetadataTopic != "" && slices.Contains([]string{"", "_heartbeats", "_snapshots"}, suffix)
}

// isSensitive reports whether a property holds a secret. Unknown TLS and SASL properties of a remote cluster count as
// secrets.
func isSensitive(name string) bool {
	if c, ok := kafkaconfig.Lookup(name); ok {
		return c.Sensitive()
	}
	if isRemoteClientKey(name) {
		_, clientKey, _ := strings.Cut(name, ".") // removes "engine." or "metadata."
		c, ok := kafkaconfig.Lookup(clientKey)
		return !ok || c.Sensitive()
	}
	return false
}
