package health

import (
	"cmp"
	"slices"
)

// lane tracks the requests of one kind that an application sends to one broker: the records or the fetches of a
// partition, or its commits.
type lane struct {
	began       Instant // when the latest finished operation began; 0 if there is none
	ok          bool    // that operation succeeded
	succeeded   Instant // when an operation last succeeded
	failedSince Instant // when the first operation that failed after the last success was due; 0 if none has failed

	// For a producer: the due times of its unacknowledged records, in ascending order.
	waiting []Instant
	lost    []Instant // records that have failed, with no later record succeeding

	// For a consumer: its commits or fetches.
	due    Instant // when the next operation, or the one in progress, is due
	served Instant // all operations due until this time have succeeded
	owned  bool    // the partition is assigned to this subscribing consumer

	position int64    // the offset that the consumer fetches next
	unread   []logEnd // the ends of the partition that it has learnt of and not reached yet, in ascending order

	broker    string
	successor string // the new leader, if leadership changed while the lane was waiting for broker
}

// logEnd is a partition's end offset, and when the consumer learnt of it. The records before it are at least that old.
type logEnd struct {
	offset int64
	seen   Instant
}

// isBehind reports whether the consumer's oldest unread record has waited longer than its next fetch.
func (l *lane) isBehind() bool { return len(l.unread) > 0 && l.unread[0].seen < l.due }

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
	if l.isBehind() {
		return l.unread[0].seen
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
