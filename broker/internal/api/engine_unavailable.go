package api

import (
	"errors"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/network"
)

// While the engine is unavailable, clients get the errors that Kafka returns while a leader, coordinator or controller
// is unavailable. They then back off, refresh their metadata and retry, and a producer resends the same batch. Closing
// the connection would not have that effect: some clients treat a close at the first request as a wrong password and
// fail their pending requests. Metadata and FindCoordinator are served from cached data, because every client copes
// with being sent to a node that then fails its requests, but not every client copes with being given no node.

const (
	// maxUnavailableFetchWait limits how long a Fetch is delayed while the engine is unavailable. Without a delay, some
	// clients would retry immediately.
	maxUnavailableFetchWait = 500 * time.Millisecond
	// maxProduceHold limits how long a Produce waits for the engine to return, and maxHeldBytes the total size of the
	// waiting requests. maxHeldParts limits the topics and partitions of each request, which take memory even if they
	// have no records.
	maxProduceHold = 15 * time.Second
	maxHeldBytes   = 64 << 20
	maxHeldParts   = 1000
	// minRetryInterval is the minimum time between two attempts to send a held Produce. The engine is marked
	// unavailable only shortly after its connections fail, so an immediate retry would fail again.
	minRetryInterval = 50 * time.Millisecond
)

// handleUnavailable handles a request that did not reach the engine or got no response from it. Most requests get a
// retriable error. Metadata and FindCoordinator are served from cached data, and Produce and fetch requests first wait
// for the engine. It closes the connection instead if Kafka has no retriable error for the request, if part of the
// response has already been streamed, or to keep the order of records: see [call.closeIfBatchLost].
func (c *call) handleUnavailable(req kmsg.Request, err error) {
	mayHaveRun := errors.Is(err, link.ErrUnanswered)
	code := c.unavailableError(req, mayHaveRun)
	if code == nil || c.relayedFrame != nil {
		c.closeConnection(network.ReasonEngineUnavailable, err)
		return
	}
	c.server.opts.Log.Debug("the engine is unavailable",
		slog.String("connection", c.conn.ID()), slog.String("api", c.api.name),
		slog.String("answer", code.Message), slog.Any("error", err))
	switch r := req.(type) {
	case *kmsg.MetadataRequest:
		c.respondCachedMetadata(r)
	case *kmsg.FindCoordinatorRequest:
		c.respond(c.cachedCoordinators(r))
	case *kmsg.ProduceRequest:
		c.holdProduce(r, mayHaveRun, code)
	case *kmsg.FetchRequest:
		c.waitForEngine(r.MaxWaitMillis, func() { c.failAllPartitions(req, code) })
	case *kmsg.ShareFetchRequest:
		c.waitForEngine(r.MaxWaitMillis, func() { c.failShareRequest(req, code, r.GroupID, r.MemberID) })
	case *kmsg.ShareAcknowledgeRequest:
		c.failShareRequest(req, code, r.GroupID, r.MemberID)
	default:
		c.respondError(req, code, "")
	}
}

// unavailableError returns the retriable error for req while the engine is unavailable, or nil if there is none.
// mayHaveRun is true if the engine may have executed the request.
func (c *call) unavailableError(req kmsg.Request, mayHaveRun bool) *kerr.Error {
	switch r := req.(type) {
	case *kmsg.ProduceRequest:
		switch {
		case r.Acks == 0:
			return nil
		// NOT_LEADER_OR_FOLLOWER does not fit if the batch may have been written, or with brokerlab's engine, whose
		// leaders are all in one process and never move.
		case mayHaveRun || !c.server.opts.Engine.IsKafka():
			return kerr.RequestTimedOut
		}
		return kerr.NotLeaderForPartition
	case *kmsg.FetchRequest, *kmsg.ListOffsetsRequest, *kmsg.OffsetForLeaderEpochRequest, *kmsg.DeleteRecordsRequest,
		*kmsg.DescribeProducersRequest:
		return kerr.NotLeaderForPartition
	case *kmsg.ShareFetchRequest:
		return shareUnavailableError(r.ShareSessionEpoch)
	case *kmsg.ShareAcknowledgeRequest:
		return shareUnavailableError(r.ShareSessionEpoch)
	case *kmsg.MetadataRequest:
		return kerr.LeaderNotAvailable
	case *kmsg.FindCoordinatorRequest, *kmsg.ListGroupsRequest:
		return kerr.CoordinatorNotAvailable
	case *kmsg.JoinGroupRequest, *kmsg.SyncGroupRequest, *kmsg.HeartbeatRequest, *kmsg.LeaveGroupRequest,
		*kmsg.OffsetCommitRequest,
		*kmsg.DescribeGroupsRequest, *kmsg.DeleteGroupsRequest, *kmsg.ConsumerGroupHeartbeatRequest,
		*kmsg.ConsumerGroupDescribeRequest,
		*kmsg.ShareGroupHeartbeatRequest, *kmsg.ShareGroupDescribeRequest, *kmsg.DescribeShareGroupOffsetsRequest,
		*kmsg.AddPartitionsToTxnRequest,
		*kmsg.AddOffsetsToTxnRequest, *kmsg.EndTxnRequest, *kmsg.TxnOffsetCommitRequest,
		*kmsg.DescribeTransactionsRequest:
		return kerr.NotCoordinator
	// OffsetFetch does not get NOT_COORDINATOR, because librdkafka would give up the partition.
	case *kmsg.OffsetFetchRequest, *kmsg.ListTransactionsRequest:
		return kerr.CoordinatorLoadInProgress
	case *kmsg.InitProducerIDRequest:
		if r.TransactionalID == nil { // a producer without a transactional ID has no coordinator
			return kerr.CoordinatorLoadInProgress
		}
		return kerr.NotCoordinator
	case *kmsg.CreateTopicsRequest, *kmsg.DeleteTopicsRequest, *kmsg.CreatePartitionsRequest:
		return kerr.NotController
	}
	return nil
}

// shareUnavailableError returns the error for a share request while the engine is unavailable. Epoch 0 opens a session.
// With any other epoch, the existing session is lost.
func shareUnavailableError(epoch int32) *kerr.Error {
	if epoch != 0 {
		return kerr.ShareSessionNotFound
	}
	return kerr.NotLeaderForPartition
}

// respondCachedMetadata responds to a Metadata request with the last known topics.
func (c *call) respondCachedMetadata(req *kmsg.MetadataRequest) {
	resp, err := c.server.opts.Engine.CachedMetadata(req)
	if err != nil {
		c.handleError(req, err)
		return
	}
	const autoCreate = false // topics cannot be created without the engine
	c.authorizeMetadataTopics(req, resp, autoCreate)
	c.respondMetadata(req, resp)
}

// cachedCoordinators builds a FindCoordinator response from the last known coordinators.
func (c *call) cachedCoordinators(req *kmsg.FindCoordinatorRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
	if req.Version < firstBatchedFindCoordinatorVersion {
		resp.NodeID = c.server.opts.Engine.CachedCoordinator(req.CoordinatorType, req.CoordinatorKey)
	}
	for _, key := range req.CoordinatorKeys {
		coordinator := kmsg.NewFindCoordinatorResponseCoordinator()
		coordinator.Key, coordinator.NodeID = key, c.server.opts.Engine.CachedCoordinator(req.CoordinatorType, key)
		resp.Coordinators = append(resp.Coordinators, coordinator)
	}
	c.setCoordinatorAddresses(resp)
	return resp
}

// holdProduce waits until brokerlab's engine is available again and then retries a Produce. If the engine is not back
// within half of the request's timeout, or within maxProduceHold, the request fails with code. The wait lets a producer
// with few retries survive an engine restart, and preserves the order of a connection's requests.
//
// mayHaveRun is true if the engine may have written the records. The request then fails without waiting, unless it is
// idempotent. It also fails without waiting if it exceeds maxHeldParts or maxHeldBytes, or if the engine is Apache
// Kafka, where another broker may become the leader.
func (c *call) holdProduce(req *kmsg.ProduceRequest, mayHaveRun bool, code *kerr.Error) {
	maxHold := min(time.Duration(req.TimeoutMillis)*time.Millisecond/2, maxProduceHold)
	remaining := time.Until(c.received.Add(maxHold))
	retry := c.retry
	heldBytes := &c.server.heldProduceBytes
	size := int64(len(c.body))
	canRetry := retry != nil && remaining > minRetryInterval && !c.server.opts.Engine.IsKafka()
	mayDuplicate := mayHaveRun && !isIdempotent(req)
	if !canRetry || mayDuplicate || countProduceParts(req) > maxHeldParts {
		c.failProduce(req, code)
		return
	}
	if heldBytes.Add(size) > maxHeldBytes {
		heldBytes.Add(-size)
		c.failProduce(req, code)
		return
	}
	time.AfterFunc(minRetryInterval, func() {
		c.server.opts.Engine.WhenAvailable(remaining-minRetryInterval, func() {
			defer c.recoverPanic()
			heldBytes.Add(-size)
			if err := c.server.opts.Engine.Available(); err != nil {
				c.failProduce(req, code)
				return
			}
			retry()
		})
	})
}

// countProduceParts returns the number of topics plus the number of partitions in req.
func countProduceParts(req *kmsg.ProduceRequest) int {
	n := len(req.Topics)
	for i := range req.Topics {
		n += len(req.Topics[i].Partitions)
	}
	return n
}

// waitForEngine runs the function next on another goroutine when the engine is available again, or at the latest after
// maxWaitMillis, which is capped at maxUnavailableFetchWait.
func (c *call) waitForEngine(maxWaitMillis int32, next func()) {
	wait := min(max(time.Duration(maxWaitMillis)*time.Millisecond, 0), maxUnavailableFetchWait)
	c.server.opts.Engine.WhenAvailable(wait, func() {
		defer c.recoverPanic()
		next()
	})
}

// failAllPartitions responds to a fetch or share request with an error for each partition. It sets no top-level error,
// because a client would take that as an error of its session.
func (c *call) failAllPartitions(req kmsg.Request, code *kerr.Error) {
	c.partialErrors = append(c.partialErrors, partialErrorResponse(req, code.Code, ""))
	c.respond(emptyResponse(req))
}

// failShareRequest fails a ShareFetch or ShareAcknowledge while the engine is unavailable. With
// SHARE_SESSION_NOT_FOUND, it fails the whole request and deletes the session. With another error, it fails each
// partition.
func (c *call) failShareRequest(req kmsg.Request, code *kerr.Error, group, member *string) {
	if code != kerr.ShareSessionNotFound {
		c.failAllPartitions(req, code)
		return
	}
	c.partialErrors = nil
	if group != nil {
		c.storeShareSession(shareSessionKey(group, member), finalShareEpoch, nil)
	}
	c.respondError(req, code, "")
}
