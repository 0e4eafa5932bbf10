package kafkaagent

import (
	"context"
	"errors"
	"time"
)

// Options are the choices of [Connect].
type Options struct {
	Attach  bool          // load the agent if the JVM has none
	Tool    string        // "jattach" or "jcmd"; "" takes the first of them that is installed
	Timeout time.Duration // for loading and for each listing; 0 means 30 s
}

// Agent is the agent in one process. It is safe for concurrent use.
type Agent struct{}

// Connect finds or loads the agent in a process.
func Connect(context.Context, int, Options) (*Agent, error) { return nil, errors.ErrUnsupported }

// List returns the connections of the process.
func (*Agent) List(context.Context) (Listing, error) { return Listing{}, errors.ErrUnsupported }

// Close releases the descriptors of a. The agent stays in the JVM.
func (*Agent) Close() error { return nil }
