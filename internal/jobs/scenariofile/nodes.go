package scenariofile

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/program"
	"github.com/brokerlab/brokerlab/internal/step/health"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

var errPaused = errors.New("the broker is paused")

// nodeSet follows the processes of the lab's nodes: which ones the steps have stopped, paused or moved, and where the
// output of each begins. The timeline's goroutine uses only paused and moved.
type nodeSet struct {
	lab  *topology.Lab
	live *netlab.Lab

	stopped       map[string]bool
	endedAt       map[string]time.Time // when a step last ended the node
	logStarts     map[string]int64     // where the output of its latest start begins
	finishedEarly map[string]bool      // an exec node has exited with status 0 while no await expected that
	paused        sync.Map             // the names of the paused nodes
	moved         sync.Map             // the addresses of the nodes that a step has moved, by name
}

func newNodeSet(lab *topology.Lab, live *netlab.Lab) *nodeSet {
	return &nodeSet{
		lab: lab, live: live, stopped: map[string]bool{}, endedAt: map[string]time.Time{},
		logStarts: map[string]int64{}, finishedEarly: map[string]bool{},
	}
}

// isStopped reports whether a step has ended a node, or is ending it.
func (ns *nodeSet) isStopped(name string) bool { return ns.stopped[name] }

// markStopping makes the end of a node's process expected.
func (ns *nodeSet) markStopping(name string) { ns.stopped[name] = true }

// markStopped records that a step has ended a node's process.
func (ns *nodeSet) markStopped(name string) {
	ns.stopped[name] = true
	ns.endedAt[name] = time.Now()
	ns.paused.Delete(name)
}

// downtime returns the time since a step has ended a node.
func (ns *nodeSet) downtime(name string) time.Duration { return time.Since(ns.endedAt[name]) }

func (ns *nodeSet) markFinishedEarly(name string) { ns.finishedEarly[name] = true }

func (ns *nodeSet) hasFinishedEarly(name string) bool { return ns.finishedEarly[name] }

// start starts a stopped node with another version, unless that is "", and changed static configs.
func (ns *nodeSet) start(ctx context.Context, node *netlab.Node, version string, changes plan.Configs) error {
	ns.stopped[node.Name] = false
	ns.finishedEarly[node.Name] = false
	ns.logStarts[node.Name] = program.Log{Path: node.LogPath()}.End()
	return node.RestartWith(ctx, version, changes.Static)
}

// hasAOTCache reports whether a node is Apache Kafka, and runs with Java's ahead-of-time cache.
func hasAOTCache(ctx context.Context, node *netlab.Node) bool {
	if node.Kind != topology.Kafka {
		return false
	}
	status, err := node.Status(ctx)
	return err == nil && status.AOTCache
}

// logStart returns where the output of a node's latest start begins.
func (ns *nodeSet) logStart(name string) int64 { return ns.logStarts[name] }

// hasRunAndEnded reports whether a node has written output since its latest start, and has ended.
func (ns *nodeSet) hasRunAndEnded(ctx context.Context, node *netlab.Node) bool {
	return ns.ended(ctx, node.Name) && program.Log{Path: node.LogPath()}.End() > ns.logStarts[node.Name]
}

// asProgram returns a node's latest process as a program, whose status and output a step can check.
func (ns *nodeSet) asProgram(node *netlab.Node) *program.Program {
	return program.OfNode(ns.live, node, ns.logStarts[node.Name])
}

func (ns *nodeSet) setPaused(ctx context.Context, s *plan.Step) error {
	return each(s.Names, func(name string) error {
		node, err := ns.live.Node(name)
		if err != nil {
			return err
		}
		if s.Does.Resumes {
			defer ns.paused.Delete(name)
			return node.Resume(ctx)
		}
		ns.paused.Store(name, true)
		ginkgo.DeferCleanup(func(ctx context.Context) { _ = node.Resume(ctx) }) // for the evidence, and a lab that is kept; it may have ended
		return node.Pause(ctx)
	})
}

func (ns *nodeSet) isPaused(name string) bool {
	_, paused := ns.paused.Load(name)
	return paused
}

func (ns *nodeSet) markMoved(name string, to []netip.Addr) { ns.moved.Store(name, to) }

// located returns a node with the addresses that it has now.
func (ns *nodeSet) located(name string) *topology.Node {
	n := *ns.lab.NodeNamed(name)
	if moved, ok := ns.moved.Load(name); ok {
		n.Addresses, _ = moved.([]netip.Addr)
	}
	return &n
}

func (ns *nodeSet) pid(ctx context.Context, name string) (int, error) {
	node, err := ns.live.Node(name)
	if err != nil {
		return 0, err
	}
	status, err := node.Status(ctx)
	if err == nil && status.PID == 0 {
		err = fmt.Errorf("node %s is not running: %s", name, status.Reason)
	}
	return status.PID, err
}

// ended reports whether a node is known to have no process.
func (ns *nodeSet) ended(ctx context.Context, name string) bool {
	node, err := ns.live.Node(name)
	if err != nil {
		return false
	}
	status, err := node.Status(ctx)
	return err == nil && status.PID == 0
}

// brokerPIDs returns the processes of the brokers that run, by name.
func (ns *nodeSet) brokerPIDs(ctx context.Context) map[string]int {
	status, err := ns.live.Inspect(ctx)
	if err != nil {
		return nil // the step's own inspection reports the error
	}
	brokers := ns.lab.ClientBrokers()
	pids := map[string]int{}
	for i := range status.Nodes {
		if n := &status.Nodes[i]; n.PID != 0 && slices.Contains(brokers, n.Name) {
			pids[n.Name] = n.PID
		}
	}
	return pids
}

// threadWaits returns how long each thread of the runner and of the nodes has waited for a CPU.
func (ns *nodeSet) threadWaits(ctx context.Context) map[string]time.Duration {
	pids := []int{os.Getpid()}
	if status, err := ns.live.Inspect(ctx); err == nil { // the step's own inspection reports the error
		for i := range status.Nodes {
			pids = append(pids, status.Nodes[i].PID)
		}
	}
	return health.ThreadWaits(pids...)
}
