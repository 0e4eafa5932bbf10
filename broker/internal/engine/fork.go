package engine

import (
	"cmp"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Apache Kafka does one thing at a time for a connection: while it appends a request it does not read the next. Whatever a front door adds
// to that chain, a producer in bulk loses. So a large Produce goes in two halves, over its client's link and a borrowed one, and Kafka works
// on both at once. Nobody waits for the second link: without an idle one the request goes whole.
const (
	// maxForks bounds the links that are borrowed at once. More producers than that keep Kafka's threads busy by themselves.
	maxForks = 8
	// spareEvery is how often a link is made at most because there was none to borrow.
	spareEvery = time.Second
)

// fork is a link and the one that it has borrowed, for as long as requests are in flight over the two. Guarded by the mu of the first.
type fork struct {
	links  [2]*tcpLink
	flying int
	last   *forked
}

// forked is a Produce on its way in halves.
type forked struct {
	*halves

	// err is what it has failed with, once over is done.
	err  error
	over sync.WaitGroup
}

// spares lends the idle links of a plane. Safe for concurrent use.
type spares struct {
	leases *leases

	mu     sync.Mutex
	lent   int
	making bool
	made   time.Time
}

// borrow returns a link that Kafka has answered over, or nil; one is then made for the next time.
func (s *spares) borrow() *tcpLink {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lent == maxForks {
		return nil
	}
	if l, ok := s.leases.takeIdle().(*tcpLink); ok {
		s.lent++
		return l
	}
	if !s.making && time.Since(s.made) >= spareEvery {
		s.makeOne()
	}
	return nil
}

// makeOne leaves another link idle, if Kafka serves it. s.mu is held.
func (s *spares) makeOne() {
	l, err := s.leases.open(false)
	if err != nil {
		return
	}
	s.making = true
	l.send(lessee{clientID: ownClientID}, kmsg.NewPtrApiVersionsRequest(), func(kmsg.Response, error) {
		s.leases.giveBack(l) // which keeps none that has failed
		s.mu.Lock()
		defer s.mu.Unlock()
		s.making, s.made = false, time.Now()
	})
}

func (s *spares) giveBack(l *tcpLink) {
	s.leases.giveBack(l)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lent--
}

// plan cuts a request in halves and borrows a link for the second; nil where it is to go whole.
func (l *tcpLink) plan(req kmsg.Request) (*halves, *tcpLink) {
	produce, ok := req.(*kmsg.ProduceRequest)
	if !ok || !l.reach.kafka || l.muted.Load() || recordBytes(produce) < 2*smallestHalf {
		return nil, nil
	}
	h := halve(produce, nil)
	if h == nil || min(h.bytes[0], h.bytes[1]) < smallestHalf || !l.plane.hasRoom(h) {
		return nil, nil
	}
	if second := l.plane.spares.borrow(); second != nil {
		return h, second
	}
	return nil, nil
}

// hasRoom tells whether halves are far from being refused for what waits already.
func (p *remotePlane) hasRoom(h *halves) bool {
	return p.waiting.Load()+int64(h.bytes[0]+h.bytes[1]) <= maxFollowing
}

// sendForked is send in halves. False: nothing was sent.
func (l *tcpLink) sendForked(from lessee, req kmsg.Request, answer func(kmsg.Response, error)) bool {
	h, second := l.plan(req)
	if h == nil {
		return false
	}
	first := newForked(h)
	f := &fork{links: [2]*tcpLink{l, second}, flying: 1, last: first}
	l.mu.Lock()
	free := !l.closed && l.last == nil && l.fork == nil
	if free {
		l.fork = f
	}
	l.mu.Unlock()
	if !free {
		l.plane.spares.giveBack(second)
		return false
	}
	f.launch(from, first, nil, answer)
	return true
}

// wouldFork tells whether a request would go in halves with nothing in flight.
func (l *tcpLink) wouldFork(req kmsg.Request) bool {
	h, second := l.plan(req)
	if h != nil {
		l.plane.spares.giveBack(second)
	}
	return h != nil
}

func newForked(h *halves) *forked {
	q := &forked{halves: h}
	q.over.Add(1)
	return q
}

// follow sends a request in halves behind the only one in flight. False: nothing was sent. It takes smaller ones than begin a fork, as
// each end and beginning leaves Kafka idle for a moment.
func (f *fork) follow(from lessee, req *kmsg.ProduceRequest, answer func(kmsg.Response, error)) bool {
	if recordBytes(req) < smallestHalf || !f.links[1].alive() {
		return false
	}
	l := f.links[0]
	l.mu.Lock()
	before := f.last
	h := halve(req, before.halves)
	if f.flying != 1 || l.closed || h == nil || !l.plane.hasRoom(h) {
		l.mu.Unlock()
		return false
	}
	q := newForked(h)
	f.flying, f.last = 2, q
	l.mu.Unlock()
	f.launch(from, q, before, answer)
	return true
}

// launch sends the halves of q, and answers once both are over, and before is where that is not nil.
func (f *fork) launch(from lessee, q, before *forked, answer func(kmsg.Response, error)) {
	var (
		answers [2]*kmsg.ProduceResponse
		errs    [2]error
		both    sync.WaitGroup
	)
	for i, l := range f.links {
		if len(q.requests[i].Topics) == 0 {
			continue
		}
		both.Add(1)
		half := &flight{from: from, req: &q.requests[i], answer: func(resp kmsg.Response, err error) {
			answers[i], _ = resp.(*kmsg.ProduceResponse)
			errs[i] = err
			both.Done()
		}}
		if err := l.launch(half, either); err != nil {
			l.shut(err) // or the next would overtake it
			half.answer(nil, err)
		}
	}
	go func() {
		defer q.over.Done()
		both.Wait()
		var earlier error
		if before != nil {
			before.over.Wait()
			earlier = before.err
		}
		var resp kmsg.Response
		resp, q.err = q.outcome(answers, errs, earlier)
		f.landed()
		answer(resp, q.err)
	}()
}

// outcome is what a producer is told of two halves, behind a request that may have failed. An idempotent one sends all of it again after
// any loss, in order, and Kafka knows the batches that it has. Any other would write those twice: it is told which partitions were lost.
func (h *halves) outcome(answers [2]*kmsg.ProduceResponse, errs [2]error, earlier error) (kmsg.Response, error) {
	err := cmp.Or(earlier, errs[0], errs[1])
	if err != nil && (h.numbered || cmp.Or(answers[0], answers[1]) == nil) {
		return nil, unanswered(err)
	}
	for i := range errs {
		if errs[i] != nil {
			answers[i] = timedOut(&h.requests[i])
		}
	}
	return joinAnswers(answers[0], answers[1]), nil
}

// landed counts a request as over. With the last the fork ends.
func (f *fork) landed() {
	l := f.links[0]
	l.mu.Lock()
	f.flying--
	ends, closed := f.flying == 0, l.closed
	if ends {
		l.fork = nil
	}
	l.mu.Unlock()
	if !ends {
		return
	}
	if closed {
		f.links[1].close() // who shuts the first may be about to: by then it must be nobody else's
	}
	l.plane.spares.giveBack(f.links[1])
}
