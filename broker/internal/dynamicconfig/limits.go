package dynamicconfig

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// Names of the connection limit configs.
const (
	MaxConnections = "max.connections"
	ConnectionRate = "max.connection.creation.rate"
	MaxPerIP       = "max.connections.per.ip"
	PerIPOverrides = "max.connections.per.ip.overrides"
	MaxSSL         = "max.ssl.connections" // KIP-1015; cannot be set per listener
)

// Override is one entry of max.connections.per.ip.overrides.
type Override struct {
	Host  string // an IP address or host name, as written; "" means the loopback address
	Count int    // a negative count has the same effect as 0
}

// PerIP parses max.connections.per.ip.overrides, and checks that max.connections.per.ip is 0 only if there are
// overrides. It returns the entries in order, and a later entry for an address overrides an earlier one. Host names are
// not resolved. Any error is a [*RefusedError].
func (v Values) PerIP() ([]Override, error) {
	entries, err := parseCSVMap(PerIPOverrides, v.Get(PerIPOverrides))
	if err != nil {
		return nil, err
	}
	overrides := make([]Override, 0, len(entries))
	validHost := regexp.MustCompile(`\A[0-9a-zA-Z\-%._:]*\z`)
	var invalidHosts []string
	for _, entry := range entries {
		host, countText := entry[0], entry[1]
		count, err := strconv.ParseInt(countText, 10, 32)
		if err != nil {
			return nil, refuse("For input string: %q", countText)
		}
		if !validHost.MatchString(host) {
			invalidHosts = append(invalidHosts, host)
		}
		overrides = append(overrides, Override{host, int(count)})
	}
	if v.Int(MaxPerIP) == 0 && len(overrides) == 0 {
		return nil, refuse("requirement failed: max.connections.per.ip can be set to zero only if max.connections.per.ip.overrides property is set.")
	}
	if len(invalidHosts) > 0 {
		return nil, refuse("%s contains invalid addresses : %s", PerIPOverrides, strings.Join(invalidHosts, ","))
	}
	return overrides, nil
}

// checkPerIPLimits validates max.connections.per.ip and its overrides if either has changed.
func (c Change) checkPerIPLimits() error {
	if !c.changed(MaxPerIP, PerIPOverrides) {
		return nil
	}
	_, err := c.Next.PerIP()
	return err
}

// parseCSVMap parses comma-separated key:value entries, splitting each at its last colon, and returns them as {key,
// value}. As in Kafka, trailing commas are ignored, and any other empty entry is an error. name is the config's name
// for error messages.
func parseCSVMap(name, text string) (entries [][2]string, err error) {
	parts := kafkaconfig.SplitList(text)
	for len(parts) > 0 && parts[len(parts)-1] == "" {
		parts = parts[:len(parts)-1]
	}
	for _, entry := range parts {
		key, item, ok := strings.CutLast(entry, ":")
		if !ok {
			return nil, refuse("Error parsing configuration property '%s': Range [0, -1) out of bounds for length %d",
				name, len(entry))
		}
		entries = append(entries, [2]string{strings.TrimSpace(key), strings.TrimSpace(item)})
	}
	return entries, nil
}

// checkConnectionLimits refuses a max.connections or max.connection.creation.rate of 0 or less on any listener that
// remains after the change. As in Kafka, both values of a listener are checked if either has changed. A changed
// max.ssl.connections must be positive too.
func (c Change) checkConnectionLimits() error {
	for _, listener := range c.keptListeners() {
		listenerValue := func(v Values, name string) int64 { return v.IntForListener(listener, name) }
		if listenerValue(c.Now, MaxConnections) == listenerValue(c.Next, MaxConnections) &&
			listenerValue(c.Now, ConnectionRate) == listenerValue(c.Next, ConnectionRate) {
			continue
		}
		for _, name := range []string{MaxConnections, ConnectionRate} {
			if newValue := listenerValue(c.Next, name); newValue <= 0 {
				return inapplicable("Invalid %s %d", name, newValue)
			}
		}
	}
	if newValue := c.Next.Int(MaxSSL); c.changed(MaxSSL) && newValue <= 0 {
		return inapplicable("Invalid %s %d", MaxSSL, newValue)
	}
	return nil
}
