package program

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// OfNode returns the program of a node's latest start, whose output begins at logStart.
func OfNode(lab *netlab.Lab, node *netlab.Node, logStart int64) *Program {
	return &Program{
		Name: node.Name, Title: "node " + node.Name, log: Log{Path: node.LogPath(), From: logStart}, lab: lab,
		envMarker: "BROKERLAB_NODE_DIR=" + filepath.Dir(node.LogPath()), ended: make(chan struct{}), survivors: make(chan []process, 1),
	}
}

// Finished reports whether a node without a process has exited with status 0.
func Finished(n *netlab.NodeStatus) bool { return n.Reason == cleanExit }

// AwaitNode reports whether the program of a node ends by itself within the limit. It calls tick meanwhile.
func (p *Program) AwaitNode(ctx context.Context, node *netlab.Node, want *topology.Exit, limit time.Duration, tick func() error) (bool, error) {
	p.expect(want)
	return wait.Poll(ctx, limit, func() (bool, error) {
		status, err := node.Status(ctx)
		p.status = status.Reason
		return status.PID == 0, errors.Join(err, tick())
	})
}

// FollowNode makes [Program.Finish] work for the program of a node, which has this PID or, with 0, has ended. It follows the node until
// ctx ends, for at most the limit.
func (p *Program) FollowNode(ctx context.Context, node *netlab.Node, pid int, limit time.Duration) {
	p.pid = pid
	follow := func() {
		_, p.err = wait.Poll(ctx, limit, func() (bool, error) {
			now, err := node.Status(ctx)
			p.status = now.Reason
			return now.PID == 0, err
		})
		p.markEnded(ctx, true)
	}
	if pid == 0 {
		follow()
	} else {
		go follow()
	}
}
