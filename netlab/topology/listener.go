package topology

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// securityProtocols returns the names of Kafka's security protocols.
func securityProtocols() []string { return []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"} }

// listenerProtocols parses listener.security.protocol.map. It ignores errors, which the broker reports. As in Kafka, a
// controller listener defaults to PLAINTEXT if there is no map.
func listenerProtocols(config map[string]string) map[string]string {
	text, hasMap := config["listener.security.protocol.map"]
	protocols, _ := serverconfig.ParseProtocolMap(text)
	for _, name := range serverconfig.ControllerNames(config) {
		if !hasMap && !slices.Contains(securityProtocols(), name) {
			protocols[name] = "PLAINTEXT"
		}
	}
	return protocols
}

// parseListener parses NAME://host:port. The security protocol is looked up in byName, and defaults to the listener's
// name.
func parseListener(text string, byName map[string]string) (Listener, error) {
	match := regexp.MustCompile(`^([A-Za-z0-9_.-]+)://(\[[0-9A-Fa-f:.]*\]|[^:/\[\]]*):(\d{1,5})$`).
		FindStringSubmatch(text)
	if match == nil {
		return Listener{}, fmt.Errorf("invalid listener %q (example: SASL_SSL://:9095)", text)
	}
	port, err := strconv.ParseUint(match[3], 10, 16)
	if err != nil {
		return Listener{}, fmt.Errorf("%q: %s is not a port", text, match[3])
	}
	l := Listener{Name: strings.ToUpper(match[1]), Host: strings.Trim(match[2], "[]"), Port: uint16(port)}
	l.Protocol = l.Name
	if p, mapped := byName[l.Name]; mapped {
		l.Protocol = p
	}
	if !slices.Contains(securityProtocols(), l.Protocol) {
		return Listener{}, fmt.Errorf(
			"listener %s: invalid security protocol %s: map the listener to one in listener.security.protocol.map",
			l.Name, l.Protocol,
		)
	}
	return l, nil
}
