package fleet

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The requests of an application. Those that only prepare a Produce, a Fetch or a commit are lookups, which do not count as responses.

// askCluster sends the requests that every broker can serve.
func (a *application) askCluster(ctx context.Context) {
	type request struct {
		job    *job
		build  func() kmsg.Request
		handle func(kmsg.Response) (code int16)
	}
	metadataFirst := !a.bootstrapped && a.library.bootstraps == 0 // Java sends all three on its bootstrap connections
	for _, r := range []request{
		{&a.lookup, a.findCoordinator, a.foundCoordinator},
		{&a.producerID, initProducerID, func(resp kmsg.Response) int16 { return as[*kmsg.InitProducerIDResponse](resp).ErrorCode }},
		{&a.metadata, func() kmsg.Request { return metadataRequest(a.cohort.Topic) }, a.learn},
	} {
		abandoned := a.broken && r.job == &a.producerID
		needsMetadata := metadataFirst && r.job != &a.metadata
		if !a.ready(r.job) || abandoned || needsMetadata {
			continue
		}
		p := a.anyBroker(ctx)
		if p == nil {
			return
		}
		a.send(ctx, p, r.build(), []*job{r.job}, func(resp kmsg.Response, sent time.Time) reply {
			code := r.handle(resp)
			a.settle(r.job, sent, code)
			if a.library.consumer && r.job.refusal() != 0 {
				a.failPoll(sent, code)
			}
			if code == 0 {
				r.job.retry = a.now.Add(retryBackoff)
			}
			a.metadata.want(a.now.Add(a.library.metadataAge))
			return reply{code: code, lookup: true}
		})
	}
}

// as returns a response as the kind of its request.
func as[T kmsg.Response](resp kmsg.Response) T { return resp.(T) } //nolint:forcetypeassert // roundTrip made it

func initProducerID() kmsg.Request {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.Version = 4
	return req
}

// learn takes the brokers and the partitions' leaders from a Metadata response.
func (a *application) learn(r kmsg.Response) (code int16) {
	resp := as[*kmsg.MetadataResponse](r)
	if len(resp.Brokers) == 0 || len(resp.Topics) == 0 { // as from a broker that is starting
		return kerr.LeaderNotAvailable.Code
	}
	a.known, a.bootstrapped = true, true
	brokers := map[int32]*peer{}
	for _, b := range resp.Brokers {
		brokers[b.NodeID] = a.peerAt(b.NodeID, b.Host, b.Port)
	}
	for _, p := range a.peers {
		if p.listed = brokers[p.node] != nil; !p.listed && p.node != coordinatorNode && a.library.bootstraps == 0 {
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
		at := slices.IndexFunc(topic.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == part.partition })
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

func (a *application) addPartitions(n int) {
	a.health.SetPartitions(n)
	a.partitions = make([]partition, n)
	for i := range a.partitions {
		part := &a.partitions[i]
		part.partition = int32(i)
		part.lost = true
		if a.library.consumer {
			part.want(a.now)
		}
	}
}

// askLeaders sends each leader one request for all its partitions that are due.
func (a *application) askLeaders(ctx context.Context) {
	if !a.producerID.due.IsZero() || !a.offsets.due.IsZero() {
		return
	}
	for _, p := range a.peers {
		var due []*partition
		for i := range a.partitions {
			if part := &a.partitions[i]; part.leader == p && a.ready(&part.job) {
				due = append(due, part)
			}
		}
		if len(due) > 0 && a.usable(ctx, p) {
			a.askLeader(ctx, p, due)
		}
	}
}

func (a *application) askLeader(ctx context.Context, p *peer, due []*partition) {
	if p.isPipelined() {
		due = []*partition{slices.MinFunc(due, func(a, b *partition) int { return a.due.Compare(b.due) })}
	}
	build, lookup := fetchRequest, false
	switch {
	case !a.library.consumer:
		build = func(_ string, cursors ...*cursor) kmsg.Request { return p.held.produceRequest("all", cursors...) }
	case slices.ContainsFunc(due, func(part *partition) bool { return part.lost }):
		build, lookup = earliestRequest, true
		due = slices.DeleteFunc(due, func(part *partition) bool { return !part.lost })
	}
	cursors, jobs := make([]*cursor, len(due)), make([]*job, len(due))
	for i, part := range due {
		part.batch = min(len(part.records), p.batchSize(len(due)))
		cursors[i], jobs[i] = &part.cursor, &part.job
	}
	a.send(ctx, p, build(a.cohort.Topic, cursors...), jobs, func(resp kmsg.Response, sent time.Time) reply {
		total := reply{lookup: lookup}
		for _, part := range due {
			r := part.read(resp)
			a.settlePartition(part, sent, &r)
			total.code, total.records = cmp.Or(total.code, r.code), total.records+r.records
		}
		if a.library.consumer && !lookup {
			a.countFetch(sent, &total)
		}
		return total
	})
}

// settlePartition ends a partition's part of a Produce, Fetch or ListOffsets.
func (a *application) settlePartition(part *partition, sent time.Time, r *reply) {
	if r.code == kerr.OffsetOutOfRange.Code {
		r.code, r.lookup = 0, true // the consumer resets its position
	}
	if r.code == 0 && r.lookup {
		return
	}
	a.settle(&part.job, sent, r.code)
	switch {
	case retriable(r.code):
		a.refresh()
	case a.library.consumer:
		a.fetched(part, sent, r)
	default:
		a.produced(part, sent, r.code)
	}
}
