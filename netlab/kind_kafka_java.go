package netlab

import (
	"cmp"
	"context"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// checkJava returns an error if the node's Java is missing, or cannot run this Kafka release with the node's config.
func checkJava(ctx context.Context, n *topology.Node, kafka kafkahome.Home) error {
	java := kafkahome.Program("java", kafkaGetenv(n))
	if err := kafkahome.CheckProgram(java); err != nil {
		return err
	}
	return kafka.CheckJavaRelease(kafkahome.JavaRelease(ctx, java), isSASLClient(n))
}

// isSASLClient reports whether a Kafka node authenticates with SASL to brokers or controllers. GSSAPI, the default
// mechanism, does not count: its client does not read credentials through Subject.getSubject.
func isSASLClient(n *topology.Node) bool {
	protocols := map[string]string{}
	for _, l := range n.Listeners {
		protocols[l.Name] = l.Protocol
	}
	for _, entry := range splitList(strings.ToUpper(n.Config["listener.security.protocol.map"])) {
		name, protocol, _ := strings.Cut(entry, ":")
		protocols[name] = protocol
	}
	usesSASL := func(protocol, mechanismKey string) bool {
		return strings.HasPrefix(strings.ToUpper(protocol), "SASL") &&
			cmp.Or(n.Config[mechanismKey], "GSSAPI") != "GSSAPI"
	}
	interBrokerListener := strings.ToUpper(cmp.Or(n.Config["inter.broker.listener.name"], brokersListener))
	interBrokerProtocol := cmp.Or(n.Config["security.inter.broker.protocol"], protocols[interBrokerListener])
	return usesSASL(interBrokerProtocol, "sasl.mechanism.inter.broker.protocol") ||
		usesSASL(protocols[controllersListener], "sasl.mechanism.controller.protocol")
}
