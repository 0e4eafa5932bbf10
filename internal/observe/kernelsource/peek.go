package kernelsource

import (
	"context"
	"errors"
	"os"

	"github.com/brokerlab/brokerlab/broker"
)

// errNotWatched is the answer to a peek at a network namespace in which nothing is counted, such as that of a stopped broker.
var errNotWatched = errors.New("no listener of the network namespace is counted")

// Peek returns the counts that the lab owner at the Unix socket already keeps for the network namespace at path. The
// report omits the counts per client address. Unlike [Client.Watch], Peek registers no watcher, because a watcher would
// prevent the high-water marks from being reset when their broker restarts.
func Peek(ctx context.Context, socket, path string) (broker.KernelReport, error) {
	file, err := os.Open(path)
	if err != nil {
		return broker.KernelReport{}, err
	}
	c := &Client{socket: socket, netns: file}
	defer c.Close() //nolint:errcheck // closing cannot affect the report that was read
	resp, err := c.call(ctx, &request{Op: opPeek})
	if err != nil {
		return broker.KernelReport{}, err
	}
	if resp.Report == nil {
		return broker.KernelReport{}, errNotWatched
	}
	return *resp.Report, nil
}

// peek returns the report of the view that watches the most listeners of a network namespace.
func (h *hub) peek(ctx context.Context, netns uint64) (*broker.KernelReport, error) {
	var widest *view
	maxWatched := 0
	for _, v := range h.allViews() {
		if v.netns != netns {
			continue
		}
		v.mu.Lock()
		if len(v.watched) > maxWatched {
			widest, maxWatched = v, len(v.watched)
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
