package fleet

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/condition/health"
)

// What only a consumer does: its schedule, its coordinator, and the errors that its application sees.

// Why a library may have more errors than its model.
const (
	ownPace        = "its library repeats a lasting error at its own pace"
	mayFailCommits = "its library may report an error while the coordinator is not available"
)

// throttledConsumer is why a model cannot follow a consumer that meets a quota.
const throttledConsumer = "the progress of a throttled consumer depends on the size of its fetches, which the model does not follow"

// poll makes a commit and a fetch of each partition due, once in each round.
func (a *application) poll() {
	for ; a.reached(a.round); a.round = a.round.Add(a.cohort.Every) {
		a.commit.want(a.round)
		a.uncommitted = a.round
		for i := range a.partitions {
			a.partitions[i].want(a.round)
		}
		if a.cannotReachCoordinator() {
			a.failCommit()
		}
	}
	waitsForCoordinator := !a.library.failsCommits && a.coordinator == nil && !a.commit.due.IsZero()
	if waitsForCoordinator && a.reached(a.commit.due.Add(a.library.commitWait)) {
		a.unsure = mayFailCommits
	}
}

// cannotReachCoordinator reports whether the coordinator is in its backoff, or is unknown with no broker to ask for it.
func (a *application) cannotReachCoordinator() bool {
	if p := a.coordinator; p != nil {
		return p.down && p.due.After(a.now)
	}
	return !a.hasBroker()
}

// endRound ends a commit or fetch. If a round has begun since it was sent, the next one is due at once.
func (a *application) endRound(t *job, sent time.Time) {
	t.due = time.Time{}
	if latest := a.round.Add(-a.cohort.Every); latest.After(sent) {
		t.want(latest)
	}
}

// fetched reports the end of a partition's Fetch, or the failure of its ListOffsets.
func (a *application) fetched(part *partition, sent time.Time, r *reply) {
	a.endRound(&part.job, sent)
	a.health.Fetched(a.instant(a.now), a.instant(sent), int(part.partition), r.code == 0)
	if isDenial(r.code) && a.library.deniedBackoff > 0 {
		part.retry = a.now.Add(a.library.deniedBackoff)
	}
	if r.behind {
		part.want(a.now)
	}
	if r.lookup {
		a.failPoll(sent, r.code)
	}
}

// countFetch counts a Fetch response.
func (a *application) countFetch(sent time.Time, r *reply) {
	a.cohort.health.Records(a.instant(a.now), a.instant(sent), r.records)
	if retriable(r.code) {
		return
	}
	a.count(sent, r.code)
	if r.code != 0 {
		a.unsure = ownPace
	}
}

// failPoll reports an error of a lookup, which the library's poll returns.
func (a *application) failPoll(sent time.Time, code int16) {
	a.health.PollFailed(a.instant(a.now), a.instant(sent))
	a.count(sent, code)
	a.unsure = ownPace
}

// loseAsConsumer reacts to a failed attempt or a lost connection.
func (a *application) loseAsConsumer(p *peer) {
	if p == a.coordinator || a.coordinator == nil {
		a.failCommit()
	}
	if p == a.coordinator {
		a.forgetCoordinator()
	}
	for i := range a.partitions {
		if part := &a.partitions[i]; part.leader == p { // a real consumer always has a fetch under way
			part.want(a.now)
			a.health.FetchDue(i, a.instant(a.now))
		}
	}
}

// failCommit counts the error of a library that does not retry the commit of a round. Without offsets it does not commit.
func (a *application) failCommit() {
	if !a.library.failsCommits || !a.offsets.due.IsZero() {
		return
	}
	if !a.uncommitted.IsZero() {
		a.countError(a.uncommitted, "a commit failed, because the coordinator is not available")
		a.uncommitted = time.Time{}
	}
	a.unsure = mayFailCommits
}

func (a *application) forgetCoordinator() {
	a.coordinator = nil
	a.lookup.want(a.now)
	a.commit.want(a.now)
}

func (a *application) findCoordinator() kmsg.Request {
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.Version, req.CoordinatorKey = 3, a.cohort.App.GroupID
	return req
}

func (a *application) foundCoordinator(r kmsg.Response) (code int16) {
	resp := as[*kmsg.FindCoordinatorResponse](r)
	if resp.ErrorCode == 0 {
		a.coordinator = a.peerAt(coordinatorNode, resp.Host, resp.Port)
		a.health.Route(a.instant(a.now), health.Coordinator, a.coordinator.name())
	} else if retriable(resp.ErrorCode) {
		a.unsure = mayFailCommits
	}
	return resp.ErrorCode
}

// askCoordinator reads a consumer's committed offsets once, and then commits.
func (a *application) askCoordinator(ctx context.Context) {
	t, build := &a.commit, a.commitRequest
	if !a.offsets.due.IsZero() {
		t, build = &a.offsets, a.offsetsRequest
	}
	if a.library.consumer && a.coordinator == nil {
		a.missing = a.missing || a.lookup.refusal() == 0
		return
	}
	if !a.ready(t) || !a.usable(ctx, a.coordinator) {
		return
	}
	req := build()
	if req == nil {
		return
	}
	a.send(ctx, a.coordinator, req, []*job{t}, func(resp kmsg.Response, sent time.Time) reply {
		code := a.readOffsets(resp)
		a.settle(t, sent, code)
		if retriable(code) {
			a.unsure = mayFailCommits
		}
		isFinal := t == &a.commit && code == kerr.CoordinatorLoadInProgress.Code // both libraries give it to the application
		switch {
		case retriable(code) && !isFinal:
			a.failCommit()
			if code == kerr.NotCoordinator.Code || code == kerr.CoordinatorNotAvailable.Code {
				a.forgetCoordinator()
			}
		case t == &a.commit: // a failed commit is not repeated
			a.endRound(t, sent)
			a.uncommitted = t.due
			a.health.Committed(a.instant(a.now), a.instant(sent), code == 0)
			a.count(sent, code)
		case code != 0:
			a.failPoll(sent, code)
		}
		return reply{code: code, lookup: t != &a.commit}
	})
}

// offsetsRequest returns nil while the partitions are not known.
func (a *application) offsetsRequest() kmsg.Request {
	if len(a.partitions) == 0 {
		return nil
	}
	topic := kmsg.OffsetFetchRequestTopic{Topic: a.cohort.Topic}
	for i := range a.partitions {
		topic.Partitions = append(topic.Partitions, int32(i))
	}
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Version, req.Group, req.Topics = 7, a.cohort.App.GroupID, []kmsg.OffsetFetchRequestTopic{topic}
	return req
}

// commitRequest commits as a consumer does that is no member of its group. It returns nil while no partition has a position.
func (a *application) commitRequest() kmsg.Request {
	topic := kmsg.OffsetCommitRequestTopic{Topic: a.cohort.Topic}
	for i := range a.partitions {
		if part := &a.partitions[i]; !part.lost {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: part.partition, Offset: part.offset, LeaderEpoch: -1})
		}
	}
	if len(topic.Partitions) == 0 {
		return nil
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version, req.Group, req.Topics = 8, a.cohort.App.GroupID, []kmsg.OffsetCommitRequestTopic{topic}
	return req
}

// readOffsets returns the first error of a coordinator's response, and takes the committed offsets that it has.
func (a *application) readOffsets(resp kmsg.Response) (code int16) {
	switch resp := resp.(type) {
	case *kmsg.OffsetCommitResponse:
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				code = cmp.Or(code, p.ErrorCode)
			}
		}
	case *kmsg.OffsetFetchResponse:
		if resp.ErrorCode != kerr.GroupIDNotFound.Code { // a new group has no offsets
			code = a.seek(resp)
		}
	}
	return code
}

// seek moves to the committed offsets.
func (a *application) seek(resp *kmsg.OffsetFetchResponse) (code int16) {
	code = resp.ErrorCode
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if code = cmp.Or(code, p.ErrorCode); code == 0 && p.Offset >= 0 && int(uint32(p.Partition)) < len(a.partitions) {
				a.partitions[p.Partition].offset, a.partitions[p.Partition].lost = p.Offset, false
			}
		}
	}
	return code
}
