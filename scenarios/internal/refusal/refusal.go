// Package refusal tells the running spec about the shortages for which this process or one of its workers refused to
// open clients. A spec may create fleets without its stage, and Ginkgo keeps only the text of a failure, so the fleet
// reports them here. A process runs one spec at a time.
package refusal

import (
	"slices"
	"sync"

	"github.com/brokerlab/brokerlab/internal/base/machine"
)

//nolint:gochecknoglobals // a fleet has no reference to the spec that uses it
var (
	mu   sync.Mutex // guards open and the lists in it
	open = map[*List]bool{}
)

// List collects refusals until it is closed.
type List struct{ shortages []*machine.Shortage }

// Collect returns a list that receives all later refusals.
func Collect() *List {
	mu.Lock()
	defer mu.Unlock()
	l := &List{}
	open[l] = true
	return l
}

// Close ends the collection, and returns the refusals in their order.
func (l *List) Close() []*machine.Shortage {
	mu.Lock()
	defer mu.Unlock()
	delete(open, l)
	return slices.Clone(l.shortages)
}

// Note adds a refusal to the open lists. Without one it keeps nothing.
func Note(shortage *machine.Shortage) {
	mu.Lock()
	defer mu.Unlock()
	for l := range open {
		l.shortages = append(l.shortages, shortage)
	}
}
