package crew

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Coordinator distributes the work of one run to the workers. It is not safe for concurrent use.
type Coordinator struct {
	*topicClient

	runID string // the coordinator's group member ID, which identifies the run
	// partitionOrder lists the topic's partitions in the order in which they get assignments: round-robin over the
	// workers that own them.
	partitionOrder []int32
	ctx            context.Context // background goroutines run until Close cancels this context
	cancel         context.CancelFunc
	goroutines     sync.WaitGroup

	mu             sync.Mutex // guards the following fields
	assignments    []*assignment
	names          map[string]string // the workers' names, by member ID
	acceptedSignal chan struct{}     // closed and replaced each time a worker accepts an assignment
}

// assignment is the coordinator's state for one part of the work.
type assignment struct {
	number     int // starts at 1
	partition  int32
	memberID   string // the member ID of the worker that accepted it; "" until then
	workerName string // the name of that worker
	responses  *bufferedPipe
	nextSeq    int64
	done       chan struct{} // closed when the worker has finished the assignment or is lost
}

// Gather returns a [Coordinator] for a new run. It waits until no other coordinator uses the topic, at least the given
// number of workers have joined, and every partition is assigned to a worker. If it may, it adds partitions until
// each worker has one. No work is offered until [Coordinator.Give]. The caller must close the coordinator.
func Gather(ctx context.Context, o Options, workers int) (*Coordinator, error) {
	tc, err := joinTopic(ctx, o, o.coordinatorGroup(), o.reportsTopic())
	if err != nil {
		return nil, fmt.Errorf("join topic %s: %w", o.Topic, err)
	}
	c := &Coordinator{topicClient: tc, names: map[string]string{}, acceptedSignal: make(chan struct{})}
	c.ctx, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
	if err := c.waitUntilReady(ctx, workers); err != nil {
		c.cancel()
		tc.close() //nolint:contextcheck // close has its own timeout
		return nil, err
	}
	c.goroutines.Go(c.readReports)
	c.goroutines.Go(c.monitorGroups)
	return c, nil
}

// waitUntilReady waits until this process is the coordinator, and then until the workers are ready. It logs the main
// reasons for waiting whenever they change.
func (c *Coordinator) waitUntilReady(ctx context.Context, minWorkers int) error {
	lastReason := ""
	waitReason := func(text string) error {
		if text != lastReason {
			c.logf("%s", text)
			lastReason = text
		}
		return errors.New(text)
	}
	if err := retryUntilSuccess(ctx, func() error { return c.checkElected(ctx, waitReason) }); err != nil {
		return err
	}
	return retryUntilSuccess(ctx, func() error { return c.checkWorkers(ctx, minWorkers, waitReason) })
}

// checkElected returns nil if this process is the coordinator, and then sets the run's ID. Otherwise it returns the
// reason for waiting as an error. The waitReason function logs a reason and turns it into an error.
func (c *Coordinator) checkElected(ctx context.Context, waitReason func(string) error) error {
	if c.owns(reportsPartition) {
		c.runID = c.memberID()
		return nil
	}
	group, err := c.describeGroup(ctx, c.coordinatorGroup())
	if err != nil {
		return err
	}
	for i := range group.Members {
		member := &group.Members[i]
		if member.MemberID != c.memberID() && len(assignedPartitions(member, c.reportsTopic())) > 0 {
			return waitReason(fmt.Sprintf("topic %s has a coordinator: %s; waiting for it to finish",
				c.Topic, member.ClientID))
		}
	}
	return errors.New("the coordinator group is rebalancing")
}

// checkWorkers returns an error unless at least minWorkers have joined and every partition is assigned. It sets
// c.partitionOrder, which alternates between the workers, and on success c.names. waitReason turns the text of a reason
// for waiting into that error.
func (c *Coordinator) checkWorkers(ctx context.Context, minWorkers int, waitReason func(string) error) error {
	group, err := c.describeGroup(ctx, c.workerGroup())
	if err != nil {
		return err
	}
	if n := len(group.Members); n < minWorkers {
		return waitReason(fmt.Sprintf("%d of %d workers have joined topic %s; waiting", n, minWorkers, c.Topic))
	}
	if group.State != "Stable" {
		return errors.New("the worker group is not stable: " + group.State)
	}
	err = c.growTopic(ctx, len(group.Members))
	if refusal, ok := errors.AsType[*kerr.Error](err); ok && !refusal.Retriable {
		_ = waitReason(fmt.Sprintf("topic %s cannot get a partition for each worker: %v", c.Topic, err)) // only logs it, once
	} else if err != nil {
		return err
	}
	var perWorker [][]int32
	for i := range group.Members {
		perWorker = append(perWorker, assignedPartitions(&group.Members[i], c.Topic))
	}
	c.partitionOrder = roundRobin(perWorker)
	// A cooperative rebalance first revokes partitions and then assigns them. In between, the group is stable although
	// the partitions that move have no owner.
	if len(c.partitionOrder) < c.partitions {
		return waitReason(fmt.Sprintf("the worker group is rebalancing: %d of %d partitions are assigned",
			len(c.partitionOrder), c.partitions))
	}
	for i := range group.Members {
		c.names[group.Members[i].MemberID] = group.Members[i].ClientID
	}
	return nil
}

// roundRobin merges the workers' partition lists: the first partition of each worker, then the second of each, and so
// on.
func roundRobin(perWorker [][]int32) (merged []int32) {
	longest := 0
	for _, partitions := range perWorker {
		longest = max(longest, len(partitions))
	}
	for position := range longest {
		for _, partitions := range perWorker {
			if position < len(partitions) {
				merged = append(merged, partitions[position])
			}
		}
	}
	return merged
}

// Workers returns the sorted names of the workers that had joined when the run began.
func (c *Coordinator) Workers() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var names []string
	for _, name := range c.names {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// Shares returns the maximum number of shares, which is the number of the topic's partitions. A share is one
// assignment: a part of the run's work that one worker performs.
func (c *Coordinator) Shares() int { return len(c.partitionOrder) }

// offerRetryInterval is how long the coordinator waits before it repeats an offer. An offer can be missed while the
// worker group moves the partition.
const offerRetryInterval = 2 * time.Second

// Give offers n assignments ("shares"), each on its own partition, and returns when workers have accepted all of them.
// It fails if ctx is done first. The returned [fleet.Workers] has one entry for each assignment, and holders has the
// name of each assignment's worker, in the same order. The assignments are spread about evenly over the workers, so a
// worker may have several.
func (c *Coordinator) Give(ctx context.Context, n int) (shares *fleet.Workers, holders []string, err error) {
	if n > len(c.partitionOrder) {
		return nil, nil, fmt.Errorf("%d assignments requested, but topic %s has %d partitions",
			n, c.Topic, len(c.partitionOrder))
	}
	c.mu.Lock()
	for i, p := range c.partitionOrder[:n] {
		c.assignments = append(c.assignments, &assignment{
			number: i + 1, partition: p, responses: newBufferedPipe(), done: make(chan struct{}),
		})
	}
	c.mu.Unlock()
	if err := c.offer(ctx); err != nil {
		return nil, nil, err
	}
	var pipes []fleet.Pipe
	for _, a := range c.assignments {
		in := &chunkWriter{
			topicClient: c.topicClient,
			ctx:         c.ctx,
			topic:       c.Topic,
			partition:   a.partition,
			template:    c.newMessage(kindData, a),
		}
		pipes = append(pipes, fleet.Pipe{
			Name: fmt.Sprintf("assignment %d of %d (worker %s)", a.number, n, a.workerName),
			In:   &commandWriter{in}, Out: a.responses, Wait: a.wait, Public: true,
		})
		holders = append(holders, a.workerName)
	}
	return fleet.NewWorkers(pipes...), holders, nil
}

// wait waits until the assignment has ended, or ctx is done.
func (a *assignment) wait(ctx context.Context) error {
	select {
	case <-a.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("worker %s did not finish assignment %d: %w", a.workerName, a.number, ctx.Err())
	}
}

// newMessage returns a message about an assignment, addressed to its worker if it has one.
func (c *Coordinator) newMessage(k messageKind, a *assignment) message {
	return message{
		kind:      k,
		runID:     c.runID,
		partition: a.partition,
		total:     int32(len(c.assignments)),
		from:      c.runID,
		to:        a.memberID,
	}
}

// commandWriter carries the commands of one assignment to its worker. Closing it ends the assignment.
type commandWriter struct{ *chunkWriter }

// Close sends the worker an end message.
func (c *commandWriter) Close() error {
	end := c.template
	end.kind = kindEnd
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.ctx), sessionTimeout)
	defer cancel()
	return c.send(ctx, end.encode(c.topic, c.partition))
}

// offer sends an offer for each assignment that no worker has accepted, and repeats that every offerRetryInterval. It
// returns when all are accepted, ctx is done or a send fails.
func (c *Coordinator) offer(ctx context.Context) error {
	for {
		var offers []*kgo.Record
		var pendingNumbers []string
		c.mu.Lock()
		accepted := c.acceptedSignal
		for _, a := range c.assignments {
			if a.memberID == "" {
				msg := c.newMessage(kindOffer, a)
				msg.value = []byte(c.Name)
				offers = append(offers, msg.encode(c.Topic, a.partition))
				pendingNumbers = append(pendingNumbers, strconv.Itoa(a.number))
			}
		}
		c.mu.Unlock()
		if len(offers) == 0 {
			return nil
		}
		if err := c.send(ctx, offers...); err != nil {
			return fmt.Errorf("offer assignments: %w", err)
		}
		retry := time.After(offerRetryInterval)
		retryDue := false
		for !retryDue && !c.allAccepted() {
			select {
			case <-accepted:
				c.mu.Lock()
				accepted = c.acceptedSignal
				c.mu.Unlock()
			case <-retry:
				retryDue = true
			case <-ctx.Done():
				return fmt.Errorf("no worker accepted assignments %s: %w",
					strings.Join(pendingNumbers, ", "), context.Cause(ctx))
			}
		}
	}
}

func (c *Coordinator) allAccepted() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !slices.ContainsFunc(c.assignments, func(a *assignment) bool { return a.memberID == "" })
}

// readReports consumes the reports topic until the coordinator is closed.
func (c *Coordinator) readReports() {
	unrecognized := unrecognizedRecords{log: func(line string) { c.logf("%s", line) }}
	for c.ctx.Err() == nil {
		fetches := c.client.PollFetches(c.ctx)
		fetches.EachError(func(topic string, p int32, err error) {
			if c.ctx.Err() == nil {
				c.logf("topic %s, partition %d: %v", topic, p, err)
			}
		})
		fetches.EachRecord(func(rec *kgo.Record) {
			msg, err := decodeMessage(rec)
			if err != nil {
				unrecognized.add(rec, err)
				return
			}
			if msg.runID == c.runID {
				c.handleReport(msg)
			}
		})
	}
}

// handleReport handles one message from a worker. The first worker that accepts an assignment gets that assignment, and
// other workers' messages about it are ignored. Data goes to the assignment's stream of responses: a repeated chunk is
// ignored, and a missing chunk ends the assignment with an error.
func (c *Coordinator) handleReport(msg *message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.assignments, func(a *assignment) bool { return a.partition == msg.partition })
	if i < 0 {
		return
	}
	a := c.assignments[i]
	switch {
	case msg.kind == kindTake && a.memberID == "":
		a.memberID, a.workerName = msg.from, string(msg.value)
		close(c.acceptedSignal)
		c.acceptedSignal = make(chan struct{})
	case a.memberID != msg.from: // the sender does not have the assignment
	case msg.kind == kindData && msg.seq == a.nextSeq:
		a.nextSeq++
		if _, err := a.responses.Write(msg.value); err != nil {
			a.finish(err)
		}
	case msg.kind == kindData && msg.seq > a.nextSeq:
		a.finish(fmt.Errorf("record %d of its responses is missing", a.nextSeq))
	case msg.kind == kindEnd && len(msg.value) > 0:
		a.finish(errors.New(string(msg.value)))
	case msg.kind == kindEnd:
		a.finish(io.EOF)
	}
}

// finish ends the assignment's stream of responses with err. Only the first call has an effect. The caller holds the
// coordinator's mu.
func (a *assignment) finish(err error) {
	select {
	case <-a.done:
	default:
		a.responses.closeWithError(err)
		close(a.done)
	}
}

// monitorGroups runs until the coordinator is closed. It fails the assignments of workers that have left their group.
// It fails all assignments if the cluster stays unreachable, or if this process is no longer the coordinator.
func (c *Coordinator) monitorGroups() {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	everyAssignment := func(*assignment) bool { return true }
	lastContact := time.Now()
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-tick.C:
		}
		group, err := c.describeGroup(c.ctx, c.workerGroup())
		switch {
		case err == nil:
			lastContact = time.Now()
		case time.Since(lastContact) > sessionTimeout+rebalanceTimeout:
			c.finishWhere(fmt.Errorf("the topic's cluster is unreachable: %w", err), everyAssignment)
		default:
			continue
		}
		if !c.owns(reportsPartition) || c.memberID() != c.runID {
			c.finishWhere(errors.New("another coordinator has taken over"), everyAssignment)
		}
		c.finishWhere(errors.New("the worker left the group or died"), func(a *assignment) bool {
			return err == nil && !slices.ContainsFunc(group.Members, func(m kadm.DescribedGroupMember) bool {
				return m.MemberID == a.memberID
			})
		})
	}
}

// finishWhere ends, with the given error, each accepted assignment for which the match function returns true.
func (c *Coordinator) finishWhere(err error, match func(*assignment) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.assignments {
		if a.memberID != "" && match(a) {
			a.finish(err)
		}
	}
}

// Close ends the run, so that the next coordinator can begin. Workers drop their remaining assignments when they
// notice. Before calling Close, close the [fleet.Workers] that [Coordinator.Give] returned.
func (c *Coordinator) Close() {
	c.cancel()
	c.goroutines.Wait()
	c.close()
}
