package broker

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/internal/keystore"
	"github.com/brokerlab/brokerlab/broker/internal/sasl"
	"github.com/brokerlab/brokerlab/internal/kafka/jaas"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// endpoint is one NAME://host:port entry of listeners or advertised.listeners.
type endpoint = serverconfig.Endpoint

// parseEndpoints parses the entries of listeners or advertised.listeners, and records errors under key.
func (l *configLoader) parseEndpoints(key string, texts []string) []endpoint {
	endpoints, problems := serverconfig.ParseEndpoints(texts)
	for _, err := range problems {
		l.addProblem(key, "%w", err)
	}
	return endpoints
}

// controllerListeners returns the names of the controller listeners, in upper case, which the broker ignores. It also
// checks that process.roles contains broker.
func (l *configLoader) controllerListeners(p properties) []string {
	if !slices.Contains(p.ProcessRoles, "broker") {
		l.addProblem("process.roles", "controller-only nodes are not supported (allowed: broker; broker,controller)")
	}
	var names []string
	for _, n := range p.ControllerListeners {
		names = append(names, strings.ToUpper(n))
	}
	return names
}

// parseProtocolMap parses listener.security.protocol.map.
func (l *configLoader) parseProtocolMap(text string) map[string]string {
	protocols, problems := serverconfig.ParseProtocolMap(text)
	for _, err := range problems {
		l.addProblem("listener.security.protocol.map", "%w", err)
	}
	return protocols
}

// loadListeners validates the listeners and builds the configuration of each, except for controller listeners.
func (l *configLoader) loadListeners(p properties, controllers []string) []ListenerConfig {
	protocols := l.parseProtocolMap(p.ProtocolMap)
	advertised := l.parseEndpoints("advertised.listeners", p.AdvertisedListeners)
	endpoints := l.parseEndpoints("listeners", p.Listeners)
	l.checkAdvertised(advertised, endpoints, controllers)
	var configs []ListenerConfig
	var clientEndpoints []endpoint
	for _, e := range endpoints {
		if slices.Contains(controllers, e.Name) {
			l.warn("listeners", "%s is a controller listener (controller.listener.names) and is ignored", e.Name)
			continue
		}
		clientEndpoints = append(clientEndpoints, e)
		protocol, ok := protocols[e.Name]
		if !ok {
			l.addProblem("listener.security.protocol.map", "no security protocol defined for listener %s", e.Name)
			continue
		}
		config := ListenerConfig{
			Name:           e.Name,
			Protocol:       Protocol(protocol),
			Host:           e.Host,
			Port:           e.Port,
			AdvertisedHost: e.Host,
			AdvertisedPort: e.Port,
		}
		if i := slices.IndexFunc(advertised, func(a endpoint) bool { return a.Name == e.Name }); i >= 0 {
			config.AdvertisedHost, config.AdvertisedPort = advertised[i].Host, advertised[i].Port
		} else if isIPv4Wildcard(e.Host) {
			l.addProblem("advertised.listeners",
				"listener %s cannot be advertised as the nonroutable meta-address 0.0.0.0: advertise a routable address", e.Name)
		}
		l.loadSecurity(&config)
		configs = append(configs, config)
	}
	if len(endpoints) > 0 && len(clientEndpoints) == 0 {
		l.addProblem("listeners", "no client listener: every listener is in controller.listener.names")
	}
	l.checkPorts(clientEndpoints)
	return configs
}

func isIPv4Wildcard(host string) bool { return host == "0.0.0.0" }

// checkAdvertised records a problem for each advertised listener that is not one of the broker's listeners, or that is
// advertised as 0.0.0.0. It skips controller listeners.
func (l *configLoader) checkAdvertised(advertised, listeners []endpoint, controllers []string) {
	const key = "advertised.listeners"
	var names []string
	for _, e := range listeners {
		names = append(names, e.Name)
	}
	for _, a := range advertised {
		switch {
		case slices.Contains(controllers, a.Name):
		case !slices.Contains(names, a.Name):
			l.addProblem(key, "%s is not in listeners (allowed: %s)", a.Name, strings.Join(names, ", "))
		case isIPv4Wildcard(a.Host):
			l.addProblem(key, "%s: the nonroutable meta-address 0.0.0.0 cannot be advertised: use a routable address",
				a.Name)
		}
	}
}

// checkPorts records a problem if listeners share a port other than 0. As an exception, one IPv4 and one IPv6 address
// may share a port.
func (l *configLoader) checkPorts(listeners []endpoint) {
	byPort := map[int][]endpoint{}
	for _, e := range listeners {
		if e.Port != 0 {
			byPort[e.Port] = append(byPort[e.Port], e)
		}
	}
	for port, sharing := range byPort {
		if len(sharing) == 1 {
			continue
		}
		family0, family1 := ipFamily(sharing[0].Host), ipFamily(sharing[1].Host)
		oneOfEachFamily := family0 == 4 && family1 == 6 || family0 == 6 && family1 == 4
		if len(sharing) == 2 && oneOfEachFamily {
			continue
		}
		var names []string
		for _, e := range sharing {
			names = append(names, e.Name)
		}
		l.addProblem("listeners", "%s have the same port %d; only one IPv4 and one IPv6 address may share a port",
			strings.Join(names, ", "), port)
	}
}

// ipFamily returns 4 for an IPv4 address, 6 for an IPv6 address, and 0 if host is not an IP address.
func ipFamily(host string) int {
	addr, err := netip.ParseAddr(host)
	switch {
	case err != nil:
		return 0
	case addr.Is4():
		return 4
	}
	return 6
}

// advertisedNames returns the listener names in advertised.listeners, in upper case. It does not validate the entries.
func advertisedNames(p properties) []string {
	var names []string
	for _, text := range p.AdvertisedListeners {
		name, _, _ := strings.Cut(text, "://")
		names = append(names, strings.ToUpper(name))
	}
	return names
}

// interBrokerListener validates and returns the name of the inter-broker listener. If none is configured, it returns
// PLAINTEXT as in Kafka, or the first listener if no listener has that name.
func (l *configLoader) interBrokerListener(p properties, listeners []ListenerConfig) string {
	var candidates []string
	for i := range listeners {
		candidates = append(candidates, listeners[i].Name)
	}
	name := strings.ToUpper(p.InterBrokerListener)
	key := "inter.broker.listener.name" // the property under which problems are reported
	_, protocolSet := l.settings["security.inter.broker.protocol"]
	switch {
	case name != "" && protocolSet:
		l.addProblem(key, "only one of inter.broker.listener.name and security.inter.broker.protocol may be set")
		return ""
	case protocolSet:
		name = strings.ToUpper(p.InterBrokerProtocol)
		key = "security.inter.broker.protocol"
	case name == "":
		if len(candidates) > 0 && !slices.Contains(candidates, string(Plaintext)) {
			return candidates[0]
		}
		return string(Plaintext)
	}
	// if advertised.listeners is set, the inter-broker listener must be listed there
	if len(p.AdvertisedListeners) > 0 {
		advertised := advertisedNames(p)
		candidates = slices.DeleteFunc(candidates, func(n string) bool { return !slices.Contains(advertised, n) })
	}
	if !slices.Contains(candidates, name) {
		l.addProblem(key, "%s is not an advertised listener (allowed: %s)", name, strings.Join(candidates, ", "))
	}
	return name
}

// loadSecurity fills in a listener's TLS and SASL settings, as far as its protocol needs them. It also sets the thread
// count and the request size limit before authentication.
func (l *configLoader) loadSecurity(c *ListenerConfig) {
	var p listenerProperties
	l.decode(&p, scope{listener: c.Name})
	c.Threads = p.Threads
	c.MaxAuthFrame = p.MaxAuthFrame
	if c.Protocol.TLS() {
		c.TLS = l.loadTLS(c.Name, c.Protocol)
		rules, err := sasl.ParseRules(p.MappingRules)
		if err != nil {
			key, _, _ := l.lookup("ssl.principal.mapping.rules", scope{listener: c.Name})
			l.addProblem(key, "%w", err)
		}
		c.Principals = rules
	}
	if c.Protocol.SASL() {
		l.loadSASL(c, p)
	}
}

// loadTLS loads a listener's key and trust stores and builds its TLS configuration. If that fails, it records the
// problems and returns nil. As in Kafka, ssl.client.auth without the listener's prefix does not apply to a SASL_SSL
// listener, which causes a warning.
func (l *configLoader) loadTLS(listener string, protocol Protocol) *tls.Config {
	listenerScope := scope{listener: listener}
	var p listenerProperties
	l.decode(&p, listenerScope)
	// The key is empty if no ssl.client.auth setting applies to this listener.
	clientAuthKey := serverconfig.ClientAuthKey(l.values(), listener, string(protocol))
	if clientAuthKey == "" {
		if p.ClientAuth != principal.ClientAuthNone {
			l.warn("ssl.client.auth", "has no effect on the SASL_SSL listener %s; set %sssl.client.auth instead",
				listener, serverconfig.Prefix(listener))
		}
		p.ClientAuth = principal.ClientAuthNone
	}
	config, warnings, err := keystore.ServerConfig(keystore.Options{
		Identity: keystore.Store{
			Type: p.KeystoreType, Location: p.KeystoreLocation, Password: p.KeystorePassword,
			KeyPassword: p.KeyPassword,
			Key:         p.Key, Chain: p.Chain,
		},
		Trust: keystore.Store{
			Type: p.TruststoreType, Location: p.TruststoreLocation, Password: p.TruststorePassword,
			Certificates: p.TruststoreCertificates,
		},
		EnabledProtocols: p.EnabledProtocols, CipherSuites: p.CipherSuites, ClientAuth: p.ClientAuth,
	})
	for _, w := range warnings {
		l.warnings = append(l.warnings, "listener "+listener+": "+w)
	}
	for _, e := range splitErrors(err) {
		name, cause := "ssl.keystore.location", e
		if storeErr, ok := errors.AsType[*keystore.Error](e); ok {
			name, cause = storeErr.Property, storeErr.Err
			if storeErr.Location != "" {
				l.addStoreProblem(name, listenerScope, listener, storeErr.Location+": "+cause.Error())
				l.problems[len(l.problems)-1].storeFile = storeErr.Location
				continue
			}
		}
		l.addStoreProblem(name, listenerScope, listener, cause.Error())
	}
	return config
}

// addStoreProblem records a problem under the key that sets the named ssl.* property for a listener. If no key sets it,
// the message names the listener.
func (l *configLoader) addStoreProblem(name string, s scope, listener, text string) {
	key, _, ok := l.lookup(name, s)
	if !ok {
		text = "listener " + listener + ": " + text
	}
	l.addProblem(key, "%s", text)
}

// splitErrors returns the errors that err joins, or err itself if it is a single error. It returns nil for nil.
func splitErrors(err error) []error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		return joined.Unwrap()
	}
	if err == nil {
		return nil
	}
	return []error{err}
}

// loadSASL fills in a listener's SASL mechanisms, PLAIN users and session lifetimes.
func (l *configLoader) loadSASL(c *ListenerConfig, p listenerProperties) {
	key, _, mechanismsSet := l.lookup("sasl.enabled.mechanisms", scope{listener: c.Name})
	c.Mechanisms = p.Mechanisms
	c.Plain = map[string]string{}
	c.MaxReauth = map[string]time.Duration{}
	supported := strings.Join(sasl.Supported(), ", ")
	if len(p.Mechanisms) == 0 {
		l.addProblem(key, "the %s listener %s needs a mechanism (allowed: %s)", c.Protocol, c.Name, supported)
	}
	for _, mechanism := range p.Mechanisms {
		switch {
		case slices.Contains(sasl.Supported(), mechanism):
			l.loadMechanism(c, mechanism)
		case !mechanismsSet:
			l.addProblem(
				key, "the %s listener %s defaults to %s, which is not supported: set a mechanism (allowed: %s)",
				c.Protocol, c.Name, mechanism, supported,
			)
		default:
			l.addProblem(key, "%s is not supported (allowed: %s)", mechanism, supported)
		}
	}
}

// loadMechanism reads the session lifetime and the JAAS config of one SASL mechanism of a listener. For PLAIN it also
// sets the listener's users, from the JAAS config or, if there is none, from the JAAS file.
func (l *configLoader) loadMechanism(c *ListenerConfig, mechanism string) {
	mechanismScope := scope{listener: c.Name, mechanism: mechanism}
	var p listenerProperties
	reauthKey, _, _ := l.lookup("connections.max.reauth.ms", mechanismScope)
	l.decode(&p, mechanismScope)
	if p.MaxReauth < 0 {
		l.addProblem(reauthKey, "%d must not be negative; 0 disables it", p.MaxReauth)
	}
	if p.MaxReauth > 0 {
		c.MaxReauth[mechanism] = l.parseTimeout(reauthKey, p.MaxReauth)
	}
	// Kafka reads sasl.jaas.config only if it has the mechanism as a prefix.
	lower := strings.ToLower(mechanism)
	key, jaasConfig, ok := l.lookup(lower+".sasl.jaas.config", scope{listener: c.Name})
	if !ok {
		if mechanism == sasl.Plain {
			l.loadUsersFromJAASFile(c)
		}
		return
	}
	modules, err := jaas.Parse(jaasConfig.value)
	wantModule := jaas.LoginModuleFor(mechanism)
	switch {
	case err != nil:
		l.addProblem(key, "%s", jaas.WithoutSecrets(err.Error()))
	case len(modules) != 1:
		l.addProblem(key, "JAAS config property contains %d login modules, should be 1 module", len(modules))
	case modules[0].Class != wantModule:
		l.addProblem(key, "login module %s is not supported for %s (allowed: %s)",
			modules[0].Class, mechanism, wantModule)
	case mechanism == sasl.Plain:
		c.Plain = jaas.PlainUsers(modules)
	}
}

// loadUsersFromJAASFile reads a listener's PLAIN users from the JAAS file. It uses the section <listener>.KafkaServer,
// or else the section KafkaServer. It records a problem if there is no file, no such section, or no PlainLoginModule in
// the section.
func (l *configLoader) loadUsersFromJAASFile(c *ListenerConfig) {
	key := serverconfig.Prefix(c.Name) + "plain.sasl.jaas.config"
	if l.jaas == nil {
		l.addProblem(key,
			"PLAIN on listener %s has no users: define them in this property, or in a JAAS file that KAFKA_OPTS names with -D%s=FILE",
			c.Name, jaas.FileProperty)
		return
	}
	modules, err := l.jaas.Section(strings.ToLower(c.Name)+".KafkaServer", "KafkaServer")
	isPlainModule := func(m jaas.LoginModule) bool { return m.Class == jaas.PlainLoginModule }
	if err == nil && !slices.ContainsFunc(modules, isPlainModule) {
		err = fmt.Errorf("its section of %s has no %s", l.jaas.Path, jaas.PlainLoginModule)
	}
	if err != nil {
		l.addProblem(key, "not set, and PLAIN on listener %s needs users; %w", c.Name, err)
	}
	c.Plain = jaas.PlainUsers(modules)
}

// checkAddress checks that value is empty or has the form host:port.
func (l *configLoader) checkAddress(key, value string) {
	if value == "" {
		return
	}
	_, port, err := net.SplitHostPort(value)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		l.addProblem(key, "invalid address %q (expected host:port)", value)
	}
}
