package fleet

import (
	"slices"
	"sync"
	"time"
)

// This file starts the clients of a cohort with [Cohort.ByTarget]: one target after another, from one worker after another.

// turn returns the place of the assignment's i-th client in the order in which the cohort's clients start.
func (c *cohortState) turn(i int) int {
	if c.ByTarget {
		return c.assignment.Earlier + i
	}
	return c.assignment.clientNumber(i)
}

// clientInTurn returns the number of the client that has a turn. Clients take the targets in turn by their numbers, so
// each target has the same clients in either order.
func (c *cohortState) clientInTurn(turn, targets int) int {
	if !c.ByTarget {
		return turn
	}
	fewest := c.Count / targets
	fuller := c.Count % targets // the first targets have one client more
	target := turn / (fewest + 1)
	if target >= fuller {
		target = (turn - fuller) / fewest
	}
	earlier := target*fewest + min(target, fuller) // the clients of the targets before it
	return target + (turn-earlier)*targets
}

// newSlots returns the semaphore for [Cohort.Parallel]. A worker that waits for its turn has none of the slots yet.
func (c *cohortState) newSlots() chan struct{} {
	if !c.ByTarget || c.assignment.Of == 0 {
		return make(chan struct{}, max(c.assignment.count(c.Parallel), 1))
	}
	slots := make(chan struct{}, c.Parallel)
	for range c.Parallel {
		slots <- struct{}{}
	}
	return slots
}

// passSlots gives a worker's cohort more slots, and takes back those that it will not need again.
func (p *Population) passSlots(name string, given int) (spare int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.cohorts[name]
	if c == nil || c.slots == nil {
		return given
	}
	kept := min(given, len(c.members)-c.slotsKept) // more than one for each client would only delay the next worker
	c.slotsKept += kept
	spare = given - kept
	for range kept {
		<-c.slots
	}
	for c.allLaunched.Load() && len(c.slots) < cap(c.slots) { // nothing else takes a slot then
		c.slots <- struct{}{}
		spare++
	}
	return spare
}

// relayInterval is how long a slot may stay unused when it passes from one worker to the next.
const relayInterval = 20 * time.Millisecond

// relaySlots lends the slots of a cohort's Parallel to the first worker, and passes each on when that worker has started
// all its clients. A client that waits for its broker therefore holds one slot, as it does in a single process.
func relaySlots(stop <-chan struct{}, name string, slots int, workers []*worker) {
	held := make([]int, len(workers))
	for {
		for k, w := range workers {
			if slots+held[k] == 0 {
				continue
			}
			var response workerResponse
			call := command{Op: opPopulation, Population: &populationCall{Method: callPassSlots, Group: name, Slots: slots}}
			if w.roundTrip(&call, &response, func(Progress) {}) != nil {
				return // the call itself cannot fail, so the worker is lost, which the next Take reports
			}
			held[k] += slots - response.Count
			slots = response.Count
		}
		if slots > 0 { // the last worker has started all its clients
			return
		}
		select {
		case <-stop:
			return
		case <-time.After(relayInterval):
		}
	}
}

// startRelay runs relaySlots until the cohort is disconnected, if the cohort needs it.
func (p *WorkerPopulation) startRelay(c *Cohort) {
	if !c.ByTarget || c.Parallel <= 0 {
		return
	}
	stop := make(chan struct{})
	done := make(chan struct{})
	name := c.Name
	slots := c.Parallel
	workers := slices.Clone(p.workers.workers)
	go func() {
		defer close(done)
		relaySlots(stop, name, slots, workers)
	}()
	p.stopRelay[name] = sync.OnceFunc(func() {
		close(stop)
		<-done
	})
}
