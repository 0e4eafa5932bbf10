// Package keyclass says what each key of a real broker's configuration is about, and so what a lab does with it. Every
// job that takes values from such a configuration selects them by these subjects.
package keyclass

import (
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// Class says what a lab does with a key. The values appear in JSON.
type Class string

// The classes. A key with an [Unknown] subject has none.
const (
	Clients  Class = "clients"  // clients meet it, so a lab takes it
	Machine  Class = "machine"  // it belongs to one machine or cluster, so a lab has its own
	External Class = "external" // it needs code or a service that a lab may lack
)

// Subject is what a key is about. Messages use the values as plural nouns.
type Subject string

// Unknown is the subject of a key that may be a plugin's, brokerlab's own, or misspelled.
const Unknown Subject = ""

// The subjects of class [Clients].
const (
	Listeners     Subject = "listeners" // their names, protocols and kinds of authentication
	Access        Subject = "access settings"
	Features      Subject = "features" // they decide which ACLs are valid, and which ones a request needs
	Limits        Subject = "connection limits"
	LimitSettings Subject = "settings of limits" // how rates are measured, and how many connections can wait
	InterBroker   Subject = "inter-broker settings"
	Tuning        Subject = "tuning"
)

// The subjects of class [Machine].
const (
	Directories Subject = "directories"
	Hosts       Subject = "hosts"
	Stores      Subject = "TLS stores"
	Secrets     Subject = "passwords"
	NodeID      Subject = "node IDs"
	Quorum      Subject = "KRaft settings"
	ZooKeeper   Subject = "ZooKeeper settings"
	Replicas    Subject = "replica counts"
	// Unusable is the subject of no key, but of a value that is known only on its machine, or valid only for its
	// release.
	Unusable Subject = "values that are unknown here or invalid in Kafka 4"
)

// The subjects of class [External].
const (
	Plugins        Subject = "plugins"
	AccessPlugins  Subject = "access plugins" // they decide who a client is, or what it may do
	Providers      Subject = "config providers"
	VendorSettings Subject = "vendor settings"
	Kerberos       Subject = "Kerberos settings"
	OAuth          Subject = "OAuth settings"
	TieredStorage  Subject = "tiered storage"
)

type row struct {
	class    Class
	subject  Subject
	patterns string // with * as the only wildcard, separated by white space; without a listener's prefix
}

// rows returns the classification. The first row that matches a key decides.
func rows() []row {
	return []row{
		{Clients, Tuning, `num.recovery.threads.per.data.dir`},
		{Machine, Directories, `*.dir *.dirs *.directory`},
		{Machine, Hosts, `advertised.listeners advertised.host.name advertised.port host.name port metrics.listener
			engine.bootstrap.servers metadata.bootstrap.servers`},
		{Machine, Stores, `ssl.*store.location ssl.*store.password ssl.*store.type ssl.*store.filename ssl.*store.credentials
			ssl.key.password ssl.keystore.key ssl.keystore.certificate.chain ssl.truststore.certificates`},
		{Machine, Unusable, ``},
		{Machine, NodeID, `node.id broker.id`},
		{Machine, Quorum, `cluster.id process.roles controller.listener.names controller.quorum.voters early.start.listeners
			controller.quorum.bootstrap.servers controller.quorum.auto.join.enable sasl.mechanism.controller.protocol`},
		{Machine, ZooKeeper, `zookeeper.* password.encoder.* control.plane.listener.name inter.broker.protocol.version
			log.message.format.version broker.id.generation.enable reserved.broker.max.id`},

		{External, VendorSettings, `confluent.* ldap.* kafka.rest.* strimzi.* cruise.control.* opa.* ssl.provider
			ssl.keymanager.algorithm ssl.trustmanager.algorithm ssl.secure.random.implementation`},
		{External, Kerberos, `sasl.kerberos.* gssapi.*`},
		{External, OAuth, `sasl.oauthbearer.* oauthbearer.sasl.*`},
		{External, TieredStorage, `remote.* rsm.config.* rlmm.config.*`},
		{External, Providers, `config.providers config.providers.*`},
		{External, AccessPlugins, `principal.builder.class *sasl.server.callback.handler.class ssl.engine.factory.class
			security.providers create.topic.policy.class.name alter.config.policy.class.name client.quota.callback.class`},
		{External, Plugins, `metric.reporters kafka.metrics.reporters replica.selector.class *sasl.login.class
			*sasl.login.callback.handler.class sasl.client.callback.handler.class group.*.assignors group.*.class*`},

		{Machine, Secrets, `*sasl.jaas.config delegation.token.secret.key delegation.token.master.key`},
		{Machine, Replicas, `*.replication.factor *.min.isr min.insync.replicas`},

		{Clients, Listeners, `listeners listener.security.protocol.map ssl.client.auth sasl.enabled.mechanisms`},
		{Clients, Access, `authorizer.class.name super.users allow.everyone.if.no.acl.found ssl.principal.mapping.rules`},
		{Clients, Features, `auto.create.topics.enable metadata.version`},
		{Clients, Limits, `max.connections max.connections.per.ip max.connections.per.ip.overrides max.ssl.connections
			max.connection.creation.rate`},
		{Clients, LimitSettings, `socket.listen.backlog.size quota.window.*`},
		{Clients, InterBroker, `*inter.broker.* controller.*`},
		{Clients, Tuning, `broker.rack client.config.policy.class.name errors.deadletterqueue.topic.name.prefix
			group.streams.rack.aware.assignment.tags metrics.recording.level ssl.cipher.suites ssl.enabled.protocols
			ssl.endpoint.identification.algorithm ssl.protocol`},
	}
}

// pattern is one pattern of a row.
type pattern struct {
	text           string
	prefix, suffix string // before its first and after its last asterisk
	subject        Subject
}

//nolint:gochecknoglobals // the list is built once and never modified
var patterns = sync.OnceValue(func() (all []pattern) {
	for _, r := range rows() {
		for text := range strings.FieldsSeq(r.patterns) {
			parts := strings.Split(text, "*")
			all = append(all, pattern{text: text, prefix: parts[0], suffix: parts[len(parts)-1], subject: r.subject})
		}
	}
	return all
})

func (p pattern) matches(name string) bool {
	if !strings.HasPrefix(name, p.prefix) || !strings.HasSuffix(name, p.suffix) {
		return false
	}
	matches, _ := path.Match(p.text, name) // the patterns are valid
	return matches
}

// Of returns the subject of a key, which may have the prefixes of a listener and a mechanism. A config of Kafka whose
// value is free text needs a row, because it could name a path, a host or a class. Any other one is [Tuning] by default.
func Of(key string) Subject {
	_, name, _ := kafkaconfig.SplitListener(key)
	for _, p := range patterns() {
		if p.matches(name) {
			return p.subject
		}
	}
	if config, known := kafkaconfig.Resolve(key); known && !IsFreeText(&config.Config) {
		return Tuning
	}
	return Unknown
}

// Class returns the class of all keys with this subject, or "" for [Unknown].
func (s Subject) Class() Class {
	for _, r := range rows() {
		if r.subject == s {
			return r.class
		}
	}
	return ""
}

// IsFreeText reports whether a config's value is anything but a number, a switch or a choice.
func IsFreeText(c *kafkaconfig.Config) bool {
	texts := []kafkaconfig.Type{kafkaconfig.String, kafkaconfig.List, kafkaconfig.Class, kafkaconfig.Password}
	return slices.Contains(texts, c.Type) && len(c.Choices) == 0
}
