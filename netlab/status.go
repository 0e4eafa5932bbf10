package netlab

import (
	"net/netip"
	"time"

	"github.com/brokerlab/brokerlab/netlab/internal/endpoint"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Status describes a lab, as "brokerlab lab inspect" shows it.
type Status struct {
	Name   string `json:"name"`
	Folder string `json:"folder"`
	// State is LabBuilding, LabUp or LabFailed, or LabOwnerless if the owner process does not respond.
	State    string         `json:"state"`
	Error    string         `json:"error,omitempty"` // why the build failed
	OwnerPID int            `json:"ownerPid,omitempty"`
	Since    time.Time      `json:"since"`
	Kernel   string         `json:"kernel"` // the mode of kernel accounting, or the reason why it is off
	Router   []netip.Addr   `json:"router"` // the addresses that a node sees as the client of an exposed port
	Nodes    []NodeStatus   `json:"nodes"`
	Subnets  []SubnetStatus `json:"subnets"`
	Cuts     []Cut          `json:"cuts,omitempty"`    // the partitions from [Lab.Cut] that have not been healed
	Links    []LinkStatus   `json:"links,omitempty"`   // one for each subnet that has a link
	Skipped  []Skipped      `json:"skipped,omitempty"` // addresses and prefixes that were left out for lack of IPv6
}

// Cut names two nodes or subnets that are partitioned from each other.
type Cut struct {
	A string `json:"a"`
	B string `json:"b"`
}

// States of a lab.
const (
	LabBuilding  = "building"
	LabUp        = "up"
	LabFailed    = "failed"
	LabOwnerless = "ownerless"
)

// NodeStatus describes a node.
type NodeStatus struct {
	Name        string           `json:"name"`
	Kind        string           `json:"kind"`
	Version     string           `json:"version,omitempty"` // the Apache Kafka version, for a node of kind kafka
	Cluster     string           `json:"cluster,omitempty"` // see [topology.Node.ClusterName]; empty for an exec node
	State       string           `json:"state"`
	Reason      string           `json:"reason,omitempty"` // how the program exited, such as "exit status 1"
	PID         int              `json:"pid,omitempty"`
	Since       time.Time        `json:"since,omitzero"`
	Addresses   []netip.Addr     `json:"addresses"`
	Listeners   []ListenerStatus `json:"listeners,omitempty"`
	Ports       []uint16         `json:"ports"`
	Exposed     []uint16         `json:"exposed,omitempty"`
	Netns       string           `json:"netns"` // the path of the node's network namespace
	NetnsCookie uint64           `json:"netnsCookie,omitempty"`
	Cgroup      string           `json:"cgroup"`
	Log         string           `json:"log"` // the path of the node's log
	// LogStart is the offset in Log at which the output of the latest start begins.
	LogStart int64 `json:"logStart,omitempty"`
	// AOTCache is set if the running Kafka was started with Java's ahead-of-time cache.
	AOTCache bool `json:"aotCache,omitempty"`
}

// ListenerStatus describes a broker's listener.
type ListenerStatus struct {
	Name       string   `json:"name"`
	Protocol   string   `json:"protocol"`
	Port       uint16   `json:"port"`
	Advertised string   `json:"advertised"`
	Properties []string `json:"properties"`       // the paths of the client properties files, one per user
	PKCS12     []string `json:"pkcs12,omitempty"` // like Properties, with PKCS12 stores; only for listeners with TLS
}

// SubnetStatus describes a subnet.
type SubnetStatus struct {
	Name        string         `json:"name"`
	Prefixes    []netip.Prefix `json:"prefixes"`
	Netns       string         `json:"netns"` // the path of the subnet's network namespace
	NetnsCookie uint64         `json:"netnsCookie,omitempty"`
}

// statusFromState returns the part of a lab's status that follows from state.json alone. Its State is [LabOwnerless].
func (dir labDir) statusFromState(s *labState) *Status {
	status := &Status{
		Name: dir.name(), Folder: string(dir), State: LabOwnerless, Since: s.Since, Skipped: s.Skipped,
		Router: []netip.Addr{routerV4(), routerV6(labMembers(s.Lab))}, Nodes: []NodeStatus{}, Subnets: []SubnetStatus{},
	}
	for i := range s.Lab.Nodes {
		n := &s.Lab.Nodes[i]
		nodeStatus := NodeStatus{
			Name: n.Name, Kind: n.Kind, Version: n.Version, Cluster: n.ClusterName(), State: StateNew,
			Addresses: n.Addresses, Ports: n.Ports,
			Netns: dir.netnsPath(n.Name), Cgroup: string(s.Cgroup.child(n.Name)), Log: dir.path("nodes", n.Name, "log"),
		}
		for _, e := range n.Expose {
			nodeStatus.Exposed = append(nodeStatus.Exposed, e.Port)
		}
		if n.Serves() { // a broker or a Kafka node
			for _, l := range endpoint.Listeners(n) {
				nodeStatus.Listeners = append(nodeStatus.Listeners, dir.listenerStatus(s.Lab, n, l))
			}
		}
		status.Nodes = append(status.Nodes, nodeStatus)
	}
	for i := range s.Lab.Subnets {
		subnet := &s.Lab.Subnets[i]
		status.Subnets = append(status.Subnets, SubnetStatus{
			Name: subnet.Name, Prefixes: subnet.Prefixes, Netns: dir.netnsPath(subnet.Name),
		})
	}
	return status
}

// listenerStatus describes a broker's listener, with the paths of its client properties files.
func (dir labDir) listenerStatus(lab *topology.Lab, n *topology.Node, l topology.Listener) ListenerStatus {
	status := ListenerStatus{Name: l.Name, Protocol: l.Protocol, Port: l.Port, Advertised: bootstrapAddress(lab, n, l)}
	if l.Protocol == "PLAINTEXT" {
		status.Properties = []string{dir.propertiesPath(l.Name, anonymousUser)}
		return status
	}
	for _, u := range lab.Users {
		status.Properties = append(status.Properties, dir.propertiesPath(l.Name, u.Name))
		if usesTLS(l.Protocol) {
			status.PKCS12 = append(status.PKCS12, dir.pkcs12PropertiesPath(l.Name, u.Name))
		}
	}
	return status
}
