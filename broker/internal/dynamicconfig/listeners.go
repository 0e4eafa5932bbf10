package dynamicconfig

import (
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// Endpoint is one listener entry of the form NAME://host:port.
type Endpoint struct {
	Name string // upper case
	Host string // an IPv6 address has no brackets
	Port int    // the range is not checked
}

// ParseEndpoints parses the entries of listeners or advertised.listeners. It returns an error for the first malformed
// entry.
func ParseEndpoints(texts []string) ([]Endpoint, error) {
	pattern := regexp.MustCompile(`\A(.*)://\[?([0-9a-zA-Z\-%._:]*)\]?:(-?\d+)\z`)
	var endpoints []Endpoint
	for _, text := range texts {
		match := pattern.FindStringSubmatch(text)
		if match == nil {
			return nil, refuse("Unable to parse %s to a broker endpoint", text)
		}
		name, host, portText := match[1], match[2], match[3]
		port, err := strconv.Atoi(portText)
		if err != nil {
			return nil, refuse("Unable to parse %s to a broker endpoint", text)
		}
		endpoints = append(endpoints, Endpoint{strings.ToUpper(name), host, port})
	}
	return endpoints, nil
}

// listenerNames returns the upper-case listener names in a config such as "listeners". The config's value must have
// been validated.
func (v Values) listenerNames(key string) (names []string) {
	for _, text := range kafkaconfig.SplitList(v.Get(key)) {
		name, _, _ := strings.Cut(text, "://")
		names = append(names, strings.ToUpper(name))
	}
	return names
}

// controllerListeners returns the names in controller.listener.names, in upper case.
func (v Values) controllerListeners() (names []string) {
	for _, name := range kafkaconfig.SplitList(v.Get("controller.listener.names")) {
		names = append(names, strings.ToUpper(name))
	}
	return names
}

// advertisedListeners returns the names of the listeners that are advertised to clients.
func (v Values) advertisedListeners() []string {
	if v.Get("advertised.listeners") != "" {
		return v.listenerNames("advertised.listeners")
	}
	return slices.DeleteFunc(v.listenerNames("listeners"), func(n string) bool {
		return slices.Contains(v.controllerListeners(), n)
	})
}

// runningListeners returns the names of the listeners before the change, without controller listeners.
func (c Change) runningListeners() []string {
	return slices.DeleteFunc(c.Now.listenerNames("listeners"), func(n string) bool {
		return slices.Contains(c.Now.controllerListeners(), n)
	})
}

// keptListeners returns the running listeners that still exist after the change.
func (c Change) keptListeners() []string {
	next := c.Next.listenerNames("listeners")
	return slices.DeleteFunc(c.runningListeners(), func(n string) bool { return !slices.Contains(next, n) })
}

// securityProtocols parses listener.security.protocol.map. If a listener occurs twice, its last entry wins.
func (v Values) securityProtocols() (map[string]string, error) {
	const name = "listener.security.protocol.map"
	entries, err := parseCSVMap(name, v.Get(name))
	if err != nil {
		return nil, err
	}
	protocols := map[string]string{}
	if _, given := v[name]; !given { // If the map is not configured, controller listeners use PLAINTEXT.
		for _, n := range v.controllerListeners() {
			protocols[n] = "PLAINTEXT"
		}
	}
	for _, entry := range entries {
		listener, protocolText := entry[0], entry[1]
		protocol := strings.ToUpper(protocolText)
		if !slices.Contains([]string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}, protocol) {
			return nil, refuse("Invalid security protocol `%s` defined in %s", protocolText, name)
		}
		protocols[strings.ToUpper(listener)] = protocol
	}
	return protocols, nil
}

// checkListeners validates the new listeners and their protocol map if either has changed. The comparison with the
// previous listeners is left to [Change.checkRunningListeners].
func (c Change) checkListeners() error {
	if !c.changed("listeners", "listener.security.protocol.map") {
		return nil
	}
	texts := kafkaconfig.SplitList(c.Next.Get("listeners"))
	listText := "[" + strings.Join(texts, ", ") + "]"
	invalid := func(format string, args ...any) error {
		return refuse("Error creating broker listeners from '%s': %s", listText, fmt.Sprintf(format, args...))
	}
	protocols, err := c.Next.securityProtocols()
	if err != nil {
		return err
	}
	endpoints, err := ParseEndpoints(texts)
	if err != nil {
		return invalid("%s", err)
	}
	for i, e := range endpoints {
		if protocols[e.Name] == "" {
			return invalid("No security protocol defined for listener %s", e.Name)
		}
		if slices.ContainsFunc(endpoints[:i], func(o Endpoint) bool { return o.Name == e.Name }) {
			return invalid("Each listener must have a different name, listeners: %s", listText)
		}
	}
	for _, e := range endpoints {
		// Two listeners may share a port only if one has an IPv4 and the other an IPv6 address. Port 0 is exempt.
		samePort := slices.DeleteFunc(slices.Clone(endpoints), func(o Endpoint) bool { return o.Port != e.Port })
		isDualStackPair := len(samePort) == 2 && isIPv4AndIPv6(samePort[0].Host, samePort[1].Host)
		if e.Port != 0 && len(samePort) > 1 && !isDualStackPair {
			return invalid("If you have two listeners on the same port then one needs to be IPv4 and the other IPv6, listeners: %s, port: %d", listText, e.Port)
		}
	}
	return c.checkRequiredListeners()
}

// checkRequiredListeners checks that the controller, advertised and inter-broker listeners exist after the change. If
// advertised.listeners is not set, it also checks that no listener would advertise 0.0.0.0.
func (c Change) checkRequiredListeners() error {
	names, controllers := c.Next.listenerNames("listeners"), c.Next.controllerListeners()
	isController := slices.Contains(kafkaconfig.SplitList(c.Next.Get("process.roles")), "controller")
	if isController && !slices.ContainsFunc(controllers, func(n string) bool { return slices.Contains(names, n) }) {
		return refuse("requirement failed: controller.listener.names must contain at least one value appearing in the 'listeners' configuration when running the KRaft controller role")
	}
	advertised := c.Next.advertisedListeners()
	if slices.ContainsFunc(advertised, func(n string) bool { return !slices.Contains(names, n) }) {
		return refuse("requirement failed: advertised.listeners listener names must be equal to or a subset of the ones defined in listeners. "+
			"Found %s. The valid options based on the current configuration are %s", strings.Join(advertised, ","),
			strings.Join(names, ","))
	}
	if c.InterBroker != "" && !slices.Contains(advertised, c.InterBroker) {
		return refuse("requirement failed: inter.broker.listener.name must be a listener name defined in advertised.listeners. "+
			"The valid options based on currently configured listeners are %s", strings.Join(advertised, ","))
	}
	if c.Next.Get("advertised.listeners") == "" {
		// checkListeners has already parsed these listeners without an error.
		endpoints, _ := ParseEndpoints(kafkaconfig.SplitList(c.Next.Get("listeners")))
		for _, e := range endpoints {
			if e.Host == "0.0.0.0" && !slices.Contains(controllers, e.Name) {
				return refuse("requirement failed: advertised.listeners cannot use the nonroutable meta-address 0.0.0.0. Use a routable IP address.")
			}
		}
	}
	return nil
}

// isIPv4AndIPv6 reports whether one host is an IPv4 address and the other an IPv6 address, in either order.
func isIPv4AndIPv6(hostA, hostB string) bool {
	addrA, errA := netip.ParseAddr(hostA)
	addrB, errB := netip.ParseAddr(hostB)
	return errA == nil && errB == nil && addrA.Is4() != addrB.Is4()
}

// checkRunningListeners checks that no advertised listener is removed, and that each remaining listener keeps its
// security protocol and its immutable configs.
func (c Change) checkRunningListeners() error {
	if !c.touchesListeners() {
		return nil
	}
	names := c.Next.listenerNames("listeners")
	advertised := c.Now.advertisedListeners()
	if slices.ContainsFunc(advertised, func(n string) bool { return !slices.Contains(names, n) }) {
		return inapplicable("Advertised listeners '%s' must be a subset of listeners '%s'",
			formatScalaSet(advertised), formatScalaSet(names))
	}
	oldProtocols, _ := c.Now.securityProtocols() // The current map was validated when it was applied.
	newProtocols, err := c.Next.securityProtocols()
	if err != nil {
		return err
	}
	for _, n := range c.keptListeners() {
		if !maps.Equal(immutableConfigs(c.Now, n), immutableConfigs(c.Next, n)) {
			return inapplicable("Configs cannot be updated dynamically for existing listener ListenerName(%s), restart broker or create a new listener for update", n)
		}
		if oldProtocols[n] != newProtocols[n] {
			return inapplicable("Security protocol cannot be updated for existing listener ListenerName(%s)", n)
		}
	}
	return nil
}

// touchesListeners reports whether a config has changed that makes Kafka validate its listeners again. Configs with a
// listener prefix do not count.
func (c Change) touchesListeners() bool {
	for definition := range kafkaconfig.All() {
		usedByListeners := definition.Mode == kafkaconfig.PerBroker && definition.Name != "cordoned.log.dirs" ||
			isClusterWideListenerConfig(definition.Name)
		if usedByListeners && c.changed(definition.Name) {
			return true
		}
	}
	return false
}

// immutableConfigs returns the prefixed configs of a listener that cannot change while it runs, keyed by their names
// without the prefix.
func immutableConfigs(v Values, listener string) map[string]string {
	configs := map[string]string{}
	for name, value := range v {
		baseName, hasPrefix := strings.CutPrefix(name, Prefix(listener))
		definition, known := kafkaconfig.Lookup(baseName)
		isMutable := known && definition.Security || isClusterWideListenerConfig(baseName)
		if hasPrefix && !isMutable {
			configs[baseName] = value
		}
	}
	return configs
}

// formatScalaSet formats listener names as Scala prints a set. Scala keeps the insertion order for up to four elements.
// Larger sets are sorted here, although Scala would print them in hash order.
func formatScalaSet(names []string) string {
	const maxOrderedSize = 4
	elements := make([]string, 0, len(names))
	for _, n := range names {
		elements = append(elements, "ListenerName("+n+")")
	}
	kind := "Set"
	if len(names) > maxOrderedSize {
		kind = "HashSet"
		slices.Sort(elements)
	}
	return kind + "(" + strings.Join(elements, ", ") + ")"
}
