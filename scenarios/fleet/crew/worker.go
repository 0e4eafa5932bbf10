package crew

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Work runs a worker: it accepts assignments on the topic and runs their clients, for one run after another. It returns
// nil when ctx is done. It returns an error if it cannot join the topic at the start; after a later failure it logs the
// error and rejoins. The resolve function creates a [fleet.Source] from its description.
//
// An assignment's clients are closed when the coordinator ends the assignment or leaves its group, and when this worker
// has been cut off from the cluster for so long that it counts as lost.
func Work(ctx context.Context, o Options, resolve func(fleet.SourceSpec) (fleet.Source, error)) error {
	for isRejoin := false; ; isRejoin = true {
		tc, err := joinTopic(ctx, o, o.workerGroup(), o.Topic)
		switch {
		case err == nil:
			err = serveTopic(ctx, tc, resolve)
		case !isRejoin && ctx.Err() == nil:
			return fmt.Errorf("join topic %s: %w", o.Topic, err)
		}
		if ctx.Err() != nil {
			o.logf("%s is stopping", o.Name)
			return nil //nolint:nilerr // cancelling ctx is the normal way to stop
		}
		o.logf("topic %s: %v; rejoining", o.Topic, err)
		select {
		case <-ctx.Done():
		case <-time.After(pollInterval):
		}
	}
}

// serveTopic handles the topic's messages until ctx is done, and then returns nil. It returns an error if the topic was
// re-created or the cluster stays unreachable. Either way it drops all assignments and closes tc.
func serveTopic(
	ctx context.Context, tc *topicClient, resolve func(fleet.SourceSpec) (fleet.Source, error),
) (exitErr error) {
	defer tc.close() //nolint:contextcheck // close has its own timeout
	w := &worker{
		topicClient:  tc,
		resolve:      resolve,
		assignments:  map[assignmentKey]*runningAssignment{},
		unrecognized: unrecognizedRecords{log: func(line string) { tc.logf("%s", line) }},
	}
	defer func() { w.dropAll(cmp.Or(exitErr, errStopped).Error()) }()
	tc.logf("%s is waiting on topic %s", tc.Name, tc.Topic)
	w.lastContact = time.Now()
	tick := time.NewTicker(heartbeatInterval)
	defer tick.Stop()
	for ctx.Err() == nil {
		pollCtx, cancel := context.WithTimeout(ctx, heartbeatInterval)
		fetches := tc.client.PollFetches(pollCtx)
		cancel()
		fetches.EachError(func(topic string, p int32, err error) {
			if !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled) {
				tc.logf("topic %s, partition %d: %v", topic, p, err)
			}
		})
		fetches.EachRecord(func(rec *kgo.Record) { w.handleRecord(ctx, rec) })
		select {
		case <-tick.C:
			if err := w.checkLiveness(ctx); err != nil {
				return err
			}
		default:
		}
	}
	return nil
}

// errStopped is the reason for dropping the assignments when the worker stops.
var errStopped = errors.New("the worker was stopped")

// assignmentKey identifies an assignment by its run and its partition.
type assignmentKey struct {
	runID     string
	partition int32
}

// runningAssignment is a worker's state for an assignment that it has accepted.
type runningAssignment struct {
	commands *bufferedPipe
	memberID string // the member ID under which the assignment was accepted
	nextSeq  int64  // the sequence number of the next expected chunk
	done     chan struct{}
	cancel   context.CancelCauseFunc // its cause is the reason for dropping the assignment
}

// worker holds the state of a worker while it is joined to the topic. Only the goroutine of [Work] changes it.
type worker struct {
	*topicClient

	resolve      func(fleet.SourceSpec) (fleet.Source, error)
	assignments  map[assignmentKey]*runningAssignment
	unrecognized unrecognizedRecords
	lastContact  time.Time // when the cluster last responded
	// the ID of the last run whose offer was ignored, so that repeated offers are not logged again
	ignoredRun string
}

// handleRecord handles one record of the topic: an offer, a chunk of commands or the end of an assignment. It drops an
// assignment if another worker got it or if a chunk is missing. It ignores repeated chunks, and messages about
// assignments that this worker does not have.
func (w *worker) handleRecord(ctx context.Context, rec *kgo.Record) {
	msg, err := decodeMessage(rec)
	if err == nil && msg.partition != rec.Partition {
		err = fmt.Errorf("it is addressed to partition %d", msg.partition)
	}
	if err != nil {
		w.unrecognized.add(rec, err)
		return
	}
	key := assignmentKey{msg.runID, msg.partition}
	a := w.assignments[key]
	switch {
	case msg.kind == kindOffer:
		w.handleOffer(ctx, msg)
	case a == nil: // this worker does not have the assignment
	case msg.to != a.memberID: // another worker accepted the assignment first
		w.drop(key, "another worker has it")
	case msg.kind == kindEnd:
		w.drop(key, "") // a normal end has no reason
	case msg.kind == kindData && msg.seq == a.nextSeq:
		a.nextSeq++
		if _, err := a.commands.Write(msg.value); err != nil {
			w.drop(key, err.Error())
		}
	case msg.kind == kindData && msg.seq > a.nextSeq:
		w.drop(key, fmt.Sprintf("record %d of its commands is missing", a.nextSeq))
	}
}

// handleOffer accepts an offered assignment if this worker owns the assignment's partition and the sender is the
// current coordinator. It drops the assignments of other runs, and runs [fleet.Serve] for the new assignment in the
// background.
func (w *worker) handleOffer(ctx context.Context, msg *message) {
	key := assignmentKey{msg.runID, msg.partition}
	memberID := w.memberID()
	if memberID == "" || w.assignments[key] != nil || !w.owns(msg.partition) {
		return
	}
	coordinator, err := w.verifyCoordinator(ctx, msg.runID)
	if err != nil {
		if w.ignoredRun != msg.runID {
			w.ignoredRun = msg.runID
			w.logf("ignored an offer from %.60q: %v", msg.value, err)
		}
		return
	}
	for otherKey := range w.assignments {
		if otherKey.runID != msg.runID {
			w.drop(otherKey, "another run has started")
		}
	}
	commands := newBufferedPipe()
	serveCtx, stop := context.WithCancelCause(context.WithoutCancel(ctx))
	a := &runningAssignment{commands: commands, memberID: memberID, done: make(chan struct{}), cancel: stop}
	w.assignments[key] = a
	acceptMsg := message{
		kind:      kindTake,
		runID:     msg.runID,
		partition: msg.partition,
		total:     msg.total,
		from:      memberID,
		value:     []byte(w.Name),
	}
	if err := w.send(ctx, acceptMsg.encode(w.reportsTopic(), reportsPartition)); err != nil {
		w.logf("assignment of partition %d: %v", msg.partition, err)
	}
	w.logf("accepted the assignment of partition %d (one of %d) from %s", msg.partition, msg.total, coordinator)
	responses := &chunkWriter{
		topicClient: w.topicClient,
		topic:       w.reportsTopic(),
		template: message{
			kind: kindData, runID: msg.runID, partition: msg.partition, total: msg.total, from: memberID,
		},
	}
	go func() {
		defer close(a.done)
		defer stop(nil)
		responses.ctx = serveCtx
		endMsg := responses.template
		endMsg.kind = kindEnd
		serveErr := fleet.Serve(serveCtx, commands, responses, w.resolve, w.Credentials)
		if reason := cmp.Or(context.Cause(serveCtx), serveErr); reason != nil {
			endMsg.value = []byte(reason.Error())
		}
		sendCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), sessionTimeout)
		defer cancel()
		// The error is ignored. If the end message is lost, the coordinator ends the assignment when this worker leaves
		// the group.
		_ = w.send(sendCtx, endMsg.encode(w.reportsTopic(), reportsPartition))
	}()
}

// verifyCoordinator returns the name of a run's coordinator. It returns an error unless runID is the ID of the group
// member that owns the reports partition.
func (w *worker) verifyCoordinator(ctx context.Context, runID string) (string, error) {
	g, err := w.describeGroup(ctx, w.coordinatorGroup())
	if err != nil {
		return "", err
	}
	for i := range g.Members {
		m := &g.Members[i]
		if m.MemberID == runID && slices.Contains(assignedPartitions(m, w.reportsTopic()), reportsPartition) {
			return m.ClientID, nil
		}
	}
	return "", errors.New("the sender is not the coordinator")
}

// drop ends an assignment, which closes its clients. An empty reason means a normal end, and lets the pending commands
// be read first. Any other reason is sent to the coordinator.
func (w *worker) drop(key assignmentKey, reason string) {
	a := w.assignments[key]
	delete(w.assignments, key)
	if reason == "" {
		a.commands.closeWithError(io.EOF)
		w.logf("finished the assignment of partition %d", key.partition)
	} else {
		cause := errors.New(reason)
		a.cancel(cause)
		a.commands.closeWithError(cause)
		w.logf("dropped the assignment of partition %d: %s", key.partition, reason)
	}
}

// dropAll drops all assignments, and waits until they have ended.
func (w *worker) dropAll(reason string) {
	var wg sync.WaitGroup
	for key, a := range w.assignments {
		w.drop(key, reason)
		wg.Go(func() { <-a.done })
	}
	wg.Wait()
}

// checkLiveness drops an assignment if its coordinator has left the coordinator group. It also drops an assignment if
// this worker's session has expired since it accepted, because the coordinator then counts the assignment as lost. An
// error means that the worker has to rejoin the topic.
func (w *worker) checkLiveness(ctx context.Context) error {
	var coordinatorGroup kadm.DescribedGroup
	err := w.checkTopicUnchanged(ctx)
	if err == nil && len(w.assignments) > 0 {
		coordinatorGroup, err = w.describeGroup(ctx, w.coordinatorGroup())
	}
	switch {
	case errors.Is(err, errTopicRecreated):
		return err
	case err != nil && time.Since(w.lastContact) > sessionTimeout+rebalanceTimeout:
		return fmt.Errorf("its cluster is unreachable: %w", err)
	case err != nil:
		return nil //nolint:nilerr // not an error yet: a short outage of the cluster is tolerated
	}
	w.lastContact = time.Now()
	memberID := w.memberID()
	for key, a := range w.assignments {
		isItsCoordinator := func(m kadm.DescribedGroupMember) bool { return m.MemberID == key.runID }
		switch {
		case !slices.ContainsFunc(coordinatorGroup.Members, isItsCoordinator):
			w.drop(key, "its coordinator is gone")
		case a.memberID != memberID:
			w.drop(key, "this worker's group session expired")
		}
	}
	return nil
}

// chunkWriter writes a byte stream to a partition, as data messages of at most chunkSize bytes.
type chunkWriter struct {
	*topicClient

	ctx       context.Context // Write has no context parameter
	topic     string
	partition int32
	template  message // the fields that all messages share; template.seq is the next message's sequence number
}

// Write sends b as one or more data messages, and returns when the cluster has acknowledged all of them.
func (w *chunkWriter) Write(b []byte) (int, error) {
	var records []*kgo.Record
	for chunk := range slices.Chunk(b, chunkSize) {
		msg := w.template
		msg.value = slices.Clone(chunk)
		w.template.seq++
		records = append(records, msg.encode(w.topic, w.partition))
	}
	if err := w.send(w.ctx, records...); err != nil {
		return 0, err
	}
	return len(b), nil
}
