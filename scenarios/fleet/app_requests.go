package fleet

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file builds and handles an application's requests. A request that only prepares a Produce, a Fetch or a commit
// is called a lookup. Successful lookups do not count as responses.

// sendLookups sends those of FindCoordinator, InitProducerId and Metadata that are due. Any broker can serve them.
func (a *application) sendLookups(ctx context.Context) {
	type request struct {
		job    *job
		build  func() kmsg.Request
		handle func(kmsg.Response) (code int16)
	}
	// Java sends all three on its bootstrap connections
	metadataFirst := !a.bootstrapped && a.library.bootstrapConnections == 0
	for _, r := range []request{
		{&a.coordinatorLookup, a.findCoordinatorRequest, a.handleFindCoordinator},
		{
			&a.producerID, initProducerIDRequest,
			func(resp kmsg.Response) int16 { return responseAs[*kmsg.InitProducerIDResponse](resp).ErrorCode },
		},
		{&a.metadata, func() kmsg.Request { return metadataRequest(a.cohort.Topic) }, a.handleMetadata},
	} {
		abandoned := a.gaveUpProducerID && r.job == &a.producerID
		needsMetadata := metadataFirst && r.job != &a.metadata
		if !a.shouldSend(r.job) || abandoned || needsMetadata {
			continue
		}
		p := a.anyBroker(ctx)
		if p == nil {
			return
		}
		a.send(ctx, p, r.build(), []*job{r.job}, func(resp kmsg.Response, sent time.Time) responseSummary {
			code := r.handle(resp)
			a.completeJob(r.job, sent, code)
			if a.library.consumer && r.job.nonRetriableCode() != 0 {
				a.failPoll(sent, code)
			}
			if code == 0 {
				r.job.notBefore = a.now.Add(retryBackoff)
			}
			a.metadata.schedule(a.now.Add(a.library.metadataMaxAge))
			return responseSummary{code: code, lookup: true}
		})
	}
}

// responseAs asserts that resp has type T, the response type of its request.
func responseAs[T kmsg.Response](resp kmsg.Response) T { return resp.(T) } //nolint:forcetypeassert // roundTrip returns the request's response type

func initProducerIDRequest() kmsg.Request {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version = 4
	return req
}

// handleMetadata takes the brokers and the partition leaders from a Metadata response. It returns the topic's error
// code, or LEADER_NOT_AVAILABLE if a partition has no leader.
func (a *application) handleMetadata(r kmsg.Response) (code int16) {
	resp := responseAs[*kmsg.MetadataResponse](r)
	if len(resp.Brokers) == 0 || len(resp.Topics) == 0 { // a broker that is starting responds like this
		return kerr.LeaderNotAvailable.Code
	}
	a.knowsBrokers, a.bootstrapped = true, true
	brokers := map[int32]*peer{}
	for _, b := range resp.Brokers {
		brokers[b.NodeID] = a.updatePeer(b.NodeID, b.Host, b.Port)
	}
	for _, p := range a.peers {
		if p.eligible = brokers[p.node] != nil; !p.eligible && p.node != coordinatorNode &&
			a.library.bootstrapConnections == 0 {
			p.retire()
		}
	}
	topic := &resp.Topics[0]
	if len(a.partitions) == 0 {
		a.addPartitions(len(topic.Partitions))
	}
	code = topic.ErrorCode
	for i := range a.partitions {
		part := &a.partitions[i]
		at := slices.IndexFunc(topic.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Partition == part.partition
		})
		if part.leader = nil; at >= 0 {
			part.leader = brokers[topic.Partitions[at].Leader]
		}
		if part.leader == nil {
			code = cmp.Or(code, kerr.LeaderNotAvailable.Code)
		} else {
			a.health.Route(a.instant(a.now), i, part.leader.name())
		}
	}
	return code
}

// addPartitions creates the state of n partitions, whose offsets are not known yet.
func (a *application) addPartitions(n int) {
	a.health.SetPartitions(n)
	a.partitions = make([]partition, n)
	for i := range a.partitions {
		part := &a.partitions[i]
		part.partition = int32(i)
		part.needsOffset = true
		if a.library.consumer {
			part.schedule(a.now)
		}
	}
}

// sendLeaderRequests sends each leader one request for all its partitions that are due.
func (a *application) sendLeaderRequests(ctx context.Context) {
	if !a.producerID.due.IsZero() || !a.offsetFetch.due.IsZero() {
		return
	}
	for _, p := range a.peers {
		var due []*partition
		for i := range a.partitions {
			if part := &a.partitions[i]; part.leader == p && a.shouldSend(&part.job) {
				due = append(due, part)
			}
		}
		if len(due) > 0 && a.ensureReady(ctx, p) {
			a.sendLeaderRequest(ctx, p, due)
		}
	}
}

// sendLeaderRequest sends p a Produce or a Fetch for the due partitions. If some of a consumer's partitions have no
// valid offset, it sends ListOffsets for those instead.
func (a *application) sendLeaderRequest(ctx context.Context, p *peer, due []*partition) {
	if p.isPipelined() {
		due = []*partition{slices.MinFunc(due, func(a, b *partition) int { return a.due.Compare(b.due) })}
	}
	build, lookup := fetchRequest, false
	switch {
	case !a.library.consumer:
		build = func(_ string, cursors ...*cursor) kmsg.Request { return p.conn.produceRequest("all", cursors...) }
	case slices.ContainsFunc(due, func(part *partition) bool { return part.needsOffset }):
		build, lookup = earliestOffsetsRequest, true
		due = slices.DeleteFunc(due, func(part *partition) bool { return !part.needsOffset })
	}
	cursors, jobs := make([]*cursor, len(due)), make([]*job, len(due))
	for i, part := range due {
		part.batchRecords = min(len(part.records), p.batchSize(len(due)))
		cursors[i], jobs[i] = &part.cursor, &part.job
	}
	a.send(ctx, p, build(a.cohort.Topic, cursors...), jobs, func(resp kmsg.Response, sent time.Time) responseSummary {
		total := responseSummary{lookup: lookup}
		for _, part := range due {
			r := part.handleResponse(resp)
			a.completePartition(part, sent, &r)
			total.code, total.records = cmp.Or(total.code, r.code), total.records+r.records
		}
		if a.library.consumer && !lookup {
			a.countFetch(sent, &total)
		}
		return total
	})
}

// completePartition handles one partition's result in a Produce, Fetch or ListOffsets response.
func (a *application) completePartition(part *partition, sent time.Time, r *responseSummary) {
	if r.code == kerr.OffsetOutOfRange.Code {
		r.code, r.lookup = 0, true // the consumer resets its position
	}
	if r.code == 0 && r.lookup {
		return
	}
	a.completeJob(&part.job, sent, r.code)
	switch {
	case isRetriable(r.code):
		a.refreshMetadata()
	case a.library.consumer:
		a.handleFetchResult(part, sent, r)
	default:
		a.handleProduceResult(part, sent, r.code)
	}
}
