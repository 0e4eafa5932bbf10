package kafkaagent

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/wait"
)

// The name of the agent's thread shows from outside that it is in a JVM.
const (
	threadPrefix  = "brokerlab-"
	readyThread   = threadPrefix + version
	waitingThread = readyThread + "?" // it does not watch /tmp yet
)

// Options configures [Connect].
type Options struct {
	Attach  bool          // load the agent if the JVM has none
	Tool    string        // "jattach" or "jcmd"; "" uses jattach if it is installed, and jcmd otherwise
	Timeout time.Duration // the timeout for loading the agent and for each listing; 0 means 30 s
}

// Agent is the agent in one process; it never reaches a later process with the same PID. It is safe for concurrent use.
type Agent struct {
	process *process
	timeout time.Duration

	mu  sync.RWMutex // held for reading while descriptors are in use
	tmp *tmpDir      // nil after Close
}

// Connect finds the agent in a process, without attaching. If there is none of this version and o.Attach is set, it checks that
// attaching is safe and loads the agent. A [*RefusedError] means that the process was not touched.
func Connect(ctx context.Context, pid int, o Options) (*Agent, error) {
	if o.Tool != "" && o.Tool != "jattach" && o.Tool != "jcmd" {
		return nil, fmt.Errorf("invalid attach tool %q: use jattach or jcmd", o.Tool)
	}
	p, err := openProcess(pid)
	if err != nil {
		return nil, err
	}
	a := &Agent{process: p, timeout: cmp.Or(o.Timeout, 30*time.Second)}
	ctx, cancel := a.withTimeout(ctx)
	defer cancel()
	if err = p.ensureAgent(ctx, o); err == nil {
		a.tmp, err = p.openTmp()
	}
	if err == nil {
		return a, nil
	}
	_ = p.dir.Close()
	if refused, ok := errors.AsType[*RefusedError](err); ok {
		return nil, refused
	}
	return nil, fmt.Errorf("load the agent into process %d: %w", pid, err)
}

func hasAgent(threads map[string]int) bool {
	return threads[readyThread] != 0 || threads[waitingThread] != 0
}

func (p *process) ensureAgent(ctx context.Context, o Options) error {
	threads, err := p.threads()
	switch {
	case err != nil || threads[readyThread] != 0:
		return err
	case hasAgent(threads):
	case o.Attach:
		err = p.attach(ctx, o.Tool)
		if err != nil {
			return err
		}
	case threadWithPrefix(threads, threadPrefix+"v") != 0:
		return p.refuse(NotLoaded, "has the agent of another brokerlab version: attach to load this version beside it")
	default:
		return p.refuse(NotLoaded, "has no brokerlab agent")
	}
	err = p.checkDescriptors(descriptorsToList) // without them, the agent cannot begin to watch
	if err != nil {
		return err
	}
	err = p.await(ctx, func() bool {
		now, _ := p.threads()
		return now[readyThread] != 0
	})
	if errors.Is(err, ErrTimeout) {
		return fmt.Errorf("%w: the agent is loaded but does not watch /tmp; check fs.inotify.max_user_instances and max_user_watches", err)
	}
	return err
}

// List returns the connections of the process. Its errors include [ErrExited], [ErrTimeout], [ErrNotServing] and [ErrUnsupported].
func (a *Agent) List(ctx context.Context) (Listing, error) {
	ctx, cancel := a.withTimeout(ctx)
	defer cancel()
	listing, err := a.exchange(ctx)
	if refused, ok := errors.AsType[*RefusedError](err); ok && refused.Reason == NoProcess {
		err = ErrExited
	} else if ok {
		return Listing{}, refused
	}
	if err != nil {
		return Listing{}, fmt.Errorf("list the connections of process %d: %w", a.process.pid, err)
	}
	return listing, nil
}

// exchange creates an empty request file, waits until the agent removes it, and reads the response beside it.
func (a *Agent) exchange(ctx context.Context) (Listing, error) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	p, tmp := a.process, a.tmp
	if tmp == nil {
		return Listing{}, fs.ErrClosed
	}
	if p.exited() {
		return Listing{}, ErrExited
	}
	if err := p.checkDescriptors(descriptorsToList); err != nil {
		return Listing{}, err
	}
	request := fmt.Sprintf(".%s-%s-%s-%s.request", readyThread, p.namespace, p.innerPID, rand.Text())
	response := request + ".response"
	defer tmp.remove(request, response)
	if err := tmp.create(ctx, request, nil); err != nil {
		return Listing{}, err
	}
	if err := p.await(ctx, func() bool {
		_, err := os.Lstat(tmp.path(request))
		return err != nil
	}); err != nil {
		return Listing{}, err
	}
	f, err := tmp.open(response)
	if errors.Is(err, fs.ErrNotExist) {
		return Listing{}, cmp.Or(p.checkDescriptors(descriptorsToList), errTruncated) // they may have run out meanwhile
	} else if err != nil {
		return Listing{}, fmt.Errorf("open the agent's response: %w", err)
	}
	defer f.Close() //nolint:errcheck // only read
	tmp.remove(response)
	return decode(f)
}

// Close waits for running listings and releases the descriptors of a. The agent stays in the JVM.
func (a *Agent) Close() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	tmp := a.tmp
	if tmp == nil {
		return nil
	}
	a.tmp = nil
	return errors.Join(tmp.dir.Close(), a.process.dir.Close())
}

func (a *Agent) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, a.timeout, fmt.Errorf("%w within %v", ErrTimeout, a.timeout))
}

// await polls until done returns true while the process is alive.
func (p *process) await(ctx context.Context, done func() bool) error {
	return wait.Until(ctx, time.Millisecond, 10*time.Millisecond, func() (bool, error) {
		finished := done()
		if p.exited() {
			return false, ErrExited
		}
		return finished, nil
	})
}
