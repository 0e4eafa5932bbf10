package serverconfig

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

// FromEnvironment reads this process's variables as Apache's image does. If there are KAFKA_CFG_* variables, it reads
// Bitnami's too. It skips Kubernetes' service links.
func FromEnvironment() (*File, error) {
	service := &container.Service{Variables: map[string]container.Variable{}}
	for _, entry := range withoutServiceLinks(os.Environ()) {
		name, value, _ := strings.Cut(entry, "=")
		service.Variables[name] = container.Variable{Name: name, Value: value, File: "$" + name}
	}
	return fromContainer(service, "the environment", Options{Local: true, readsBothKinds: true})
}

// Kubernetes gives a pod variables for each Service of its namespace. Their names begin with the Service's name, so those
// of kafka or kafka-0 look like broker configs. Both patterns match NAME=VALUE.
var (
	// linkedAddress matches a variable that every linked Service has, and captures the Service's name.
	linkedAddress = regexp.MustCompile(`\A(\w+)_PORT_\d+_(?:TCP|UDP|SCTP)_ADDR=`)
	// linkSuffix matches a link after the Service's name. KAFKA_PORT is a link only with a URL: with a number, it is a config.
	linkSuffix = regexp.MustCompile(`\A_(SERVICE_HOST=|SERVICE_PORT(_\w+)?=|PORT=(tcp|udp|sctp)://|` +
		`PORT_\d+_(TCP|UDP|SCTP)(_PROTO|_PORT|_ADDR)?=)`)
)

// withoutServiceLinks deletes the variables of linked Services from a list of NAME=VALUE.
func withoutServiceLinks(environment []string) []string {
	var services []string
	for _, entry := range environment {
		if m := linkedAddress.FindStringSubmatch(entry); m != nil {
			services = append(services, m[1])
		}
	}
	return slices.DeleteFunc(environment, func(entry string) bool {
		return slices.ContainsFunc(services, func(service string) bool {
			suffix, hasName := strings.CutPrefix(entry, service)
			return hasName && linkSuffix.MatchString(suffix)
		})
	})
}

// onlyBitnami matches the variables of Bitnami's image that are no broker config by Apache's rules.
var onlyBitnami = regexp.MustCompile(`\AKAFKA_(CFG_.*|ENABLE_KRAFT|KRAFT_CLUSTER_ID|CLIENT_LISTENER_NAME|CERTIFICATE_PASSWORD|` +
	`(INTER_BROKER|CONTROLLER|CLIENT)_(USER|PASSWORD)S?|TLS_(TYPE|\w+STORE_FILE|\w*CLIENT_AUTH))\z`)

// bothKinds maps Bitnami's variables and then Apache's, which win. Bitnami's defaults apply only to KAFKA_CFG_LISTENERS, so
// that a stray variable does not change how the clients of other listeners authenticate.
func (m *image) bothKinds() {
	m.bitnamiProperties()
	bitnami := maps.Clone(m.Settings)
	m.apache(slices.DeleteFunc(m.names(), onlyBitnami.MatchString))
	for _, key := range slices.Sorted(maps.Keys(bitnami)) {
		if used := m.Settings[key]; used.Value != bitnami[key].Value {
			m.warn(bitnami[key].Where, "has no effect, because %s sets %s too", used.Where, key)
		}
	}
	m.bitnamiSecurity()
	if m.Settings[keyListeners] != bitnami[keyListeners] {
		maps.DeleteFunc(m.Settings, func(_ string, s Setting) bool { return s.IsImageDefault })
	}
}

// UnusedVariables returns the sorted names of this process's variables that would give a broker config another value than it
// has in properties.
func UnusedVariables(properties map[string]string) (names []string) {
	for _, entry := range withoutServiceLinks(os.Environ()) {
		name, value, _ := strings.Cut(entry, "=")
		if key := anyImageKey(name); IsBrokerKey(key) && properties[key] != strings.TrimSpace(value) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// UnusedCriticalVariables returns those [UnusedVariables] that decide who gets in or whether records are kept, such as
// the listeners, the authorizer or the log directories, while properties lacks that config.
func UnusedCriticalVariables(properties map[string]string) []string {
	// The keys of one group set the same thing.
	groups := [][]string{
		{keyProtocolMap},
		{keyClientAuth},
		{keyAuthorizer},
		{keyListeners},
		{"log.dirs", "log.dir"},
		{"log.retention.ms", "log.retention.minutes", "log.retention.hours"},
		{"log.cleanup.policy"},
	}
	return slices.DeleteFunc(UnusedVariables(properties), func(name string) bool {
		key := anyImageKey(name)
		if key == keyAdvertised { // the images derive missing listeners from it
			key = keyListeners
		}
		_, unprefixed, _ := kafkaconfig.SplitListener(key)
		prefix := strings.TrimSuffix(key, unprefixed)
		isConfigured := func(synonym string) bool { _, ok := properties[prefix+synonym]; return ok }
		i := slices.IndexFunc(groups, func(group []string) bool { return slices.Contains(group, unprefixed) })
		return i < 0 || slices.ContainsFunc(groups[i], isConfigured)
	})
}
