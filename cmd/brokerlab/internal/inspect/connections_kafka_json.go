package inspect

import (
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// The sources of a field.
const (
	fromKernel  = "kernel"
	fromAgent   = "agent"
	unavailable = "unavailable"
)

type jsonKafkaProcess struct {
	NodeID       int32               `json:"nodeId"`
	NodeName     *string             `json:"nodeName"` // in a lab
	PID          int                 `json:"pid"`
	ClusterID    *string             `json:"clusterId"`
	KafkaVersion *string             `json:"kafkaVersion"`
	Listeners    []jsonKafkaListener `json:"listeners"`
}

type jsonKafkaListener struct {
	ListenerName     *string `json:"listenerName"`
	SecurityProtocol *string `json:"securityProtocol"`
	Controller       *bool   `json:"controller"`
	Address          string  `json:"address"`
	Port             uint16  `json:"port"`
	Connections      int     `json:"connections"` // before any filter
	AcceptQueue      int     `json:"acceptQueue"`
}

func jsonKafkaProcessOf(l *target.Listing) jsonKafkaProcess {
	listeners := mapSlice(l.Listeners, func(at kafkalist.Listener) jsonKafkaListener {
		return jsonKafkaListener{
			ListenerName: orNull(at.Name), SecurityProtocol: orNull(at.Protocol), Address: acl.HostText(at.Address.Addr()), Port: at.Address.Port(),
			Connections: at.Connections, AcceptQueue: at.Queue, Controller: ptrIf(at.Name != "", at.Controller),
		}
	})
	return jsonKafkaProcess{l.NodeID, orNull(l.Node), l.Process.PID, orNull(l.ClusterID), orNull(l.Version), listeners}
}

// sourcesOf returns the source of each field of Kafka's rows in the last listing.
func sourcesOf(k *observe.Source) map[string]string {
	all := map[string]string{}
	set := func(from string, known bool, fields ...string) {
		for _, field := range fields {
			if all[field] = unavailable; known {
				all[field] = from
			}
		}
	}
	some := func(has func(*target.Listing) bool) bool { return slices.ContainsFunc(k.Listed, has) }
	set(fromKernel, true, "clientAddress", "clientPort", "localAddress", "localPort", "kernel")
	set(fromKernel, some(func(l *target.Listing) bool { return l.Counters }), "lastActive", "idleMs", "bytesIn", "bytesOut", "socketCookie")
	set(fromKernel, some(func(l *target.Listing) bool {
		return slices.ContainsFunc(l.Rows, func(r kafkalist.Row) bool { return r.ConnectedSince != 0 })
	}), "connectedSince")
	set(fromAgent, k.Attach, "nodeId", "connectionId", "principal", "principalType", "principalSource", "listenerName", "securityProtocol",
		"softwareName", "softwareVersion", "state", "tls", "sasl")
	if !k.Attach {
		set("meta.properties", some(func(l *target.Listing) bool { return l.NodeID != kafkalist.UnknownNode }), "nodeId")
	}
	set("", false, "clientId", "config")
	return all
}
