package target

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

// Process stands for an Apache Kafka process whose connections can be listed. For a node of a lab, it follows the node
// across restarts, which change its PID. It is not safe for concurrent use.
type Process struct {
	Node string // the node's name in a lab; otherwise ""
	ID   int32  // the node's ID
	PID  int    // the PID that the user gave, outside a lab

	open    func(context.Context) (*kafkalist.Lister, error)
	lister  *kafkalist.Lister
	assumed *principal.Rules
}

// Listing is one reading of a process.
type Listing struct {
	kafkalist.Result

	Node    string
	Process kafkalist.Process
}

// Node is one broker or Kafka node of a lab.
type Node struct {
	Name    string
	ID      int32
	Process *Process // nil unless it runs Apache Kafka
}

// process does not follow the ID to a later process that has been given it.
func (s *Selection) process(pid int) *Process {
	var handle *os.Process
	return &Process{PID: pid, open: func(ctx context.Context) (*kafkalist.Lister, error) {
		if handle != nil && errors.Is(handle.Signal(syscall.Signal(0)), os.ErrProcessDone) {
			return nil, fmt.Errorf("process %d has ended: run the command again with the new process ID", handle.Pid)
		}
		l, err := s.openLister(ctx, pid, kafkalist.Options{Attach: s.Attach, CheckMemory: true})
		if err == nil && handle == nil {
			handle, err = os.FindProcess(l.Process.PID) // the runtime releases it with the Process
		}
		return l, err
	}}
}

func (s *Selection) openLister(ctx context.Context, pid int, o kafkalist.Options) (*kafkalist.Lister, error) {
	if o.Attach && s.Progress != nil {
		defer s.Progress(fmt.Sprintf("waiting for the agent in process %d", pid))()
	}
	l, err := kafkalist.Open(ctx, pid, o)
	return l, suggestKernel(err, pid)
}

// suggestKernel adds the next step to an error of the agent.
func suggestKernel(err error, pid int) error {
	if _, ok := errors.AsType[*kafkalist.AgentError](err); ok {
		return fmt.Errorf("%w; without --attach, connections list --pid %d lists its connections from the kernel", err, pid)
	}
	return err
}

// List reads the process's connections now.
func (p *Process) List(ctx context.Context) (_ *Listing, err error) {
	if p.lister == nil {
		if p.lister, err = p.open(ctx); err != nil {
			return nil, err
		}
	}
	result, err := p.lister.List(ctx)
	if err != nil {
		err = suggestKernel(err, p.lister.Process.PID)
		p.Close() // the next call looks for the node's process again
		return nil, err
	}
	for i := 0; p.assumed != nil && i < len(result.Rows); i++ {
		result.Rows[i].Assume(p.assumed)
	}
	return &Listing{result, p.Node, p.lister.Process}, nil
}

// Close releases the resources that [Process.List] has opened.
func (p *Process) Close() {
	if p.lister != nil {
		_ = p.lister.Close() // the lister only reads, so a failed close loses no data
		p.lister = nil
	}
}
