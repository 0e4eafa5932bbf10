package broker

import (
	"cmp"
	"errors"
	"reflect"
	"strconv"
	"strings"
	"sync"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// properties holds the broker-wide properties as they are written, and is converted to a [Config]. Each field's comment
// is the property's documentation, which [ConfigReference] prints. The defaults are Kafka 4.4's, unless a field has a
// default tag.
type properties struct {
	// NodeID is the broker's ID in the cluster. It is stored in log.dirs, and a directory with a different ID is
	// refused.
	NodeID int32 `property:"node.id" default:"1"`
	// BrokerID is the deprecated name of node.id.
	BrokerID int32 `property:"broker.id"`
	// ClusterID is the cluster ID that clients see. If unset, the broker uses the ID of its remote engine, or else
	// generates one and stores it in log.dirs.
	ClusterID string `property:"cluster.id" default:""`
	// Rack is the broker's rack, shown in Metadata.
	Rack string `property:"broker.rack"`
	// ProcessRoles must contain broker. The controller role is ignored.
	ProcessRoles []string `property:"process.roles" default:"broker"`
	// ControllerListeners names listeners to ignore. brokerlab has no controller, so this lets it use the
	// server.properties of a combined-mode Kafka node unchanged.
	ControllerListeners []string `property:"controller.listener.names" default:""`

	// Listeners are the addresses to listen on, as a comma-separated list of NAME://host:port. An empty host means all
	// IPv4 and IPv6 addresses. Put IPv6 addresses in brackets. With port 0 the kernel chooses a port. Two listeners may
	// share a port if one is IPv4 and the other IPv6.
	Listeners []string `property:"listeners"`
	// AdvertisedListeners are the addresses given to clients, by listener name. A listener that is not listed
	// advertises its own host and port, with the machine's name in place of an empty host.
	AdvertisedListeners []string `property:"advertised.listeners" default:""`
	// ProtocolMap maps each listener name to PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL. If unset, each of these names
	// maps to itself.
	ProtocolMap string `property:"listener.security.protocol.map"`
	// InterBrokerListener is the listener that is exempt from broker-wide connection limits when there are other
	// listeners. A fenced broker still accepts connections on it. If set, it must be advertised. brokerlab brokers do
	// not connect to each other.
	InterBrokerListener string `property:"inter.broker.listener.name"`
	// InterBrokerProtocol is an alternative to inter.broker.listener.name.
	InterBrokerProtocol string `property:"security.inter.broker.protocol"`

	// LogDirs is the directory for topics and metadata. If several are listed, only the first is used. If unset, topics
	// and metadata are kept in memory and lost on restart. It is not needed with engine.bootstrap.servers.
	LogDirs []string `property:"log.dirs" default:""`
	// LogDir is used if log.dirs is not set.
	LogDir []string `property:"log.dir" default:""`
	// FlushInterval controls when records reach the disk. With 1, every batch is synced before it is acknowledged, at
	// the cost of two fsyncs. Any other value leaves flushing to the kernel.
	FlushInterval int64 `property:"log.flush.interval.messages"`

	// NumIOThreads limits how many requests are processed at once, and is at most 4096. A waiting request, such as a
	// long poll, does not count.
	NumIOThreads int `property:"num.io.threads"`
	// QueuedRequests limits how many requests wait for an I/O thread. At the limit, the broker stops reading requests.
	QueuedRequests int `property:"queued.max.requests"`
	// FetchMaxBytes limits the records in one Fetch or ShareFetch response. The first batch is returned even if it is
	// larger.
	FetchMaxBytes int32 `property:"fetch.max.bytes"`
	// Backlog is the length of each listener's accept queue. The kernel caps it at net.core.somaxconn.
	Backlog int `property:"socket.listen.backlog.size"`
	// MaxRequestBytes is the maximum request size. A larger request closes the connection.
	MaxRequestBytes int `property:"socket.request.max.bytes"`
	// IdleTimeout closes connections that have been idle for this many milliseconds. A negative value disables it, and
	// 0 is refused. As in Kafka, it cannot be set per listener.
	IdleTimeout int64 `property:"connections.max.idle.ms"`
	// FailedAuthDelay is the delay in milliseconds before the broker responds to a failed authentication and closes the
	// connection.
	FailedAuthDelay int32 `property:"connection.failed.authentication.delay.ms"`

	// MaxConnectionsPerIP limits the connections from one IP address, across all listeners. A connection over the limit
	// is accepted and closed immediately. 0 admits only the addresses in max.connections.per.ip.overrides, which must
	// then be set.
	MaxConnectionsPerIP int `property:"max.connections.per.ip"`
	// PerIPOverrides overrides max.connections.per.ip for some addresses, as a comma-separated list of host:count. A
	// host is an IP address (IPv6 without brackets) or a name, which stands for its first IPv4 address. If an address
	// is repeated, the last entry wins.
	PerIPOverrides string `property:"max.connections.per.ip.overrides"`
	// MaxSSLConnections limits the total connections on SSL and SASL_SSL listeners (KIP-1015). A connection over the
	// limit waits until another closes. Other listeners are not blocked. If there are several listeners, connections on
	// the inter-broker listener count but never wait.
	MaxSSLConnections int `property:"max.ssl.connections"`
	// QuotaWindowNum is the number of samples over which connection rates and byte rates are measured.
	QuotaWindowNum int `property:"quota.window.num"`
	// QuotaWindowSize is the length of a sample in seconds. It is also the longest time that a connection rate limit
	// delays a connection.
	QuotaWindowSize int `property:"quota.window.size.seconds"`

	// Authorizer enables ACLs. Use org.apache.kafka.metadata.authorizer.StandardAuthorizer or its alias, brokerlab. If
	// empty, every request is allowed and ACLs cannot be created. The ZooKeeper-era AclAuthorizer and
	// SimpleAclAuthorizer select the same authorizer, with a warning.
	Authorizer string `property:"authorizer.class.name"`
	// SuperUsers are principals that bypass ACLs, as a semicolon-separated list of Type:name.
	SuperUsers string `property:"super.users" default:""`
	// AllowEveryone allows all access to a resource that has no ACL for any principal.
	AllowEveryone bool `property:"allow.everyone.if.no.acl.found" default:"false"`
	// AutoCreateTopics creates a missing topic when a client requests it. In proxy mode, Kafka's own setting must allow
	// that too.
	AutoCreateTopics bool `property:"auto.create.topics.enable"`
	// DeleteTopics lets clients delete topics through this broker. In proxy mode, Kafka's own setting must allow that
	// too.
	DeleteTopics bool `property:"delete.topic.enable"`
	// NumPartitions is the default number of partitions of a new topic, at most 10000. In proxy mode, Kafka's value
	// applies instead.
	NumPartitions int32 `property:"num.partitions"`
	// DefaultReplicationFactor is the replication factor of a topic that is created without one in brokerlab engine. In
	// proxy mode, Kafka's value applies instead. A standalone broker warns if it is not 1, and uses 1.
	DefaultReplicationFactor int32 `property:"default.replication.factor"`

	// EngineServers are the host:port addresses of a remote engine: brokerlab engine or Apache Kafka. This broker
	// proxies the remote broker that has the same node.id, and clients see only the addresses of brokerlab brokers. If
	// empty, the engine runs in this process. Configure TLS and SASL with Kafka's client properties and a prefix:
	// engine.security.protocol, engine.ssl.*, engine.sasl.*.
	EngineServers []string `property:"engine.bootstrap.servers" default:""`
	// MetadataServers are the host:port addresses of the cluster that stores the metadata log: ACLs, users, configs,
	// quotas, features and broker registrations. Configure TLS and SASL with metadata.security.protocol, metadata.ssl.*
	// and metadata.sasl.*. If unset, the broker uses the remote engine and its connection settings. If set to empty, or
	// if there is no remote engine, the log is private to this broker and stored in log.dirs.
	MetadataServers []string `property:"metadata.bootstrap.servers" default:""`
	// MetadataTopic is the topic of a shared metadata log. Two more topics have its name with the suffixes _heartbeats
	// and _snapshots. All three are hidden from clients.
	MetadataTopic string `property:"metadata.topic" default:"__brokerlab_metadata"`
	// Heartbeat is the interval in milliseconds between heartbeats of a broker with a shared metadata log.
	Heartbeat int32 `property:"broker.heartbeat.interval.ms"`
	// Session is the time in milliseconds without a heartbeat after which a broker is fenced. A fenced broker is not
	// advertised, and refuses new clients until it has caught up. Use 30000 if the metadata log is in Apache Kafka,
	// which takes about nine seconds to elect a new leader.
	Session int32 `property:"broker.session.timeout.ms"`
	// StartTimeout is how many milliseconds a starting broker waits for a remote engine and metadata log, and then for
	// its registration.
	StartTimeout int32 `property:"initial.broker.registration.timeout.ms"`
	// SupportedLevel is the highest metadata.version that this broker supports, as Kafka names it. Empty means the
	// latest. Use it to simulate an older broker: a cluster at a higher level rejects it, and a cluster that it has
	// joined cannot be upgraded past this level.
	SupportedLevel string `property:"supported.metadata.version.max" default:""`
	// MetadataVersion is the metadata.version of a new cluster, as Kafka names it. An existing cluster keeps its own.
	MetadataVersion string `property:"metadata.version" default:"4.4-IV2"`
	// MetricsListener is the host:port that serves Prometheus metrics and /healthz. Empty disables it.
	MetricsListener string `property:"metrics.listener" default:""`
	// KernelAccounting selects how connections are counted in the kernel: auto (eBPF, falling back to sock_diag),
	// require (eBPF, or fail to start), off, or lab:<socket> (query the lab's owner process on that Unix socket).
	KernelAccounting string `property:"kernel.accounting" default:"auto"`
	// StoreWatch is the interval in milliseconds at which key and trust store files are checked for changes. A changed
	// file is loaded as if its config had been altered. An invalid file is logged and ignored. With 0, stores are
	// reloaded only when their config is altered, as in Kafka.
	StoreWatch int64 `property:"brokerlab.ssl.store.watch.ms" default:"0"`
	// APIsEnabled enables brokerlab's own APIs, which have keys from 10001.
	APIsEnabled bool `property:"brokerlab.apis.enable" default:"true"`
	// AllowUnenforcedQuotas lets clients set request_percentage and controller_mutation_rate, which the broker stores and
	// describes but does not enforce.
	AllowUnenforcedQuotas bool `property:"brokerlab.allow.unenforced.quotas" default:"false"`
	// ConfigPolicy selects what happens to configurations that clients push (KIP-1324): log writes them to the broker's
	// log, store keeps the latest of each client, and fault injects failures for testing clients. A program that embeds
	// the broker can register more policies. If unset or null, PushConfig is not offered.
	ConfigPolicy string `property:"client.config.policy.class.name"`
	// ConfigMaxBytes limits the bytes of keys and values in one push. A larger push is refused before the policy sees
	// it.
	ConfigMaxBytes int `property:"client.config.max.bytes"`
	// ConfigPolicyTimeout is how many milliseconds a push waits for the policy before it fails. Four pushes are
	// processed at a time, and time in the queue counts.
	ConfigPolicyTimeout int32 `property:"client.config.policy.timeout.ms" default:"5000"`
	// ConfigStoreMax is how many clients the store policy keeps. At the limit, the client with the oldest push is
	// evicted.
	ConfigStoreMax int32 `property:"client.config.store.max.instances" default:"10000"`
	// ConfigFaultPanic selects the pushes on which the fault policy panics: a list of KEY or KEY=VALUE, or * for all.
	// The client gets UNKNOWN_SERVER_ERROR.
	ConfigFaultPanic string `property:"client.config.fault.panic" default:""`
	// ConfigFaultFail selects the pushes for which the fault policy returns an error, in the format of
	// client.config.fault.panic. The client gets UNKNOWN_SERVER_ERROR.
	ConfigFaultFail string `property:"client.config.fault.fail" default:""`
	// ConfigFaultSleep selects the pushes on which the fault policy first sleeps, in the format of
	// client.config.fault.panic. It keeps sleeping after client.config.policy.timeout.ms, when the client has had its
	// response.
	ConfigFaultSleep string `property:"client.config.fault.sleep" default:""`
	// ConfigFaultSleepMillis is how many milliseconds the fault policy sleeps, at most 3600000.
	ConfigFaultSleepMillis int32 `property:"client.config.fault.sleep.ms" default:"10000"`
	// PushConfigKey is the API key of PushConfig. KIP-1324 does not assign one yet.
	PushConfigKey int32 `property:"push.config.api.key" default:"95"`
	// ListClientConnectionsKey is the API key of ListClientConnections. KIP-1329 proposes 93, which Kafka has since
	// assigned to another API.
	ListClientConnectionsKey int32 `property:"list.client.connections.api.key" default:"93"`
}

// listenerProperties holds the properties that can be set for all listeners, or for one with the prefix
// listener.name.<name in lower case>.
type listenerProperties struct {
	// Threads is the number of network threads per listener, at most 4096.
	Threads int `property:"num.network.threads"`
	// MaxConnections limits the connections of the whole broker or, with a listener prefix, of one listener. A
	// connection over the limit waits until another closes. The broker-wide value is also the limit of each listener
	// that has none. If there are several listeners, the inter-broker listener is exempt from the broker-wide limit but
	// not from its own.
	MaxConnections int `property:"max.connections"`
	// ConnectionRate limits new connections per second, for the whole broker or one listener, like max.connections. A
	// connection over the rate waits for at most quota.window.size.seconds. The rate is averaged over quota.window.num
	// samples, so by default a burst of about ten seconds' worth is admitted first.
	ConnectionRate int `property:"max.connection.creation.rate"`
	// MaxAuthFrame is the maximum request size on a SASL listener before authentication completes.
	MaxAuthFrame int `property:"sasl.server.max.receive.size"`
	// Mechanisms are the enabled SASL mechanisms: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512. Kafka's default, GSSAPI, is not
	// supported, so every SASL listener needs this property.
	Mechanisms []string `property:"sasl.enabled.mechanisms"`
	// JAAS defines the PLAIN users, in Kafka's format: org.apache.kafka.common.security.plain.PlainLoginModule required
	// user_alice="secret"; Prefix it with the mechanism: listener.name.<name>.plain.sasl.jaas.config, or
	// plain.sasl.jaas.config for all listeners. Without it, the users come from the JAAS file that KAFKA_OPTS names
	// with -Djava.security.auth.login.config=FILE. Create SCRAM users at run time, with brokerlab configs --alter.
	JAAS string `property:"sasl.jaas.config" mechanism:"true"`
	// MaxReauth is the time in milliseconds after which a client must re-authenticate. 0 disables this. It can be set
	// per mechanism: listener.name.<name>.scram-sha-256.connections.max.reauth.ms.
	MaxReauth int64 `property:"connections.max.reauth.ms" mechanism:"true"`

	// ClientAuth is whether clients must present a certificate: none, requested or required. A SASL_SSL listener uses
	// only the value with its listener prefix.
	ClientAuth string `property:"ssl.client.auth"`
	// MappingRules are the rules that map a client certificate's subject to a principal name. Patterns with
	// look-around, back-references, possessive quantifiers or nested character classes are refused.
	MappingRules string `property:"ssl.principal.mapping.rules"`
	// EnabledProtocols are the enabled TLS versions. Only TLSv1.2 and TLSv1.3 are supported.
	EnabledProtocols []string `property:"ssl.enabled.protocols"`
	// CipherSuites are the enabled cipher suites, by their Java names. Empty means Go's defaults. TLS 1.3 suites cannot
	// be selected individually.
	CipherSuites []string `property:"ssl.cipher.suites"`
	// KeystoreType is JKS, PKCS12 or PEM. As in Java, JKS and PKCS12 each accept a file of the other format.
	KeystoreType string `property:"ssl.keystore.type"`
	// KeystoreLocation is the file with the private key and its certificate chain.
	KeystoreLocation string `property:"ssl.keystore.location"`
	// KeystorePassword is the password of a JKS or PKCS12 key store. PEM has none.
	KeystorePassword string `property:"ssl.keystore.password"`
	// KeyPassword is the password of the private key, if it differs from the store's.
	KeyPassword string `property:"ssl.key.password"`
	// Key is the private key as PEM text, PKCS#8.
	Key string `property:"ssl.keystore.key"`
	// Chain is the certificate chain of ssl.keystore.key as PEM text.
	Chain string `property:"ssl.keystore.certificate.chain"`
	// TruststoreType is JKS, PKCS12 or PEM.
	TruststoreType string `property:"ssl.truststore.type"`
	// TruststoreLocation is the file with the CA certificates that verify client certificates. If unset, the system's
	// CAs are trusted.
	TruststoreLocation string `property:"ssl.truststore.location"`
	// TruststorePassword is the password of the trust store. PEM has none.
	TruststorePassword string `property:"ssl.truststore.password"`
	// AllowDNChanges allows a certificate that is replaced at run time to have a different subject.
	AllowDNChanges bool `property:"ssl.allow.dn.changes"`
	// AllowSANChanges allows a certificate that is replaced at run time to drop subject alternative names.
	AllowSANChanges bool `property:"ssl.allow.san.changes"`
	// TruststoreCertificates are trusted certificates as PEM text.
	TruststoreCertificates string `property:"ssl.truststore.certificates"`
}

// property describes one field of [properties] or [listenerProperties].
type property struct {
	name         string
	perMechanism bool
	defaultValue string
	fieldIndex   int
}

// listProperties returns a description of each field of the struct type t, built from its tags and Kafka's defaults.
func listProperties(t reflect.Type) []property {
	var list []property
	for i := range t.NumField() {
		tag := t.Field(i).Tag
		p := property{name: tag.Get("property"), perMechanism: tag.Get("mechanism") != "", fieldIndex: i}
		if value, hasDefault := tag.Lookup("default"); hasDefault {
			p.defaultValue = value
		} else if c, ok := kafkaconfig.Lookup(p.name); ok && c.Default != nil {
			p.defaultValue = *c.Default
		}
		list = append(list, p)
	}
	return list
}

// lookupProperty looks for the named property among the fields of [properties] and [listenerProperties]. The ok result
// reports whether the property was found, and perListener whether the property can be set per listener.
func lookupProperty(name string) (perListener, ok bool) {
	perListener, ok = perListenerByProperty()[name]
	return perListener, ok
}

//nolint:gochecknoglobals // the table is built once and never modified
var perListenerByProperty = sync.OnceValue(func() map[string]bool {
	table := map[string]bool{}
	for _, p := range listProperties(reflect.TypeFor[properties]()) {
		table[p.name] = false
	}
	for _, p := range listProperties(reflect.TypeFor[listenerProperties]()) {
		table[p.name] = true
	}
	return table
})

// decode fills target, a pointer to [properties] or [listenerProperties], from the settings in a scope. A property that
// is not set gets its default. An invalid value is recorded as a problem. If Kafka's rules or the limit on threads
// reject the value, the field also gets its default.
func (l *configLoader) decode(target any, s scope) {
	fields := reflect.ValueOf(target).Elem()
	for _, p := range listProperties(fields.Type()) {
		propertyScope := s
		if !p.perMechanism {
			propertyScope.mechanism = ""
		}
		key, configured, ok := l.lookup(p.name, propertyScope)
		value := p.defaultValue
		if ok {
			limitErr := dynamicconfig.CheckThreadLimit(p.name, configured.value)
			if err := cmp.Or(checkKafkaValue(p.name, configured.value), limitErr); err != nil {
				l.addProblem(key, "%w", err)
			} else {
				value = configured.value
			}
		}
		if err := setField(fields.Field(p.fieldIndex), value); err != nil {
			l.addProblem(key, "%w", err)
		}
	}
}

// checkKafkaValue validates a value against Kafka's rules for the named property. It returns nil if Kafka has no such
// property.
func checkKafkaValue(name, value string) error {
	definition, ok := kafkaconfig.Lookup(name)
	if !ok {
		return nil
	}
	err := definition.Check(value)
	invalid, ok := errors.AsType[*kafkaconfig.InvalidError](err)
	if !ok || invalid.Reason == "" {
		return err
	}
	text := displayValue(name, value) + ": " + invalid.Reason
	if definition.Min != nil {
		text += " (allowed: from " + strconv.FormatFloat(*definition.Min, 'f', -1, 64)
		if definition.Max != nil {
			text += " to " + strconv.FormatFloat(*definition.Max, 'f', -1, 64)
		}
		text += ")"
	}
	return errors.New(text)
}

// setField parses value according to the field's type, and stores it in the field.
func setField(field reflect.Value, value string) error {
	switch field.Kind() {
	case reflect.String:
		field.SetString(value)
	case reflect.Bool:
		switch {
		case strings.EqualFold(value, "true"):
			field.SetBool(true)
		case !strings.EqualFold(value, "false"):
			return errors.New(value + ": expected true or false")
		}
	case reflect.Slice:
		field.Set(reflect.ValueOf(kafkaconfig.SplitList(value)))
	case reflect.Int, reflect.Int32, reflect.Int64:
		n, err := strconv.ParseInt(strings.TrimSpace(value), 10, field.Type().Bits())
		if err != nil {
			return errors.New(value + ": not an integer, or out of range")
		}
		field.SetInt(n)
	default:
		return errors.New("unexpected kind of field " + field.Kind().String())
	}
	return nil
}
