package health

import (
	"cmp"
	"slices"
)

// FetchDue reports that a consumer needs a fetch before its schedule says so.
func (a *App) FetchDue(partition int, at Instant) {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	l := &a.partitions[partition]
	l.due = min(l.due, at)
}

// Fetched reports that a partition's fetch has succeeded, or has failed with an error that the application sees.
func (a *App) Fetched(now, began Instant, partition int, ok bool) {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	a.fetched(now, began, partition, ok)
}

// LogEnd reports the end offset of a partition, as a Fetch response gave it.
func (a *App) LogEnd(now Instant, partition int, offset int64) {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	l := &a.partitions[partition]
	l.unread = slices.DeleteFunc(l.unread, func(e logEnd) bool { return e.offset > offset }) // the log was truncated
	isKnown := len(l.unread) > 0 && l.unread[len(l.unread)-1].offset == offset
	if offset > l.position && !isKnown {
		l.unread = append(l.unread, logEnd{offset, now})
	}
}

// Position reports that a consumer has read a partition up to an offset.
func (a *App) Position(now Instant, partition int, offset int64) {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	l := &a.partitions[partition]
	l.position = offset
	if len(l.unread) == 0 || a.next == 0 || a.isIdleMember() {
		return
	}
	if a.isOverdue(now, l.oldest()) {
		a.noteOutage(now)
	}
	l.unread = slices.DeleteFunc(l.unread, func(e logEnd) bool { return e.offset <= offset })
	a.finishRounds(now, partition)
}

// PollFailed reports an error of the consumer that is about all partitions.
func (a *App) PollFailed(now, began Instant) {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	for i := range a.partitions {
		a.fetched(now, began, i, false)
	}
	if a.isIdleMember() {
		a.heartbeat(now, began, false)
	}
}

func (a *App) fetched(now, began Instant, partition int, ok bool) {
	l := &a.partitions[partition]
	if a.subscribes() && !l.owned {
		return
	}
	if a.subscribes() && ok {
		a.group.spec.Owners.read(now, partition)
	}
	began = max(began, l.began) // a partition has one fetch at a time, and an error of poll is known after the fetch that it is about
	if wait := a.group.spec.FetchWait; wait > 0 {
		a.ended(now, began, partition, ok, now+wait)
		l.due = now
	} else {
		a.ended(now, began, partition, ok, began)
	}
}

// Committed reports that a commit has succeeded or failed.
func (a *App) Committed(now, began Instant, ok bool) {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	a.ended(now, began, Coordinator, ok, began)
}

// ended notes the result of a commit or fetch that was for all that is due until through.
func (a *App) ended(now, began Instant, partition int, ok bool, through Instant) {
	if a.next == 0 || a.isIdleMember() {
		return
	}
	l := a.lane(partition)
	if l.failedSince != 0 || a.isOverdue(now, l.due) {
		a.noteOutage(now)
	}
	if ok {
		l.served = max(l.served, through)
		a.finishRounds(now, partition)
	}
	l.settle(now, min(cmp.Or(l.due, began), began), began, ok)
	l.due = a.dueAfter(began)
}

// dueAfter returns the first instant of the schedule after t, from the next unfinished one on.
func (a *App) dueAfter(t Instant) Instant {
	if t < a.next {
		return a.next
	}
	every := a.group.spec.Every
	return a.next + ((t-a.next)/every+1)*every
}

// finishRounds records the delay of each round that is now complete. A round is one interval of the consumer's
// schedule. It is complete once its commit has succeeded, and all partitions have been read up to the end offsets known
// when it was due. lastLane identifies the lane that finished last.
func (a *App) finishRounds(now Instant, lastLane int) {
	if a.commits.served < a.next {
		return
	}
	served := now
	for _, l := range a.lanes() {
		served = min(served, l.served)
		if len(l.unread) > 0 {
			served = min(served, l.unread[0].seen)
		}
	}
	r := &a.group.report
	for ; a.next <= served; a.next += a.group.spec.Every {
		r.Delays = append(r.Delays, now-a.next)
		r.noteDelay(a.operation(lastLane, a.lane(lastLane).broker, now-a.next))
	}
}
