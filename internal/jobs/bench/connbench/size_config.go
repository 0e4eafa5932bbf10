package connbench

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// The values of [Size.NoConfig].
const (
	NoConfigInterBroker = "inter-broker" // other brokers may use the listener
	NoConfigConnected   = "connected"    // the broker already has more connections
	NoConfigFits        = "fits"         // its present limits allow no more than the proposal
	NoConfigShared      = "shared"       // several TLS listeners for clients must share the proposal
)

// limitConfig returns the config that applies the proposal.
func (z *Size) limitConfig() map[string]string {
	return map[string]string{z.Key: strconv.Itoa(z.Proposal)}
}

// offerConfig adds the config to set, or the reason not to set it. own are the configs of the user's broker, and are
// empty if there is none.
func (z *Size) offerConfig(isInterBroker bool, own brokerConfigs) {
	listeners := own.tlsClientListeners()
	z.PresentLimit = own.tlsLimit(z.Key == MaxSSLConnections)
	limitsOneListener := z.Key != MaxSSLConnections && z.Key != MaxConnections
	z.Configs = map[string]string{}
	switch {
	case isInterBroker:
		z.NoConfig = NoConfigInterBroker
		z.Warnings = append(z.Warnings, "other brokers may use this listener. At its limit they would wait too, and "+
			"replication could stop. Size a TLS listener other than inter.broker.listener.name")
	case z.Connected != nil && max(*z.Connected, z.ConnectedTLS) > z.Proposal:
		z.NoConfig = NoConfigConnected
	case z.PresentLimit != nil && *z.PresentLimit <= z.Proposal:
		z.NoConfig = NoConfigFits
	case limitsOneListener && len(listeners) > 1:
		z.NoConfig = NoConfigShared
		z.Warnings = append(z.Warnings, fmt.Sprintf("the limit is for %s together: divide it so that each stays above "+
			"its peak, and never limit the inter-broker listener", strings.Join(listeners, " and ")))
	default:
		z.Configs = z.limitConfig()
	}
}

// describedConfigs returns properties as a broker would describe them.
func describedConfigs(properties map[string]string) brokerConfigs {
	configs := kafkalimits.Configs{}
	for key, value := range properties {
		configs[key] = kmsg.DescribeConfigsResponseResourceConfig{Value: &value}
	}
	return brokerConfigs{configs}
}

// tlsClientListeners returns the names of the TLS listeners that are not set aside for brokers or controllers.
func (b brokerConfigs) tlsClientListeners() (names []string) {
	protocols, _ := serverconfig.ParseProtocolMap(b.Text("listener.security.protocol.map")) // the broker runs with it
	for _, e := range b.Endpoints("listeners") {
		isForBrokers := b.Protects(e.Name) || strings.EqualFold(e.Name, b.Text("control.plane.listener.name"))
		if fleet.Protocol(protocols[e.Name]).TLS() && !isForBrokers {
			names = append(names, e.Name)
		}
	}
	return names
}

// tlsLimit returns how many connections those listeners admit together, or nil if nothing limits that. hasMaxSSL says
// whether the broker enforces max.ssl.connections.
func (b brokerConfigs) tlsLimit(hasMaxSSL bool) *int {
	limit := func(key string) float64 {
		if value, isSet := b.limit(key); isSet {
			return value
		}
		return math.Inf(1)
	}
	listeners := b.tlsClientListeners()
	total := 0.0
	for _, name := range listeners {
		total += limit(b.Key(MaxConnections, name))
	}
	total = min(total, limit(MaxConnections))
	if hasMaxSSL {
		total = min(total, limit(MaxSSLConnections))
	}
	if len(listeners) == 0 || math.IsInf(total, 1) {
		return nil
	}
	return new(int(total))
}
