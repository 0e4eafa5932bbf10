package kernelsource

import "errors"

// Programs is one set of BPF programs that several observers share. [Observe] loads a set for each observer, but every
// packet of the machine runs through each set, and the kernel allows only 64. It is safe for concurrent use.
type Programs struct{ hub *hub }

// LoadPrograms attaches the programs. Where that is not possible, their observers poll the socket table.
func LoadPrograms(o Options) (*Programs, error) {
	h, err := newHub(o)
	if err != nil {
		return nil, err
	}
	return &Programs{h}, nil
}

// Observe is like the function [Observe]. An event that the programs lose makes the counts of all their observers lower
// bounds.
func (p *Programs) Observe(t Target) (*Observer, error) {
	inNetns, release, err := openProcessNetns(t.PID)
	if err != nil {
		return nil, err
	}
	v, err := p.hub.newView(inNetns)
	if err != nil {
		return nil, errors.Join(err, release())
	}
	return newObserver(t, &local{view: v, releaseNetns: release})
}

// Close detaches the programs. Close their observers first.
func (p *Programs) Close() error { return p.hub.close() }
