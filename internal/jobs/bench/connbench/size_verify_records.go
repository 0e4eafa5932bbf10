package connbench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	// The broker is paused until the producers have filled their sockets. After 9 s it would be fenced.
	shortestPause = 3 * time.Second
	longestPause  = 8 * time.Second
	// recordTimeout is the timeout of the clients' own steps. It never ends a phase: [stallTimeout] does that.
	recordTimeout = time.Hour
)

// recordClients fill the limit. Each produces one record and then fetches it, so the bytes that they move are known in
// advance. Their fleet runs in this process, which has the same file descriptor limit as the lab's broker.
type recordClients struct {
	*verifier

	fleet   *fleet.Fleet
	ids     []int   // of the fleet's clients that are up
	offsets []int64 // of each client's record
	running sync.WaitGroup
}

// runRecords runs the phases of the producers and of the consumers.
func (v *verifier) runRecords(ctx context.Context) error {
	f, err := fleet.New(recordTimeout)
	if err != nil {
		return err
	}
	c := &recordClients{verifier: v, fleet: f, offsets: make([]int64, v.size.Proposal)}
	ctx, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		_ = f.Close() // ends the requests in flight; a failure to reset a connection says nothing about the broker
		c.running.Wait()
	}()
	if err := c.runPhase(ctx, "producers", c.produce); err != nil {
		return err
	}
	return c.runPhase(ctx, "consumers", c.consume)
}

func (c *recordClients) runPhase(ctx context.Context, name string, load func(context.Context, *round) error) error {
	c.startPhase(name, c.size.Proposal)
	start := time.Now()
	r := &round{since: machine.ReadSample()}
	err := load(ctx, r)
	if err == nil {
		err = cmp.Or(c.awaitRound(ctx, r), r.weakness)
	}
	return c.addPhase(VerifyPhase{
		Name: name, Clients: c.size.Proposal, Admitted: c.connected, Served: int(r.served.Load()),
		Seconds: time.Since(start).Seconds(), RecordBytes: r.bytes.Load(),
	}, err)
}

// produce fills the limit, and lets all clients send their record while the broker is paused. When it resumes, it finds
// a request on every connection.
func (c *recordClients) produce(ctx context.Context, r *round) error {
	err := c.fillLimit(ctx)
	if err == nil {
		err = c.createTopic(ctx)
	}
	if err != nil {
		return err
	}
	var sending atomic.Int64
	send := func() {
		c.startRound(ctx, r, func(i int) (produceErr error) {
			broker := countingConnection{c.connection(i), &sending}
			c.offsets[i], produceErr = produceBatch(ctx, broker, c.records.batch)
			return produceErr
		})
	}
	if c.options.Pause == nil {
		send()
		return nil
	}
	c.startPhase("producers, with the broker paused", c.size.Proposal)
	defer c.startPhase("producers, awaiting responses", c.size.Proposal)
	sentInPause := 0
	err = c.options.Pause(ctx, func() {
		start := time.Now()
		send()
		poll(ctx, longestPause-time.Since(start), sampleEvery, func() bool {
			sentInPause = int(sending.Load())
			return sentInPause >= len(c.ids) && time.Since(start) >= shortestPause
		})
	})
	if err == nil && sentInPause < len(c.ids) {
		r.weakness = fmt.Errorf("only %s of %s connections began to send within the pause of %v, so the broker met no full "+
			"burst: lower --record-size, or use more CPUs", number(sentInPause), number(len(c.ids)), longestPause)
	}
	return err
}

// consume lets all clients fetch their record.
func (c *recordClients) consume(ctx context.Context, r *round) error {
	c.startRound(ctx, r, func(i int) error {
		return fetchBatch(ctx, c.connection(i), c.offsets[i], len(c.records.batch))
	})
	return nil
}

// fillLimit opens as many connections as the limit allows. The broker admits them as it notices that the storm's
// clients have left.
func (c *recordClients) fillLimit(ctx context.Context) error {
	g := c.options.group(&c.options.Targets[0], nil, c.size.Proposal)
	g.KeepAlive = c.records.keepAlive
	source := fleet.Loopback(netip.Prefix{})
	if len(c.options.Sources) > 0 {
		var err error
		if source, err = c.options.resolve(c.options.Sources[0]); err != nil {
			return err
		}
	}
	g.Source = javaSockets{source}
	r := &round{since: machine.ReadSample()}
	c.running.Go(func() {
		r.fail(c.fleet.Add(ctx, fleet.Plan{Groups: []fleet.Group{g}, Parallel: c.options.Parallel}))
	})
	err := c.await(ctx, "admitted", stallTimeout, func() (int, error) {
		progress := c.fleet.Progress()
		c.connected = progress.Up
		if progress.Failed > 0 {
			r.fail(c.fleet.FirstError())
		}
		return progress.Up, c.judgeFailure(r)
	})
	up := c.fleet.Up()
	for i := range up {
		c.ids = append(c.ids, up[i].ID)
	}
	if err == nil && len(c.ids) < c.size.Proposal {
		return c.blame("an admitted client lost its connection", r.since)
	}
	return err
}

// createTopic creates the topic, and waits until the broker accepts records for it.
func (c *recordClients) createTopic(ctx context.Context) error {
	r := &round{since: machine.ReadSample()}
	c.running.Go(func() {
		err := createRecordTopic(ctx, c.connection(0))
		if err == nil {
			err = retry(ctx, r, func() error {
				_, produceErr := produceBatch(ctx, c.connection(0), c.records.batch)
				return produceErr
			})
		}
		if err != nil {
			r.fail(fmt.Errorf("create topic %s: %w", recordTopic, err))
			return
		}
		r.served.Store(int64(c.size.Proposal))
	})
	return c.await(ctx, "given a topic", stallTimeout, func() (int, error) { return int(r.served.Load()), r.failure() })
}

func (c *recordClients) connection(i int) fleetConnection { return fleetConnection{c.fleet, c.ids[i]} }

// round is one request of each client.
type round struct {
	since         machine.Sample
	served, bytes atomic.Int64
	err           atomic.Pointer[error] // the first that a client did not retry
	retried       atomic.Pointer[error] // the latest that a client retried
	// weakness says why the load was too weak to prove anything. A broker that fails under it has still failed.
	weakness error
}

// fail records err, unless it is nil or is not the first.
func (r *round) fail(err error) {
	if err != nil {
		r.err.CompareAndSwap(nil, &err)
	}
}

func (r *round) failure() error {
	if err := r.err.Load(); err != nil {
		return *err
	}
	return nil
}

// startRound calls request for all clients at once. It returns when each call has begun.
func (c *recordClients) startRound(ctx context.Context, r *round, request func(client int) error) {
	var begun sync.WaitGroup
	begun.Add(len(c.ids))
	for i := range c.ids {
		c.running.Go(func() {
			begun.Done()
			if err := retry(ctx, r, func() error { return request(i) }); err != nil {
				r.fail(err)
				return
			}
			r.bytes.Add(int64(len(c.records.batch)))
			r.served.Add(1)
		})
	}
	begun.Wait()
}

// retry repeats a request after a retriable error code, as Kafka's clients do.
func retry(ctx context.Context, r *round, request func() error) error {
	const backoff = 250 * time.Millisecond
	for {
		err := request()
		if !kerr.IsRetriable(err) || wait.Sleep(ctx, backoff) != nil {
			return err
		}
		r.retried.Store(&err)
	}
}

// awaitRound waits until every client has been served, and has kept its connection.
func (c *recordClients) awaitRound(ctx context.Context, r *round) error {
	return c.await(ctx, "served", stallTimeout, func() (int, error) {
		served := int(r.served.Load())
		if retried := r.retried.Load(); retried != nil {
			c.lastError = (*retried).Error()
		}
		if c.fleet.Progress().Failed > 0 {
			r.fail(c.fleet.FirstError())
		}
		return served, c.judgeFailure(r)
	})
}

// judgeFailure returns the error with which a round ends, or nil if no client has failed. An error code or a lost
// connection is the broker's fault. A shortage on the clients' side is not.
func (c *recordClients) judgeFailure(r *round) error {
	err := r.failure()
	if _, isCode := errors.AsType[*kerr.Error](err); isCode {
		return brokerError{fmt.Errorf("the broker responded with an error: %w", err)}
	}
	if client, ok := errors.AsType[*fleet.ClientError](err); ok && client.Outcome != fleet.Shortage {
		c.lastError = err.Error()
		return c.blame("a client lost its connection", r.since)
	}
	return err
}
