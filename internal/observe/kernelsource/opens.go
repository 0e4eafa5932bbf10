package kernelsource

import (
	"errors"
	"fmt"

	"github.com/brokerlab/brokerlab/bpf/sockacct"
)

// Opens returns how many connections each client address has had, including those that were open at the start. An address may occur
// more than once. It needs [Options.CountOpens] and eBPF. With an error the counts are too low.
func (o *Observer) Opens() ([]sockacct.Source, error) {
	v := o.source.view
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.poller != nil {
		return nil, fmt.Errorf("short connections cannot be counted without eBPF: %s", v.poller.fallbackReason)
	}
	counts, err := v.hub.counter.Opens()
	lost, unknown := v.hub.counter.Lost()
	if lost["sources"] > 0 || lost["connections"] > v.seedRefusals {
		err = fmt.Errorf("the kernel lost opens: it has room for %d pairs of listener and address, or lacked memory", sockacct.DefaultMaxSources)
	}
	return append(counts, v.preexisting...), errors.Join(err, unknown)
}
