package health

// Sent reports that a producer has given its library a record. The record stands for all that was due until then and has not been sent.
func (a *App) Sent(partition int, at Instant) {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	l := &a.partitions[partition]
	for ; a.next != 0 && a.next <= at; a.next += a.group.spec.Every {
		l.waiting = append(l.waiting, a.next)
	}
}

// Result reports that some records of a partition have been acknowledged or have failed.
type Result struct {
	Partition int
	Through   Instant // the result covers the records sent until this time
	Began     Instant // when the request began, or when the application sent the last of these records
	OK        bool
}

// Produced reports that records have been acknowledged, or have failed for good. That also shows whether the other partitions of their
// leader can be written.
func (a *App) Produced(now Instant, r Result) {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	a.noteOutage(now)
	own := &a.partitions[r.Partition]
	ended := cutThrough(&own.waiting, r.Through)
	due := r.Through
	if len(ended) > 0 {
		due = ended[0]
	}
	if r.OK {
		a.finish(now, r.Partition, ended)
	} else {
		own.lost = append(own.lost, ended...)
	}
	leader := own.leader()
	for i := range a.partitions {
		l := &a.partitions[i]
		sameLeader := leader != "" && l.leader() == leader
		if i != r.Partition && !sameLeader {
			continue
		}
		if r.OK {
			a.finish(now, i, cutThrough(&l.lost, r.Began))
		}
		l.settle(now, due, r.Began, r.OK)
	}
}

// finish ends the delay of a partition's records.
func (a *App) finish(now Instant, partition int, records []Instant) {
	r := &a.group.report
	for _, due := range records {
		r.Delays = append(r.Delays, now-due)
	}
	if len(records) > 0 {
		r.noteDelay(a.operation(partition, a.partitions[partition].broker, now-records[0]))
	}
}
