package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/kernelsource"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// LabName returns the lab name that arg refers to: the name in the lab file if arg is a file, and otherwise arg itself.
func LabName(arg string) (string, error) {
	if !IsFile(arg) {
		return arg, nil
	}
	lab, err := topology.Load(arg)
	if err != nil {
		return "", err
	}
	return lab.Name, nil
}

// IsFile reports whether arg refers to a lab file rather than a lab name. That is the case if arg contains a dot or a
// slash, which no lab name does, or if a regular file has that name.
func IsFile(arg string) bool {
	if strings.ContainsAny(arg, "./") {
		return true
	}
	info, err := os.Stat(arg)
	return err == nil && info.Mode().IsRegular()
}

// OpenLab opens the lab that arg means.
func OpenLab(arg string) (*netlab.Lab, error) {
	name, err := LabName(arg)
	if err != nil {
		return nil, err
	}
	lab, err := netlab.Open(name, netlab.Options{})
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, RunningLabsHint())
	}
	return lab, nil
}

// RunningLabsHint returns a parenthesized list of the running labs, to append to an error about a lab that is not running.
func RunningLabsHint() string {
	names, err := netlab.List(netlab.Options{})
	if err != nil || len(names) == 0 {
		return " (no lab is up)"
	}
	return " (labs that are up: " + strings.Join(names, ", ") + ")"
}

// Inspect asks the owner, which answers at once or is in trouble.
func Inspect(ctx context.Context, lab *netlab.Lab) (*netlab.Status, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 10*time.Second, fmt.Errorf("the owner process of lab %s does not respond", lab.Name()))
	defer cancel()
	return lab.Inspect(ctx)
}

// WatchNode asks a lab's owner for the counts of a node.
func WatchNode(lab *netlab.Lab, n *netlab.Node) (*kernelsource.Client, error) {
	ns, err := n.Netns()
	if err != nil {
		return nil, err
	}
	return WatchInNamespace(lab.KernelSocket(), ns.Path(), n.Ports)
}

// WatchInNamespace connects to the lab owner at socket, and watches ports in the network namespace that is mounted at path.
func WatchInNamespace(socket, path string, ports []uint16) (*kernelsource.Client, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()                             //nolint:errcheck // the client duplicates the descriptor
	client, err := kernelsource.Dial(socket, file) // Dial has its own timeout
	if err != nil {
		return nil, err
	}
	if err := client.Watch(ports); err != nil {
		return nil, errors.Join(err, client.Close())
	}
	return client, nil
}

// NodeID returns the broker ID of a node.
func NodeID(n *topology.Node) int32 {
	id, err := strconv.ParseInt(cmp.Or(n.Config["node.id"], n.Config["broker.id"], "1"), 10, 32)
	if err != nil {
		return kafkalist.UnknownNode
	}
	return int32(id)
}

// runningServers returns the advertised addresses of the brokers that run, as a list of bootstrap servers.
func runningServers(ctx context.Context, opened *netlab.Lab, routes []labRoute) (string, error) {
	status, err := Inspect(ctx, opened)
	if err != nil {
		return "", err
	}
	var servers, down []string
	for _, r := range routes {
		i := slices.IndexFunc(status.Nodes, func(n netlab.NodeStatus) bool { return n.Name == r.node })
		if status.State == netlab.LabUp && i >= 0 && status.Nodes[i].State != netlab.StateRunning {
			down = append(down, r.node+": "+status.Nodes[i].State)
		} else {
			servers = append(servers, r.advertised)
		}
	}
	if len(servers) == 0 && len(down) == 1 {
		return "", fmt.Errorf("the broker of lab %s is not running (%s)", opened.Name(), down[0])
	} else if len(servers) == 0 {
		return "", fmt.Errorf("no broker of that cluster of lab %s is running (%s)", opened.Name(), strings.Join(down, ", "))
	}
	return strings.Join(servers, ","), nil
}
