package serverconfig

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

// bitnamiKey is the property that a KAFKA_CFG_* variable sets, or "".
func bitnamiKey(variable string) string {
	name, ok := strings.CutPrefix(variable, "KAFKA_CFG_")
	if !ok {
		return ""
	}
	return strings.NewReplacer("sasl_ssl", "sasl_ssl", "sasl_plaintext", "sasl_plaintext", "_", ".").Replace(strings.ToLower(name))
}

// bitnamiAlias matches the variables that Bitnami's image also reads without CFG_. That spelling wins.
var bitnamiAlias = regexp.MustCompile(`\AKAFKA_((ADVERTISED_)?LISTENERS|LISTENER_SECURITY_PROTOCOL_MAP|INTER_BROKER_LISTENER_NAME|` +
	`(BROKER|NODE)_ID|PROCESS_ROLES|CONTROLLER_QUORUM_VOTERS|ZOOKEEPER_CONNECT(ION_TIMEOUT_MS)?|AUTO_CREATE_TOPICS_ENABLE|DELETE_TOPIC_ENABLE|` +
	`(DEFAULT|OFFSETS_TOPIC|TRANSACTION_STATE_LOG)_REPLICATION_FACTOR|TRANSACTION_STATE_LOG_MIN_ISR|MESSAGE_MAX_BYTES|` +
	`LOG_(DIRS|FLUSH_INTERVAL_(MESSAGES|MS)|MESSAGE_FORMAT_VERSION|RETENTION_(BYTES|HOURS)|SEGMENT_BYTES)|` +
	`NUM_(IO_THREADS|NETWORK_THREADS|PARTITIONS|RECOVERY_THREADS_PER_DATA_DIR)|SOCKET_(RECEIVE_BUFFER|REQUEST_MAX|SEND_BUFFER)_BYTES|` +
	`SSL_ENDPOINT_IDENTIFICATION_ALGORITHM)\z`)

// bitnamiFile matches the variables that name a file with the value of the variable without _FILE. The file wins.
var bitnamiFile = regexp.MustCompile(`\AKAFKA_(CFG_SASL_ENABLED_MECHANISMS|OPTS|KRAFT_CLUSTER_ID|(INTER_BROKER|CONTROLLER|CLIENT)_(USER|PASSWORD)S?|` +
	`CERTIFICATE_PASSWORD|TLS_(TRUSTSTORE_FILE|TYPE|CLIENT_AUTH))_FILE\z`)

// bitnamiProperties reads the _FILE variables, and sets the cluster ID and the properties of KAFKA_CFG_* variables.
func (m *image) bitnamiProperties() {
	for _, name := range m.names() {
		if v := m.variables[name]; bitnamiFile.MatchString(name) && v.Value != "" {
			delete(m.variables, name)
			v.Name = strings.TrimSuffix(name, "_FILE")
			m.variables[v.Name] = m.content(v)
		}
	}
	m.derive("cluster.id", "KAFKA_KRAFT_CLUSTER_ID")
	for _, name := range m.names() {
		if key := bitnamiKey(name); key != "" {
			m.set(key, m.variables[name])
		}
	}
}

// bitnami maps the variables as Bitnami's image does. Unless known, the image is only inferred from KAFKA_CFG_* variables.
func (m *image) bitnami(known bool) {
	m.hasImageDefaults = true
	m.bitnamiProperties()
	for _, name := range m.names() {
		v, key := m.variables[name], apacheKey(name)
		_, bare, _ := kafkaconfig.SplitListener(key)
		switch {
		case bitnamiAlias.MatchString(name):
			m.set(key, v)
		case !IsBrokerKey(key) || m.value(key) == javaprops.Trim(v.Value):
		case !known && decidesAccess(bare):
			v.Value, v.Unknown = container.Placeholder, "Apache's image reads "+name+", but Bitnami's, which reads the file's KAFKA_CFG_* variables, does not"
			m.set(key, v)
		default:
			m.warn(place(v), "%s has no effect in Bitnami's image, which reads KAFKA_CFG_%s", name, strings.TrimPrefix(name, "KAFKA_"))
		}
	}
	m.bitnamiSecurity()
}

// bitnamiSecurity adds the TLS and SASL settings that the listeners still lack.
func (m *image) bitnamiSecurity() {
	for listener, protocol := range m.protocols() {
		if strings.HasSuffix(protocol, "SSL") {
			m.bitnamiTLS(listener, protocol)
		}
		if strings.HasPrefix(protocol, "SASL_") {
			m.fallback(keyMechanisms, "", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512")
		}
	}
	m.bitnamiUsers()
}

// fallback sets a property that no KAFKA_CFG_* variable sets: to a variable of the image, else to the image's default.
func (m *image) fallback(key, variable, standard string) {
	if _, given := m.Settings[key]; given {
		return
	}
	if standard != "" {
		m.Settings[key] = Setting{Value: standard, Where: m.where + " (default of Bitnami's image)", IsImageDefault: true}
	}
	m.derive(key, variable)
}

// bitnamiDirs are where the image takes configuration files from.
func bitnamiDirs() []string { return []string{"/bitnami/kafka/config/", "/opt/bitnami/kafka/config/"} }

// mountedFile is the host's path of a file in Bitnami's configuration directory, or "" if there is none.
func mountedFile(mounts container.Mounts, name string) string {
	for _, dir := range bitnamiDirs() {
		if path, ok := mounts.HostPath(dir + name); ok {
			if _, err := os.Stat(path); err == nil || mounts[dir+name] != "" {
				return path
			}
		}
	}
	return ""
}

func (m *image) bitnamiTLS(listener, protocol string) {
	if protocol == "SSL" {
		m.fallback(keyClientAuth, "KAFKA_TLS_CLIENT_AUTH", "required")
	}
	m.fallback(Prefix(listener)+keyClientAuth, "KAFKA_TLS_"+listener+"_CLIENT_AUTH", "")
	if strings.EqualFold(m.variables["KAFKA_TLS_TYPE"].Value, "PEM") {
		// The image joins several PEM files into inline properties.
		for _, key := range []string{"ssl.keystore.location", "ssl.truststore.location"} {
			if _, given := m.Settings[key]; !given {
				m.Settings[key] = Setting{Value: container.Placeholder, Where: m.where, Unknown: "Bitnami's PEM files are not read"}
			}
		}
		m.fallback("ssl.keystore.type", "", "PEM")
		m.fallback("ssl.truststore.type", "", "PEM")
		return
	}
	for _, store := range []string{"keystore", "truststore"} {
		file := "certs/kafka." + store + ".jks"
		m.fallback("ssl."+store+".location", "KAFKA_TLS_"+strings.ToUpper(store)+"_FILE", cmp.Or(mountedFile(m.mounts, file), bitnamiDirs()[1]+file))
		m.fallback("ssl."+store+".password", "KAFKA_CERTIFICATE_PASSWORD", "")
	}
}

// bitnamiUsers defines the PLAIN users of KAFKA_CLIENT_USERS, and KAFKA_INTER_BROKER_USER on the inter-broker listener, unless a
// JAAS file is mounted. The image's default users, whose password is public, are not created.
func (m *image) bitnamiUsers() {
	const key = "plain.sasl.jaas.config"
	m.JAASFile = mountedFile(m.mounts, "kafka_jaas.conf")
	if _, given := m.Settings[key]; given || m.JAASFile != "" || m.value(keyMechanisms) == "" {
		return
	}
	users, passwords := m.variables["KAFKA_CLIENT_USERS"], m.variables["KAFKA_CLIENT_PASSWORDS"]
	if users.Value != "" {
		m.Settings[key] = plainUsers(users, passwords)
	}
	if m.local && users.Value != "" && strings.Contains(m.value(keyMechanisms), "SCRAM") {
		m.warn(place(users), "KAFKA_CLIENT_USERS become PLAIN users only; create SCRAM users with brokerlab configs --alter")
	}
	user, password := m.variables["KAFKA_INTER_BROKER_USER"], m.variables["KAFKA_INTER_BROKER_PASSWORD"]
	listener := strings.ToUpper(cmp.Or(m.value(keyInterBroker), m.value("security.inter.broker.protocol"), "INTERNAL"))
	if user.Value != "" && password.Value != "" && strings.HasPrefix(m.protocols()[listener], "SASL_") && m.value(Prefix(listener)+key) == "" {
		login := fmt.Sprintf(" required username=%q password=%q", user.Value, password.Value)
		user.Template = cmp.Or(user.Template, user.Value) + "," + cmp.Or(users.Template, users.Value)
		user.Value, user.Unknown = user.Value+","+users.Value, cmp.Or(user.Unknown, users.Unknown)
		password.Value, password.Unknown = password.Value+","+passwords.Value, cmp.Or(password.Unknown, passwords.Unknown)
		s := plainUsers(user, password)
		s.Value = strings.Replace(s.Value, " required", login, 1)
		m.Settings[Prefix(listener)+key] = s
	}
}

// plainUsers makes a JAAS configuration of a list of users and a list of their passwords.
func plainUsers(users, passwords container.Variable) Setting {
	split := func(list string) []string {
		return strings.Fields(strings.NewReplacer(",", " ", ";", " ").Replace(list))
	}
	names, secrets := split(users.Value), split(passwords.Value)
	s := Setting{Value: container.Placeholder, Where: place(users), Line: users.Line, Unknown: cmp.Or(users.Unknown, passwords.Unknown)}
	if len(names) != len(secrets) {
		s.Unknown = cmp.Or(s.Unknown, "KAFKA_CLIENT_PASSWORDS does not have one password for each of KAFKA_CLIENT_USERS")
	}
	module := func(names, secrets []string) string {
		var options strings.Builder
		for i, name := range names {
			fmt.Fprintf(&options, " %q=%q", "user_"+name, secrets[i])
		}
		return "org.apache.kafka.common.security.plain.PlainLoginModule required" + options.String() + ";"
	}
	if s.Unknown == "" {
		s.Value = module(names, secrets)
	}
	written := split(cmp.Or(users.Template, users.Value))
	s.Template = module(written, slices.Repeat([]string{container.Placeholder}, len(written)))
	return s
}
