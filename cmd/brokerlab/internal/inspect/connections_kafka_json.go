package inspect

import (
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

// The sources of a field.
const (
	fromKernel  = "kernel"
	fromAgent   = "agent"
	unavailable = "unavailable"
)

// jsonKafkaList is the document of a list with Kafka processes. Its rows have all fields, with or without --wide.
type jsonKafkaList struct {
	jsonList[any] // jsonKafkaRow, and JSONWide for a brokerlab broker

	Sources   map[string]string  `json:"sources"` // of each field of Kafka's rows
	Processes []jsonKafkaProcess `json:"processes"`
}

// jsonKafkaRow replaces the fields of [JSONWide] that can be unknown for Kafka.
type jsonKafkaRow struct {
	JSONWide

	ConnectionID     *string          `json:"connectionId"`
	ListenerName     *string          `json:"listenerName"`
	SecurityProtocol *string          `json:"securityProtocol"`
	State            *string          `json:"state"`
	IdleMillis       *int64           `json:"idleMs"`
	BytesIn          *int64           `json:"bytesIn"`
	BytesOut         *int64           `json:"bytesOut"`
	SocketCookie     *uint64          `json:"socketCookie"`
	Kernel           jsonKafkaCounted `json:"kernel"`
	PrincipalSource  *string          `json:"principalSource"`
}

type jsonKafkaCounted struct {
	State     string  `json:"state"`
	Protocol  string  `json:"protocol"`
	RTTMicros *int64  `json:"rttMicros"`
	BytesIn   *uint64 `json:"bytesIn"`
	BytesOut  *uint64 `json:"bytesOut"`
}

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

func (k *kafkaSource) document(rows []kafkaRow, links configLinks, total int, asked error) jsonKafkaList {
	doc := jsonKafkaList{
		jsonList: jsonList[any]{Connections: make([]any, len(rows)), Total: cutTotal(len(rows), total), Errors: cli.JSONErrors(asked)},
		Sources:  k.sources(), Processes: make([]jsonKafkaProcess, len(k.listed)),
	}
	for i := range rows {
		r := &rows[i]
		if r.of != nil {
			doc.Connections[i] = jsonKafkaRowOf(r)
			continue
		}
		row := jsonWideOf(&r.Connection)
		row.Config = links.json(&r.Connection)
		doc.Connections[i] = row
	}
	for i := range k.listed {
		doc.Processes[i] = jsonKafkaProcessOf(&k.listed[i])
	}
	return doc
}

func jsonKafkaRowOf(r *kafkaRow) *jsonKafkaRow {
	row := &jsonKafkaRow{
		JSONWide:     jsonWideOf(&r.Connection),
		ConnectionID: orNull(r.ConnectionID), ListenerName: orNull(r.ListenerName), SecurityProtocol: orNull(r.SecurityProtocol),
		State: orNull(r.State), PrincipalSource: orNull(r.PrincipalSource),
		Kernel: jsonKafkaCounted{State: r.Kernel.State, Protocol: r.Kernel.Protocol},
	}
	if r.HasCounters() {
		row.IdleMillis, row.BytesIn, row.BytesOut, row.SocketCookie = &r.IdleMillis, &r.BytesIn, &r.BytesOut, &r.SocketCookie
		row.Kernel.BytesIn, row.Kernel.BytesOut = &r.Kernel.BytesIn, &r.Kernel.BytesOut
	}
	if r.Kernel.RTTMicros > 0 {
		row.Kernel.RTTMicros = &r.Kernel.RTTMicros
	}
	return row
}

func jsonKafkaProcessOf(l *kafkaListing) jsonKafkaProcess {
	p := jsonKafkaProcess{
		NodeID: l.NodeID, NodeName: orNull(l.name), PID: l.process.PID, ClusterID: orNull(l.ClusterID), KafkaVersion: orNull(l.Version),
		Listeners: make([]jsonKafkaListener, len(l.Listeners)),
	}
	for i, at := range l.Listeners {
		p.Listeners[i] = jsonKafkaListener{
			ListenerName: orNull(at.Name), SecurityProtocol: orNull(at.Protocol), Address: acl.HostText(at.Address.Addr()), Port: at.Address.Port(),
			Connections: at.Connections, AcceptQueue: at.Queue,
		}
		if at.Name != "" {
			p.Listeners[i].Controller = &at.Controller
		}
	}
	return p
}

// sources returns the source of each field of Kafka's rows in the last listing.
func (k *kafkaSource) sources() map[string]string {
	all := map[string]string{}
	set := func(from string, known bool, fields ...string) {
		for _, field := range fields {
			if all[field] = unavailable; known {
				all[field] = from
			}
		}
	}
	some := func(has func(kafkaListing) bool) bool { return slices.ContainsFunc(k.listed, has) }
	set(fromKernel, true, "clientAddress", "clientPort", "localAddress", "localPort", "kernel")
	set(fromKernel, some(func(l kafkaListing) bool { return l.Counters }), "lastActive", "idleMs", "bytesIn", "bytesOut", "socketCookie")
	set(fromKernel, some(func(l kafkaListing) bool {
		return slices.ContainsFunc(l.Rows, func(r kafkalist.Row) bool { return r.ConnectedSince != 0 })
	}), "connectedSince")
	set(fromAgent, k.agent, "nodeId", "connectionId", "principal", "principalType", "principalSource", "listenerName", "securityProtocol",
		"softwareName", "softwareVersion", "state", "tls", "sasl")
	if !k.agent {
		set("meta.properties", some(func(l kafkaListing) bool { return l.NodeID != kafkalist.UnknownNode }), "nodeId")
	}
	set("", false, "clientId", "config")
	return all
}
