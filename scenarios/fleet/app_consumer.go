package fleet

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/step/health"
)

// This file holds the consumer's part of an application: its poll schedule, its coordinator, and the errors that it
// reports.

// The reasons why a real library may report more errors than its model.
const (
	reasonRepeatsErrors  = "its library repeats a lasting error at its own pace"
	reasonMayFailCommits = "its library may report an error while the coordinator is not available"
)

// reasonThrottledConsumer explains why the model cannot predict a consumer that a quota throttles.
const reasonThrottledConsumer = "the progress of a throttled consumer depends on the size of its fetches, which the model does not follow"

// poll models the consumer's poll loop, which has one round per interval of [Group.Every]. For each round that has
// become due, it schedules a commit and a fetch of each partition, and calls failCommit if the coordinator cannot be
// reached.
//
// If the library waits for a coordinator instead of failing commits, and has waited for commitWait, poll marks the
// error count as uncertain: the real library may report an error by then.
func (a *application) poll() {
	for ; a.checkDue(a.nextRound); a.nextRound = a.nextRound.Add(a.cohort.Every) {
		a.commit.schedule(a.nextRound)
		a.uncommittedRound = a.nextRound
		for i := range a.partitions {
			a.partitions[i].schedule(a.nextRound)
		}
		if a.cannotReachCoordinator() {
			a.failCommit()
		}
	}
	waitsForCoordinator := !a.library.failsCommits && a.coordinator == nil && !a.commit.due.IsZero()
	if waitsForCoordinator && a.checkDue(a.commit.due.Add(a.library.commitWait)) {
		a.uncertainty = reasonMayFailCommits
	}
}

// cannotReachCoordinator reports whether the connection to the coordinator is in its reconnect backoff, or the
// coordinator is unknown and no broker is connected to look it up.
func (a *application) cannotReachCoordinator() bool {
	if p := a.coordinator; p != nil {
		return p.down && p.due.After(a.now)
	}
	return !a.hasBroker()
}

// finishRound clears the due time of a commit or fetch job whose request has had its response. If the next interval of
// [Group.Every] (the next round) has begun since that request was sent, the job is due again immediately.
func (a *application) finishRound(j *job, sent time.Time) {
	j.due = time.Time{}
	if latest := a.nextRound.Add(-a.cohort.Every); latest.After(sent) {
		j.schedule(latest)
	}
}

// handleFetchResult records the result of a partition's Fetch, or the failure of its ListOffsets, and schedules the
// next fetch. That fetch is due immediately if the partition has more records, and waits for the library's
// deniedBackoff after an authorization error.
func (a *application) handleFetchResult(part *partition, sent time.Time, summary *responseSummary) {
	a.finishRound(&part.job, sent)
	switch now := a.instant(a.now); {
	case summary.hasMore:
		a.health.Position(now, int(part.partition), part.offset)
		a.health.LogEnd(now, int(part.partition), summary.logEnd)
	case summary.code == 0:
		a.health.Position(now, int(part.partition), summary.logEnd)
	}
	a.health.Fetched(a.instant(a.now), a.instant(sent), int(part.partition), summary.code == 0)
	if isAuthorizationError(summary.code) && a.library.deniedBackoff > 0 {
		part.notBefore = a.now.Add(a.library.deniedBackoff)
	}
	if summary.hasMore {
		part.schedule(a.now)
	}
	if summary.lookup {
		a.failPoll(sent, summary.code)
	}
}

// countFetch counts the records of a Fetch response. It also counts the response as a success or an error, unless the
// error is retriable. A counted error marks the error count as uncertain.
func (a *application) countFetch(sent time.Time, summary *responseSummary) {
	a.cohort.health.Records(a.instant(a.now), a.instant(sent), summary.records)
	if isRetriable(summary.code) {
		return
	}
	a.countResult(sent, summary.code)
	if summary.code != 0 {
		a.uncertainty = reasonRepeatsErrors
	}
}

// failPoll records a failed lookup, such as Metadata or OffsetFetch, as an error that the library's poll returns. It
// also marks the error count as uncertain, because real libraries repeat such errors at their own pace.
func (a *application) failPoll(sent time.Time, code int16) {
	a.health.PollFailed(a.instant(a.now), a.instant(sent))
	a.countResult(sent, code)
	a.uncertainty = reasonRepeatsErrors
}

// handleConsumerDisconnect updates a consumer's commit, coordinator and fetches after a failed attempt or a lost
// connection to p.
func (a *application) handleConsumerDisconnect(p *peer) {
	if p == a.coordinator || a.coordinator == nil {
		a.failCommit()
	}
	if p == a.coordinator {
		a.forgetCoordinator()
	}
	for i := range a.partitions {
		// A real consumer always has a fetch in flight, so the lost connection makes a new fetch due.
		if part := &a.partitions[i]; part.leader == p {
			part.schedule(a.now)
			a.health.FetchDue(i, a.instant(a.now))
		}
	}
}

// failCommit handles an unavailable coordinator for a library with failsCommits: it counts the pending commit, if any,
// as an error, and marks the error count as uncertain. It does nothing before the committed offsets have been fetched,
// because the consumer does not commit until then.
func (a *application) failCommit() {
	if !a.library.failsCommits || !a.offsetFetch.due.IsZero() {
		return
	}
	if !a.uncommittedRound.IsZero() {
		a.countGivenUp(a.uncommittedRound, "a commit failed, because the coordinator is not available")
		a.uncommittedRound = time.Time{}
	}
	a.uncertainty = reasonMayFailCommits
}

// forgetCoordinator drops the coordinator, and schedules a new lookup and a commit.
func (a *application) forgetCoordinator() {
	a.coordinator = nil
	a.coordinatorLookup.schedule(a.now)
	a.commit.schedule(a.now)
}

func (a *application) findCoordinatorRequest() kmsg.Request {
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.Version = 3
	req.CoordinatorKey = a.cohort.App.GroupID
	return req
}

// handleFindCoordinator sets the application's coordinator from a successful FindCoordinator response, and returns the
// response's error code. A retriable error marks the error count as uncertain.
func (a *application) handleFindCoordinator(r kmsg.Response) (code int16) {
	resp := responseAs[*kmsg.FindCoordinatorResponse](r)
	if resp.ErrorCode == 0 {
		a.coordinator = a.updatePeer(coordinatorNode, resp.Host, resp.Port)
		a.health.Route(a.instant(a.now), health.Coordinator, a.coordinator.name())
	} else if isRetriable(resp.ErrorCode) {
		a.uncertainty = reasonMayFailCommits
	}
	return resp.ErrorCode
}

// sendCoordinatorRequest sends the request that is due to a consumer's coordinator: OffsetFetch until it has succeeded
// once, and OffsetCommit after that. While the coordinator is unknown it sends nothing and sets lacksConnection, unless
// FindCoordinator has failed with a non-retriable error.
func (a *application) sendCoordinatorRequest(ctx context.Context) {
	dueJob, build := &a.commit, a.commitRequest
	if !a.offsetFetch.due.IsZero() {
		dueJob, build = &a.offsetFetch, a.offsetFetchRequest
	}
	if a.library.consumer && a.coordinator == nil {
		a.lacksConnection = a.lacksConnection || a.coordinatorLookup.nonRetriableCode() == 0
		return
	}
	if !a.shouldSend(dueJob) || !a.ensureReady(ctx, a.coordinator) {
		return
	}
	req := build()
	if req == nil {
		return
	}
	a.send(ctx, a.coordinator, req, []*job{dueJob}, func(resp kmsg.Response, sent time.Time) responseSummary {
		code := a.handleCoordinatorResponse(resp)
		a.completeJob(dueJob, sent, code)
		if isRetriable(code) {
			a.uncertainty = reasonMayFailCommits
		}
		// COORDINATOR_LOAD_IN_PROGRESS is retriable, but when a commit gets it, both the Java client and librdkafka
		// report it to the application.
		failsWithoutRetry := dueJob == &a.commit && code == kerr.CoordinatorLoadInProgress.Code
		switch {
		case isRetriable(code) && !failsWithoutRetry:
			a.failCommit()
			if code == kerr.NotCoordinator.Code || code == kerr.CoordinatorNotAvailable.Code {
				a.forgetCoordinator()
			}
		case dueJob == &a.commit: // the commit has succeeded, or has failed and is not retried
			a.finishRound(dueJob, sent)
			a.uncommittedRound = dueJob.due
			a.health.Committed(a.instant(a.now), a.instant(sent), code == 0)
			a.countResult(sent, code)
		case code != 0:
			a.failPoll(sent, code)
		}
		return responseSummary{code: code, lookup: dueJob != &a.commit}
	})
}

// offsetFetchRequest builds an OffsetFetch request for all partitions. It returns nil while the partitions are not
// known.
func (a *application) offsetFetchRequest() kmsg.Request {
	if len(a.partitions) == 0 {
		return nil
	}
	topic := kmsg.OffsetFetchRequestTopic{Topic: a.cohort.Topic}
	for i := range a.partitions {
		topic.Partitions = append(topic.Partitions, int32(i))
	}
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Version = 7
	req.Group = a.cohort.App.GroupID
	req.Topics = []kmsg.OffsetFetchRequestTopic{topic}
	return req
}

// commitRequest builds an OffsetCommit request for the current positions, without a member ID or generation: the model
// does not join the consumer group. It returns nil while no partition has a position.
func (a *application) commitRequest() kmsg.Request {
	topic := kmsg.OffsetCommitRequestTopic{Topic: a.cohort.Topic}
	for i := range a.partitions {
		if part := &a.partitions[i]; !part.needsOffset {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{
				Partition: part.partition, Offset: part.offset, LeaderEpoch: -1,
			})
		}
	}
	if len(topic.Partitions) == 0 {
		return nil
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version = 8
	req.Group = a.cohort.App.GroupID
	req.Topics = []kmsg.OffsetCommitRequestTopic{topic}
	return req
}

// handleCoordinatorResponse returns the first error code of an OffsetCommit or OffsetFetch response. It also seeks to
// the offsets of an OffsetFetch response.
func (a *application) handleCoordinatorResponse(resp kmsg.Response) (code int16) {
	switch resp := resp.(type) {
	case *kmsg.OffsetCommitResponse:
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				code = cmp.Or(code, p.ErrorCode)
			}
		}
	case *kmsg.OffsetFetchResponse:
		// GROUP_ID_NOT_FOUND only means that a new group has no offsets yet
		if resp.ErrorCode != kerr.GroupIDNotFound.Code {
			code = a.seek(resp)
		}
	}
	return code
}

// seek moves the partitions' positions to the committed offsets in the response. It returns the response's first error
// code, and ignores the offsets from that error on.
func (a *application) seek(resp *kmsg.OffsetFetchResponse) (code int16) {
	code = resp.ErrorCode
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			code = cmp.Or(code, p.ErrorCode)
			knownPartition := p.Partition >= 0 && int(p.Partition) < len(a.partitions)
			if code == 0 && p.Offset >= 0 && knownPartition {
				a.partitions[p.Partition].offset = p.Offset
				a.partitions[p.Partition].needsOffset = false
			}
		}
	}
	return code
}
