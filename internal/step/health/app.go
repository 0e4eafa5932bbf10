package health

import (
	"iter"
	"slices"
	"time"
)

// App is one application. Its methods are its events.
type App struct {
	group *Group
	index int

	next       Instant // the first on its schedule that it has not sent, or as a consumer not finished; 0 before its start
	stopped    bool
	partitions []lane // one stands for all until their number is known
	commits    lane

	// Of a consumer that subscribes.
	heartbeats lane
	owns       int     // partitions
	heard      Instant // its first heartbeat since the group has forgotten its work, unless one has failed since
	idleSince  Instant // its first heartbeat since it has had no partitions
}

type state int

// The states, from best to worst.
const (
	working state = iota
	undecided
	notWorking
	stopped
)

// Coordinator stands for a consumer's commits where a partition is expected.
const Coordinator = -1

// membership stands for its heartbeats.
const membership = -2

// Start reports that the application has a client, and when its first record or commit is due. A later client keeps that schedule.
func (a *App) Start(now, first Instant) {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	if a.next != 0 {
		return
	}
	a.next = first
	if a.group.spec.Consumer {
		a.commits.due = first
		for i := range a.partitions {
			a.partitions[i].due = now
		}
	}
	if a.subscribes() {
		a.join(now)
	}
}

// Stop reports that a step has ended the application. What is merely under way is not given up.
func (a *App) Stop(now Instant) {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	if operation, _ := a.noteOutage(now); operation.Request != "" {
		a.listWaiting(now, &a.group.report.GivenUp, max(mostListed/len(a.group.apps), 1))
	}
	for i := range a.partitions {
		a.release(now, i)
	}
	a.stopped = true
}

// SetPartitions reports the number of the topic's partitions, once.
func (a *App) SetPartitions(n int) {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	like := a.partitions[0]
	like.waiting = nil
	like.lost = nil
	a.partitions = append(a.partitions, slices.Repeat([]lane{like}, max(n-len(a.partitions), 0))...)
}

// Route reports the leader of a partition, or the [Coordinator].
func (a *App) Route(now Instant, partition int, broker string) {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	a.lane(partition).route(now, broker)
}

// Works reports whether the metric working counts the application.
func (a *App) Works(now Instant) bool {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	return a.state(now) == working
}

func (a *App) lane(partition int) *lane {
	if partition == Coordinator {
		return &a.commits
	}
	return &a.partitions[partition]
}

// lanes yields each lane that shows whether the application works, with its partition. A commit shows that a consumer is a member of its
// group, so heartbeats matter only for one without partitions.
func (a *App) lanes() iter.Seq2[int, *lane] {
	return func(yield func(int, *lane) bool) {
		if a.isIdleMember() {
			yield(membership, &a.heartbeats)
			return
		}
		if a.group.spec.Consumer && !yield(Coordinator, &a.commits) {
			return
		}
		for i := range a.partitions {
			reads := a.partitions[i].owned || !a.subscribes()
			if reads && !yield(i, &a.partitions[i]) {
				return
			}
		}
	}
}

// isOverdue reports whether more than [Spec.OverdueAfter] has passed since due. A due time of 0 means that nothing is
// due.
func (a *App) isOverdue(now, due Instant) bool {
	return due != 0 && now-due > a.group.spec.OverdueAfter
}

// hasUnsent reports whether a producer is so far behind its schedule that it does not work.
func (a *App) hasUnsent(now Instant) bool { return !a.group.spec.Consumer && a.isOverdue(now, a.next) }

func (a *App) state(now Instant) state {
	switch {
	case a.stopped:
		return stopped
	case a.next == 0:
		return undecided
	case a.hasUnsent(now):
		return notWorking
	}
	worst := working
	if a.awaitsShare(now) {
		worst = undecided
	}
	for _, l := range a.lanes() {
		if a.isOverdue(now, l.oldest()) {
			return notWorking
		}
		worst = max(worst, l.shows(a.group.workSince))
	}
	return worst
}

// hasResultsSince reports whether each lane has finished an operation that began after a time.
func (a *App) hasResultsSince(since Instant) bool {
	for _, l := range a.lanes() {
		if l.shows(since) == undecided {
			return false
		}
	}
	return true
}

// hasFailedSince reports whether the latest operation of a lane began after a time, and has failed.
func (a *App) hasFailedSince(since Instant) bool {
	for _, l := range a.lanes() {
		if l.shows(since) == notWorking {
			return true
		}
	}
	return false
}

// operation describes a lane's request.
func (a *App) operation(partition int, broker string, wait time.Duration) Operation {
	o := Operation{Request: "Produce", Partition: partition, Broker: broker, Wait: wait}
	switch {
	case partition == membership:
		o.Request = "Heartbeat"
		o.Broker = a.commits.leader()
	case partition == Coordinator:
		o.Request = "OffsetCommit"
	case a.group.spec.Consumer:
		o.Request = "Fetch"
	}
	return o
}

// noteOutage reports for how long the application has had a request that is overdue or has failed. It returns the oldest such request,
// if there is one, and when one of its kind last succeeded.
func (a *App) noteOutage(now Instant) (oldest Operation, lastSuccess Instant) {
	if a.hasUnsent(now) {
		oldest = Operation{Request: "Produce", Partition: -1, Wait: now - a.next}
	}
	for partition, l := range a.lanes() {
		since := l.failedSince
		if since == 0 && a.isOverdue(now, l.oldest()) {
			since = l.oldest()
		}
		if wait := max(now-since, 1); since != 0 && wait > oldest.Wait {
			oldest = a.operation(partition, l.leader(), wait)
			oldest.Behind = l.failedSince == 0 && l.isBehind()
			lastSuccess = l.succeeded
		}
	}
	if oldest.Request != "" {
		a.group.report.noteOutage(a.index, oldest.Wait)
	}
	return oldest, lastSuccess
}

// listWaiting appends the ages of the oldest records or commits that have not succeeded, and counts the others as unlisted.
func (a *App) listWaiting(now Instant, to *[]time.Duration, room int) {
	if a.next == 0 || a.isIdleMember() {
		return
	}
	var ages []time.Duration
	waiting := 0
	for i := range a.partitions {
		for _, queue := range [][]Instant{a.partitions[i].lost, a.partitions[i].waiting} {
			waiting += len(queue)
			for _, due := range queue[:min(len(queue), room)] {
				ages = append(ages, now-due)
			}
		}
	}
	if a.next <= now {
		every := a.group.spec.Every
		unsent := int((now-a.next)/every) + 1
		waiting += unsent
		for i := range min(unsent, room) {
			ages = append(ages, now-a.next-time.Duration(i)*every)
		}
	}
	slices.Sort(ages)
	ages = ages[max(len(ages)-room, 0):]
	*to = append(*to, ages...)
	a.group.report.Unlisted += waiting - len(ages)
}
