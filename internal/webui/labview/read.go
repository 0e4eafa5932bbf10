//go:build linux

// Package labview draws a running lab for the web page: its subnets and nodes, their connections, impaired links and
// network partitions.
//
// A [Section] gets its data from the lab's owner process and the kernel. The package never connects to a node, and
// never changes anything in the lab or in its kernel accounting, so it can watch a running spec.
package labview

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/sockdiag"
	"github.com/brokerlab/brokerlab/internal/observe/target"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// ownerTime bounds the wait for the lab's owner process.
const ownerTime = 5 * time.Second

// reading holds the state of a lab at one moment. It is immutable once it has been built.
type reading struct {
	At     time.Time
	Lab    *topology.Lab
	Status *netlab.Status
	Tables []table // one entry for each node of Status
}

// table is the part of a node's socket table that belongs to its listeners.
type table struct {
	Listeners   []sockdiag.Socket
	Connections []sockdiag.Socket // in state ESTABLISHED, also those in an accept queue
	Err         error             // why the table could not be read
}

// read reads the lab of that name. It opens the lab anew, because the lab may have been rebuilt from another file.
func read(ctx context.Context, name string) (*reading, error) {
	lab, err := netlab.Open(name, netlab.Options{})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, ownerTime, fmt.Errorf("the owner process of lab %s does not respond", name))
	defer cancel()
	status, err := lab.Inspect(ctx)
	if err != nil {
		return nil, err
	}
	r := &reading{At: time.Now(), Lab: lab.Topology(), Status: status, Tables: make([]table, len(status.Nodes))}
	for i := range status.Nodes {
		sockets, err := target.DumpSockets(status.Nodes[i].Netns, sockdiag.Listen, sockdiag.Established)
		r.Tables[i] = tableOf(sockets, status.Nodes[i].Ports)
		r.Tables[i].Err = err
	}
	return r, nil
}

// tableOf keeps the sockets of these ports, or of all listeners if the lab file names no port.
func tableOf(sockets []sockdiag.Socket, ports []uint16) table {
	var t table
	counted := slices.Clone(ports)
	for i := range sockets {
		if s := &sockets[i]; s.State == sockdiag.Listen && (len(ports) == 0 || slices.Contains(ports, s.Local.Port())) {
			t.Listeners, counted = append(t.Listeners, *s), append(counted, s.Local.Port())
		}
	}
	seen := map[uint64]bool{} // a walk of the table can repeat a socket
	for i := range sockets {
		if s := &sockets[i]; s.State == sockdiag.Established && slices.Contains(counted, s.Local.Port()) && !seen[s.Cookie] {
			t.Connections, seen[s.Cookie] = append(t.Connections, *s), true
		}
	}
	return t
}
