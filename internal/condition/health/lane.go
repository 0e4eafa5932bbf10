package health

import (
	"cmp"
	"slices"
)

// lane is the requests of one kind that an application sends to one broker: the records or the fetches of a partition, or its commits.
type lane struct {
	began       Instant // of the latest operation that has ended; 0: none
	ok          bool    // it succeeded
	succeeded   Instant // when one last did
	failedSince Instant // when the first was due of those that have failed since; 0: none

	// A producer's records, by when they were due, in that order.
	waiting []Instant
	lost    []Instant // they have failed, and no later record has succeeded

	// A consumer's commits or fetches.
	due    Instant // of the next one, or of the one that is under way
	served Instant // what was due until then has succeeded
	owned  bool    // a consumer that subscribes has the partition

	broker    string
	successor string // the leader since a change that came while the lane waited for broker
}

// settle keeps the result of the operation that began last.
func (l *lane) settle(now, due, began Instant, ok bool) {
	if began < l.began {
		return
	}
	l.began = began
	l.ok = ok
	if !ok {
		l.failedSince = cmp.Or(l.failedSince, due)
		return
	}
	l.succeeded = now
	l.failedSince = 0
	l.broker = l.leader()
	l.successor = ""
}

// leader returns the broker that the lane's requests go to now.
func (l *lane) leader() string { return cmp.Or(l.successor, l.broker) }

// oldest returns when the oldest unfinished operation was due, which may be in the future; 0 if there is none.
func (l *lane) oldest() Instant {
	if len(l.waiting) > 0 {
		return l.waiting[0]
	}
	return l.due
}

// shows returns what the latest result says, if its operation began after forgotten.
func (l *lane) shows(forgotten Instant) state {
	switch {
	case l.began <= forgotten:
		return undecided
	case l.ok:
		return working
	}
	return notWorking
}

// route notes the lane's broker. A request that waits is the former broker's delay.
func (l *lane) route(now Instant, broker string) {
	oldest := l.oldest()
	waits := oldest != 0 && oldest < now
	if waits && l.broker != "" {
		l.successor = broker
		return
	}
	l.broker = broker
	l.successor = ""
}

// cutThrough removes the instants up to last from the front of a sorted queue, and returns them. They are valid until it next changes.
func cutThrough(queue *[]Instant, last Instant) []Instant {
	n, _ := slices.BinarySearch(*queue, last+1)
	cut := (*queue)[:n]
	*queue = (*queue)[n:]
	return cut
}
