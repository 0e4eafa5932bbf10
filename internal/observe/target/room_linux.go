package target

import (
	"cmp"
	"errors"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/netns"
	"github.com/brokerlab/brokerlab/internal/base/sockdiag"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

const connectionLimit = "max.connections"

// fullListeners returns the listeners on which a connection to one of the brokers would probably wait. It opens no
// connection. A broker whose sockets cannot be read has none.
func fullListeners(lab *netlab.Lab, brokers []*topology.Node) (full []string) {
	for _, n := range brokers {
		node, err := lab.Node(n.Name)
		if err != nil {
			continue
		}
		ns, err := node.Netns()
		if err != nil {
			continue
		}
		properties := netlab.BrokerProperties(lab.Topology(), n)
		states := []sockdiag.State{sockdiag.Listen}
		if hasConnectionLimit(properties) { // otherwise the long list of connections is not needed
			states = append(states, sockdiag.Established)
		}
		sockets, _ := DumpSockets(ns.Path(), states...)
		full = append(full, fullAmong(properties, sockets)...)
	}
	return full
}

func hasConnectionLimit(properties map[string]string) bool {
	for key := range properties {
		if strings.HasSuffix(key, connectionLimit) {
			return true
		}
	}
	return false
}

// fullAmong returns the listeners of a broker that have reached a limit of its properties, or have an accept queue. The
// queue is the only sign of a dynamic limit.
func fullAmong(properties map[string]string, sockets []sockdiag.Socket) (full []string) {
	open, queued := map[int]int{}, map[int]bool{} // by port
	for i := range sockets {
		s := &sockets[i]
		port := int(s.Local.Port())
		if s.State == sockdiag.Established {
			open[port]++
		}
		queued[port] = queued[port] || s.Queue > 0
	}
	isReached := func(limit string, connections int) bool {
		value, err := strconv.Atoi(strings.TrimSpace(limit))
		return err == nil && connections >= value
	}
	listeners, _ := serverconfig.ParseEndpoints(strings.Split(properties["listeners"], ",")) // the broker has accepted them
	total := 0
	for _, l := range listeners {
		total += open[l.Port]
	}
	for _, l := range listeners {
		ownLimit := cmp.Or(properties[serverconfig.Prefix(l.Name)+connectionLimit], properties[connectionLimit])
		waitsForBroker := !isInterBroker(properties, l.Name) && isReached(properties[connectionLimit], total)
		if queued[l.Port] || waitsForBroker || isReached(ownLimit, open[l.Port]) {
			full = append(full, l.Name)
		}
	}
	return full
}

// DumpSockets lists the sockets in these states of the network namespace at path.
func DumpSockets(path string, states ...sockdiag.State) (sockets []sockdiag.Socket, err error) {
	ns, err := netns.Open(path)
	if err != nil {
		return nil, err
	}
	defer ns.Close() //nolint:errcheck // closing the namespace's descriptor loses no data
	err = ns.Do(func() error {
		diag, diagErr := sockdiag.Open()
		if diagErr != nil {
			return diagErr
		}
		sockets, diagErr = diag.Dump(0, sockdiag.Set(states...))
		return errors.Join(diagErr, diag.Close())
	})
	return sockets, err
}
