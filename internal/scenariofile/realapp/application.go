package realapp

import "time"

// instant is a reading of CLOCK_MONOTONIC, which the programs share with this process.
type instant = time.Duration

type verdict int

// The verdicts, from best to worst.
const (
	working verdict = iota
	undecided
	notWorking
)

// result is how the latest operation of one kind ended. The zero value is none.
type result struct {
	began instant
	ok    bool
}

// note keeps the result of the operation that began last.
func (r *result) note(began instant, ok bool) {
	if began >= r.began {
		*r = result{began, ok}
	}
}

func (r *result) since(forgotten instant) verdict {
	switch {
	case r.began <= forgotten:
		return undecided
	case r.ok:
		return working
	}
	return notWorking
}

// fetch is the fetches of one partition. A consumer's next fetch is due when the last one has ended.
type fetch struct {
	result
	due instant
}

// application is what the events say about one application. Its group's mutex guards it.
type application struct {
	started  bool
	next     instant          // by when the next produce or commit must be announced; 0 until there is a client
	pending  map[instant]bool // the unfinished produces or commits, by when they were due
	periodic result           // of the produces or commits
	fetches  []fetch          // by partition; none for a producer
	records  []result         // by partition, for a producer of a cluster: one leader says nothing about the others
}

// up notes a new client, whose first produce or commit is due at next.
func (a *application) up(now, next instant) {
	a.next, a.pending = next, map[instant]bool{}
	for i := range a.fetches {
		a.fetches[i].due = now
	}
}

func (a *application) fetched(partition int, began, now instant, ok bool) {
	f := &a.fetches[partition]
	if ok {
		f.due = now
	}
	f.result = result{began, ok} // a partition has one fetch at a time, and an error of poll is known after the fetch that it is about
}

func (a *application) judge(now, forgotten instant, patience time.Duration) verdict {
	if a.next == 0 {
		return undecided
	}
	oldest, v := a.next, a.periodic.since(forgotten)
	for due := range a.pending {
		oldest = min(oldest, due)
	}
	for i := range a.records {
		v = max(v, a.records[i].since(forgotten))
	}
	for i := range a.fetches {
		oldest, v = min(oldest, a.fetches[i].due), max(v, a.fetches[i].since(forgotten))
	}
	if now-oldest > patience {
		return notWorking
	}
	return v
}
