package kernelsource

import (
	"context"
	"errors"
	"os"

	"github.com/brokerlab/brokerlab/broker"
)

// errNotWatched is the answer to a peek at a network namespace in which nothing is counted, such as that of a stopped broker.
var errNotWatched = errors.New("no listener of the network namespace is counted")

// Peek returns what the owner at the Unix socket already counts in the network namespace at path, without the counts by client
// address. Unlike [Client.Watch] it changes nothing: a watcher would keep the high-water marks from restarting with their broker.
func Peek(ctx context.Context, socket, path string) (broker.KernelReport, error) {
	file, err := os.Open(path)
	if err != nil {
		return broker.KernelReport{}, err
	}
	c := &Client{socket: socket, netns: file}
	defer c.Close() //nolint:errcheck // only read
	r, err := c.call(ctx, &request{Op: opPeek})
	if err != nil {
		return broker.KernelReport{}, err
	}
	if r.Report == nil {
		return broker.KernelReport{}, errNotWatched
	}
	return *r.Report, nil
}

// peek returns the report of the view that watches the most listeners of a network namespace.
func (h *hub) peek(ctx context.Context, netns uint64) (*broker.KernelReport, error) {
	var widest *view
	most := 0
	for _, v := range h.all() {
		if v.netns != netns {
			continue
		}
		v.mu.Lock()
		if len(v.watched) > most {
			widest, most = v, len(v.watched)
		}
		v.mu.Unlock()
	}
	if widest == nil || netns == 0 { // 0: the kernel has no cookies to tell namespaces apart
		return nil, errNotWatched
	}
	report, err := widest.Report(ctx)
	for i := range report.Ports {
		report.Ports[i].Sources = nil
	}
	return &report, err
}
