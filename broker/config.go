package broker

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/internal/provider"
	"github.com/brokerlab/brokerlab/broker/internal/quota"
	"github.com/brokerlab/brokerlab/broker/internal/sasl"
	"github.com/brokerlab/brokerlab/internal/kafka/jaas"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// Protocol is the name of a security protocol, as in Kafka's listener.security.protocol.map.
type Protocol string

// The security protocols.
const (
	Plaintext     Protocol = "PLAINTEXT"
	SSL           Protocol = "SSL"
	SASLPlaintext Protocol = "SASL_PLAINTEXT"
	SASLSSL       Protocol = "SASL_SSL"
)

// TLS reports whether the protocol is encrypted with TLS.
func (p Protocol) TLS() bool { return p == SSL || p == SASLSSL }

// SASL reports whether clients authenticate with SASL.
func (p Protocol) SASL() bool { return p == SASLPlaintext || p == SASLSSL }

// Config is a broker's complete configuration. [LoadConfig] builds it from properties: it validates them, fills in
// defaults and loads the key stores. [ConfigReference] prints the meaning of each property. A Config must not be
// modified after it is passed to [New].
type Config struct {
	NodeID int32
	// if empty, the ID comes from a remote engine or the data directory, or is generated
	ClusterID                string
	Rack                     string
	Listeners                []ListenerConfig // at least one; controller listeners are omitted
	InterBrokerListener      string           // the Name of an element of Listeners
	LogDirs                  []string         // only the first is used; if empty, the broker stores nothing on disk
	NumIOThreads             int
	QueuedRequests           int   // queued.max.requests; 0 means no limit
	FetchMaxBytes            int32 // fetch.max.bytes; 0 means Kafka's default
	Backlog                  int
	MaxRequestBytes          int
	IdleTimeout              time.Duration      // connections.max.idle.ms; 0 means no timeout
	Window                   quota.Window       // window over which rates are measured; zero means Kafka's default
	PerIPOverrides           map[netip.Addr]int // max.connections.per.ip.overrides, with host names resolved
	FailedAuthDelay          time.Duration
	Authorizer               string // Kafka's class name of the authorizer; empty means no authorizer
	AllowEveryone            bool
	SuperUsers               []string // principals in the form Type:name
	AutoCreateTopics         bool
	DisableTopicDeletion     bool // delete.topic.enable=false
	AllowUnenforcedQuotas    bool
	NumPartitions            int32
	DefaultReplicationFactor int16
	SyncWrites               bool // sync each batch to disk (log.flush.interval.messages=1)
	MetadataVersion          string
	MetricsListener          string        // host:port; empty disables the metrics listener
	KernelAccounting         string        // "auto", "require", "off" or "lab:<socket>"
	StoreWatch               time.Duration // how often key and trust store files are checked; 0 means never
	APIsEnabled              bool
	ListClientConnectionsKey int16
	PushConfigKey            int16
	ConfigPolicy             string        // client.config.policy.class.name; empty disables PushConfig
	ConfigPolicyTimeout      time.Duration // how long a push waits for the policy; 0 means the default of five seconds

	Engine        *RemoteCluster // cluster that stores topics and records; nil means an engine in this process
	Metadata      *RemoteCluster // cluster that stores a shared metadata log; nil means a private log
	MetadataTopic string         // topic of a shared metadata log; empty means [DefaultMetadataTopic]
	Heartbeat     time.Duration  // heartbeat interval; 0 means Kafka's default
	Session       time.Duration  // broker session timeout; 0 means Kafka's default
	// limits the wait for remote clusters, and then for registration; 0 means Kafka's default
	StartTimeout   time.Duration
	SupportedLevel int16 // highest supported metadata.version; 0 means the latest

	Properties map[string]string // every property that was set, with overrides applied
	Ignored    []string          // the sorted keys of the Kafka properties that are set but that brokerlab ignores
	Warnings   []string          // logged when the broker starts
	EmptyFile  bool              // whether a configuration file was read and contained no properties

	jaas *jaas.File // the JAAS file, kept for listeners that are changed or added later; may be nil
	// ipv4Only is set if a container's configuration gives the JVM java.net.preferIPv4Stack.
	ipv4Only bool
}

// ListenerConfig is the configuration of one listener, with its listener.name.<name>.* overrides applied.
type ListenerConfig struct {
	Name           string // the listener's name, in upper case
	Protocol       Protocol
	Host           string // empty, 0.0.0.0 and :: mean all addresses; an IPv6 address has no brackets
	Port           int    // 0 lets the kernel choose the port
	AdvertisedHost string // empty means Host, or the machine's name if Host is empty or a wildcard
	AdvertisedPort int    // 0 means the bound port
	Threads        int
	MaxAuthFrame   int
	TLS            *tls.Config              // nil without TLS
	Principals     *sasl.Mapper             // maps client certificates to principals; nil without TLS
	Mechanisms     []string                 // enabled SASL mechanisms
	Plain          map[string]string        // passwords of the PLAIN users, keyed by user name
	MaxReauth      map[string]time.Duration // session lifetime per mechanism; no entry means no limit
}

// PropertyError describes a problem with one property of a configuration.
type PropertyError struct {
	Where string // where the key is set, such as "server.properties:12" or "--set"; "" if there is no location
	Key   string
	Err   error

	storeFile string // the key or trust store that could not be loaded, if any
}

func (e *PropertyError) Error() string {
	if e.Where == "" {
		return fmt.Sprintf("%s: %v", e.Key, e.Err)
	}
	return fmt.Sprintf("%s: %s: %v", e.Where, e.Key, e.Err)
}

func (e *PropertyError) Unwrap() error { return e.Err }

// LoadConfig reads a broker's configuration from the file at path, and then applies the key=value overrides. If path is
// empty, no file is read. If strict is set, an unknown key is an error instead of a warning.
//
// The file is a server.properties, the environment file or Compose file of a Kafka container, or the output of
// kafka-configs.sh --describe --all. Config providers, variables and the JAAS file of KAFKA_OPTS are resolved in this
// process. Key and trust stores are loaded too, so a missing store is reported here and not when the broker starts.
//
// The error joins the problems that were found, each a [*PropertyError] with its file, line and key. If the file cannot
// be read or parsed, or is not a broker configuration (a client's properties, for example), there is a single error
// that explains this. The values of password properties are left out of errors.
func LoadConfig(path string, overrides []string, strict bool) (*Config, error) {
	return LoadServiceConfig(path, "", overrides, strict)
}

// LoadServiceConfig is like [LoadConfig], for a file with several brokers. service is the name of a Compose service, or
// a broker ID in the output of kafka-configs.sh.
func LoadServiceConfig(path, service string, overrides []string, strict bool) (*Config, error) {
	return loadConfig(path, service, overrides, strict, false)
}

// LoadEnvironmentConfig is like [LoadServiceConfig], and also reads this process's KAFKA_* variables as Apache's or
// Bitnami's container image does. They replace the values of the file, and the overrides replace both.
func LoadEnvironmentConfig(path, service string, overrides []string, strict bool) (*Config, error) {
	return loadConfig(path, service, overrides, strict, true)
}

func loadConfig(path, service string, overrides []string, strict, withEnvironment bool) (*Config, error) {
	l := &configLoader{settings: map[string]setting{}}
	emptyFile := false
	if path != "" {
		err := l.readFile(path, service)
		if notBroker, ok := errors.AsType[*serverconfig.NotBrokerError](err); ok && notBroker.Empty {
			emptyFile = true
			l.warnings = append(l.warnings, l.file+" has no properties: only the overrides and the defaults apply")
		} else if err != nil {
			return nil, err
		}
	}
	if withEnvironment {
		if err := l.readEnvironment(); err != nil {
			return nil, err
		}
	}
	l.readJavaOptions()
	l.readOverrides(overrides)
	// stop here, because validating without the unresolved values would report misleading problems
	if !l.resolveValues() {
		return nil, l.joinProblems()
	}
	c := l.load(strict)
	if len(l.problems) > 0 {
		return nil, l.joinProblems()
	}
	c.EmptyFile = emptyFile
	return c, nil
}

// configLoader holds the state of loading one configuration: the settings, and the problems and warnings found so far.
type configLoader struct {
	file     string
	settings map[string]setting
	problems []*PropertyError
	warnings []string
	noEffect map[string]IneffectiveProperty
	offline  bool             // if set, host names are not looked up
	jaas     *jaas.File       // the JAAS file, or nil
	ipv4Only bool             // a source gives the JVM java.net.preferIPv4Stack
	resolved *provider.Result // the result of resolving config providers, or nil

	damaged []*PropertyError // values that lack their backslashes; they are reported only to explain other problems
}

// load builds a Config from the settings. The Config is valid only if l.problems is empty afterwards. If strict is set,
// an unknown key is a problem instead of a warning.
func (l *configLoader) load(strict bool) *Config {
	c := &Config{Properties: l.values(), jaas: l.jaas, ipv4Only: l.ipv4Only}
	var p properties
	l.decode(&p, scope{})
	c.loadGeneral(l, p)
	controllers := l.controllerListeners(p)
	// validates the listener properties without a prefix, even if every listener overrides them
	l.decode(&listenerProperties{}, scope{})
	c.Listeners = l.loadListeners(p, controllers)
	c.InterBrokerListener = l.interBrokerListener(p, c.Listeners)
	c.loadLimits(l, p)
	c.loadCluster(l, p)
	l.warnOfZooKeeperSettings()
	l.classifyKeys(c, controllers, strict)
	c.Warnings = append(c.Warnings, l.warnings...)
	slices.Sort(c.Ignored)
	return c
}

// loadGeneral sets and validates the fields of c that have no loader of their own: the node and cluster IDs, the log
// directories, request handling, authorization, topic defaults and brokerlab's own settings. It also calls
// [Config.loadConfigPush]. Problems and warnings are recorded in l.
func (c *Config) loadGeneral(l *configLoader, p properties) {
	c.NodeID = p.NodeID
	if brokerID, brokerIDSet := l.settings["broker.id"]; brokerIDSet {
		// broker.id is the deprecated name of node.id, and applies if node.id is not set.
		_, nodeIDSet := l.settings["node.id"]
		switch {
		case p.BrokerID == -1: // in ZooKeeper mode, -1 made Kafka generate an ID
			if !nodeIDSet {
				l.warn("broker.id", "-1 does not generate an ID: the broker's ID is %d", c.NodeID)
			}
		case !nodeIDSet:
			c.NodeID = p.BrokerID
		case p.BrokerID != p.NodeID:
			l.addProblem("broker.id",
				"node.id and broker.id must be the same, but are %d and %s; broker.id is deprecated",
				p.NodeID, brokerID.value)
		}
	}
	if c.NodeID < 0 {
		l.addProblem("broker.id", "must be at least 0")
	}
	c.ClusterID = p.ClusterID
	c.Rack = p.Rack
	if strings.ContainsFunc(c.ClusterID, func(r rune) bool { return r <= ' ' || r > '~' }) {
		l.addProblem("cluster.id", "%q must contain only visible ASCII characters", c.ClusterID)
	}
	c.LogDirs = p.LogDirs
	if len(c.LogDirs) == 0 {
		c.LogDirs = p.LogDir
	}
	c.FetchMaxBytes = p.FetchMaxBytes
	c.NumIOThreads = p.NumIOThreads
	c.QueuedRequests = p.QueuedRequests
	c.Backlog = p.Backlog
	c.MaxRequestBytes = p.MaxRequestBytes
	c.FailedAuthDelay = time.Duration(p.FailedAuthDelay) * time.Millisecond
	c.IdleTimeout = l.parseTimeout("connections.max.idle.ms", p.IdleTimeout)
	if c.IdleTimeout > 0 && c.FailedAuthDelay >= c.IdleTimeout {
		l.addProblem("connection.failed.authentication.delay.ms",
			"%d must be less than connections.max.idle.ms, which is %d", p.FailedAuthDelay, p.IdleTimeout)
	}
	c.Authorizer = l.parseAuthorizer(p.Authorizer)
	c.AllowEveryone = p.AllowEveryone
	c.SuperUsers = l.parseSuperUsers(p.SuperUsers)
	c.AutoCreateTopics = p.AutoCreateTopics
	c.DisableTopicDeletion = !p.DeleteTopics
	c.AllowUnenforcedQuotas = p.AllowUnenforcedQuotas
	c.NumPartitions = p.NumPartitions
	c.DefaultReplicationFactor = 1
	if p.DefaultReplicationFactor != 1 && len(p.EngineServers) == 0 {
		l.warn("default.replication.factor",
			"replication factor %d is not possible with one broker; topics get 1 replica", p.DefaultReplicationFactor)
	}
	c.SyncWrites = p.FlushInterval == 1
	c.MetricsListener = p.MetricsListener
	c.KernelAccounting = p.KernelAccounting
	l.checkAddress("metrics.listener", p.MetricsListener)
	socket, isLab := strings.CutPrefix(p.KernelAccounting, "lab:")
	isLabWithSocket := isLab && socket != ""
	if !isLabWithSocket && !slices.Contains([]string{"auto", "require", "off"}, p.KernelAccounting) {
		l.addProblem("kernel.accounting", "%q is not one of auto, require, off, lab:<socket>", p.KernelAccounting)
	}
	c.APIsEnabled = p.APIsEnabled
	c.StoreWatch = time.Duration(p.StoreWatch) * time.Millisecond
	if p.StoreWatch < 0 {
		l.addProblem("brokerlab.ssl.store.watch.ms", "%d must not be negative; 0 disables it", p.StoreWatch)
	}
	c.ListClientConnectionsKey = l.checkAPIKey("list.client.connections.api.key", p.ListClientConnectionsKey)
	c.PushConfigKey = l.checkAPIKey("push.config.api.key", p.PushConfigKey)
	c.loadConfigPush(l, p)
}

// values returns the value of each setting, without its location.
func (l *configLoader) values() map[string]string {
	values := make(map[string]string, len(l.settings))
	for key, s := range l.settings {
		values[key] = s.value
	}
	return values
}

// setting is a property's value and the location where it was set.
type setting struct {
	value         string
	location      string
	line          int    // line in the file; overrides are numbered from afterAllLines
	unknownReason string // why the value is not known, or "" if it is known
}

// addProblem records an error about a key. If the key is not set, the error's location is the file's name.
func (l *configLoader) addProblem(key, format string, args ...any) {
	where := l.file
	if s, ok := l.settings[key]; ok {
		where = s.location
	}
	l.problems = append(l.problems, &PropertyError{
		Where: where, Key: key, Err: l.redact(key, fmt.Errorf(format, args...)),
	})
}

// redact returns err without the values that a config provider supplied for key. Errors about passwords and JAAS
// configs are returned unchanged, because they do not quote the value.
func (l *configLoader) redact(key string, err error) error {
	redacted := l.resolved.Hide(key, err.Error())
	isSecret := strings.HasSuffix(key, ".password") || strings.HasSuffix(key, "sasl.jaas.config")
	if redacted != err.Error() && !isSecret {
		return errors.New(redacted)
	}
	return err
}

// warn records a warning about a key. If the key is not set, the warning's location is the file's name.
func (l *configLoader) warn(key, format string, args ...any) {
	e := PropertyError{Where: l.file, Key: key, Err: l.redact(key, fmt.Errorf(format, args...))}
	if s, ok := l.settings[key]; ok {
		e.Where = s.location
	}
	l.warnings = append(l.warnings, e.Error())
}

// warnNoEffect records a warning that a key has no effect.
func (l *configLoader) warnNoEffect(key, format string, args ...any) {
	l.warn(key, format, args...)
	l.markNoEffect(key, IneffectiveProperty{})
}

// markNoEffect stores p with the most recently recorded warning as the reason why key has no effect, unless the key has
// a reason already.
func (l *configLoader) markNoEffect(key string, p IneffectiveProperty) {
	if l.noEffect == nil {
		l.noEffect = map[string]IneffectiveProperty{}
	}
	p.Warning = l.warnings[len(l.warnings)-1]
	l.noEffect[key] = cmp.Or(l.noEffect[key], p)
}

// checkAPIKey returns apiKey as an int16. If apiKey is not between 1 and 32767, checkAPIKey also records a problem with
// the named property.
func (l *configLoader) checkAPIKey(name string, apiKey int32) int16 {
	if apiKey < 1 || apiKey > math.MaxInt16 {
		l.addProblem(name, "invalid API key %d (allowed: 1 to 32767)", apiKey)
	}
	return int16(apiKey)
}

// joinProblems returns all problems as one error, sorted by line and without duplicates. It returns nil if there are
// none.
func (l *configLoader) joinProblems() error {
	slices.SortStableFunc(l.problems, func(a, b *PropertyError) int {
		return cmp.Or(cmp.Compare(l.settings[a.Key].line, l.settings[b.Key].line), strings.Compare(a.Key, b.Key))
	})
	var errs []error
	seenMessages := map[string]bool{}
	for _, p := range slices.Concat(l.damaged, l.problems) {
		if !seenMessages[p.Error()] {
			errs = append(errs, p)
		}
		seenMessages[p.Error()] = true
	}
	return errors.Join(errs...)
}

// parseTimeout converts a timeout in milliseconds to a duration, capped at the largest [time.Duration]. It returns 0
// for a negative value, which means no timeout. A value of 0 is recorded as a problem with key.
func (l *configLoader) parseTimeout(key string, millis int64) time.Duration {
	const maxMillis = math.MaxInt64 / int64(time.Millisecond)
	switch {
	case millis == 0:
		l.addProblem(key, "0 would close every connection immediately; use -1 for no timeout")
	case millis < 0:
		return 0
	}
	return time.Duration(min(millis, maxMillis)) * time.Millisecond
}

// StandardAuthorizer is the class name of Kafka's authorizer. brokerlab's authorizer goes by the same name.
const StandardAuthorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// parseAuthorizer validates authorizer.class.name. It returns [StandardAuthorizer] for every supported name, with a
// warning for the ZooKeeper-era names. It returns "" for an empty name, and also for an unsupported name, which it
// records as a problem.
func (l *configLoader) parseAuthorizer(class string) string {
	switch class {
	case "":
		return ""
	case StandardAuthorizer, "brokerlab":
		return StandardAuthorizer
	}
	if serverconfig.IsZooKeeperAuthorizer(class) {
		l.warn("authorizer.class.name", "%s was removed in Kafka 4.0; the broker uses %s", class, StandardAuthorizer)
		return StandardAuthorizer
	}
	l.addProblem("authorizer.class.name", "%q is not supported (allowed: empty, %s, brokerlab)",
		class, StandardAuthorizer)
	return ""
}

// parseSuperUsers returns the principals of super.users, sorted. It records a problem for each line of a parse error.
func (l *configLoader) parseSuperUsers(text string) []string {
	superUsers, err := acl.ParseSuperUsers(text)
	if err != nil {
		for line := range strings.Lines(err.Error()) {
			l.addProblem("super.users", "%s", strings.TrimSuffix(line, "\n"))
		}
	}
	return slices.Sorted(maps.Keys(superUsers))
}

// scope selects the prefixes under which a property is looked up: those of a listener (in upper case) and of a SASL
// mechanism. The zero value selects only the key without a prefix.
type scope struct{ listener, mechanism string }

// keys returns the keys that can set the named property in the scope, from the highest precedence to the lowest.
func (s scope) keys(name string) []string {
	mechanism := strings.ToLower(s.mechanism)
	var keys []string
	if s.listener != "" {
		prefix := serverconfig.Prefix(s.listener)
		if mechanism != "" {
			keys = append(keys, prefix+mechanism+"."+name)
		}
		keys = append(keys, prefix+name)
	}
	if mechanism != "" {
		keys = append(keys, mechanism+"."+name)
	}
	return append(keys, name)
}

// lookup returns the key and the setting that determine the named property's value in a scope. If none of the scope's
// keys is set, it returns the property's name as the key, and ok is false.
func (l *configLoader) lookup(name string, s scope) (key string, value setting, ok bool) {
	for _, key := range s.keys(name) {
		if value, ok = l.settings[key]; ok {
			return key, value, true
		}
	}
	return name, setting{}, false
}

// displayValue returns value for use in a message, or "[hidden]" if the property is a secret.
func displayValue(name, value string) string {
	if isSensitive(name) {
		return "[hidden]"
	}
	return value
}
