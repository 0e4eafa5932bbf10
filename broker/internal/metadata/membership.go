package metadata

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// JoinOptions holds Kafka's broker.heartbeat.interval.ms and broker.session.timeout.ms.
type JoinOptions struct {
	Heartbeat time.Duration // interval between heartbeats
	Session   time.Duration // a broker without a heartbeat for this long is fenced
}

// member maintains a broker's membership in its cluster. It sends heartbeats, reads those of the other brokers, and
// fences brokers that send none.
//
// A heartbeat is a record in a separate topic, and each reader times it by its own clock. A partitioned broker can
// neither read nor write, so it fences only itself. It counts its session from when it sent its last acknowledged
// heartbeat, so it fences itself before any other broker fences it. Heartbeats alone are not enough: the broker must
// also be able to read the log. Otherwise it would keep serving with stale metadata for as long as its heartbeats get
// through.
type member struct {
	store *Store
	kafka *kafkaClient // a separate client, so that a heartbeat never waits behind a large change
	topic string
	JoinOptions

	id          int32
	incarnation string
	ctx         context.Context // cancelled by stop
	stop        func()          // stops the heartbeats and the session timer, and closes the client
	workers     sync.WaitGroup
	wake        chan struct{} // makes run call maintainMembership without waiting for the heartbeat interval
	fenced      atomic.Bool

	mu             sync.Mutex  // guards the fields below
	self           Broker      // the registration that this broker should have in the log
	sessionTimer   *time.Timer // fires when the session expires
	sessionExpired bool        // the session has expired and has not been renewed
	expiredAt      time.Time   // when the session last expired
	// set while the broker is joining or leaving; keeps updateFenced from logging and from waking run
	quiet bool

	// The fields below are used only by the goroutine that calls maintainMembership: at first the caller of Join, and
	// afterwards the goroutine of run.
	heartbeatOffset int64                     // offset of the next heartbeat to read; -1 means the end of the topic
	lastHeartbeats  map[brokerEpoch]time.Time // when each broker's last heartbeat was read
	lastPoll        time.Time                 // when the heartbeat topic was last read
}

// heartbeatFormat is the first byte of a heartbeat. The broker's ID and epoch follow as varints.
const heartbeatFormat = 0

// brokerEpoch identifies the registration that a heartbeat belongs to.
type brokerEpoch struct {
	id    int32
	epoch int64
}

// Join registers the broker and maintains its membership until [Store.Leave] or Close. It sends heartbeats, fences
// brokers that send none, and registers again after this broker was fenced and has caught up. Join returns once the
// broker is registered. If an earlier incarnation of the broker still counts as alive, Join first waits for that
// session to expire. It returns [ErrLevel] if the broker does not support the cluster's metadata.version.
func (s *Store) Join(ctx context.Context, b Broker, o JoinOptions) error {
	switch {
	case s.log.remote == nil:
		return errors.New("join cluster: the metadata log is private")
	case b.ID != s.node:
		return fmt.Errorf("join cluster: broker %d with the store of broker %d", b.ID, s.node)
	case o.Heartbeat <= 0 || o.Session <= o.Heartbeat:
		return fmt.Errorf("join cluster: invalid session timeout %v for heartbeat interval %v", o.Session, o.Heartbeat)
	}
	client, err := s.log.remote.connect()
	if err != nil {
		return fmt.Errorf("join cluster: %w", err)
	}
	throttling := &throttleWarning{log: s.logger}
	client.onResponse = throttling.observe
	m := &member{
		store: s, kafka: client, topic: s.log.heartbeatTopic(), JoinOptions: o,
		id: b.ID, incarnation: b.Incarnation,
		wake: make(chan struct{}, 1), self: b, quiet: true,
		heartbeatOffset: -1, lastHeartbeats: map[brokerEpoch]time.Time{},
	}
	var cancel context.CancelFunc
	m.ctx, cancel = context.WithCancel(s.ctx)
	m.stop = sync.OnceFunc(func() {
		cancel()
		m.sessionTimer.Stop()
		m.workers.Wait()
		m.kafka.client.Close()
	})
	m.fenced.Store(true)
	m.sessionTimer = time.AfterFunc(o.Session, m.expireSession)
	if !s.member.CompareAndSwap(nil, m) {
		m.stop()
		return errors.New("join cluster: this broker has joined already")
	}
	client.copyIdentityFrom(s.log.kafka)
	if err := m.join(ctx); err != nil {
		s.member.Store(nil)
		m.stop()
		return fmt.Errorf("join cluster: %w", err)
	}
	m.workers.Go(m.run)
	return nil
}

// join calls maintainMembership until the broker is registered and unfenced. It gives up if ctx ends, the store stops,
// or the registration is invalid or does not support the cluster's metadata.version.
func (m *member) join(ctx context.Context) error {
	var lastErr error // error of the last attempt that ctx did not interrupt
	for {
		err := m.maintainMembership(ctx)
		if err == nil && !m.fenced.Load() {
			m.mu.Lock()
			m.quiet = false // the broker has joined
			m.mu.Unlock()
			return nil
		}
		if errors.Is(err, ErrLevel) || errors.Is(err, ErrInvalid) {
			return err
		}
		if stopErr := m.store.stopErr(); stopErr != nil {
			return stopErr
		}
		if ctx.Err() != nil {
			return errors.Join(ctx.Err(), cmp.Or(lastErr, err))
		}
		if lastErr == nil && err != nil {
			m.store.logger.Warn("waiting to join the cluster", slog.Any("error", err))
		}
		lastErr = err
		sleep(ctx, min(m.Heartbeat, time.Second))
	}
}

// run calls maintainMembership once per heartbeat interval, and immediately if the broker loses its registration.
func (m *member) run() {
	tick := time.NewTicker(m.Heartbeat)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-m.wake:
		case <-m.ctx.Done():
			return
		}
		err := m.maintainMembership(m.ctx)
		if m.ctx.Err() != nil {
			return
		}
		var rejected *RejectedError
		switch {
		// Only log the rejection, because the next iteration tries again.
		case errors.As(err, &rejected), errors.Is(err, ErrDuplicateBroker):
			m.store.logger.Warn("the cluster rejected this broker", slog.Any("error", err))
		case err != nil:
			m.store.health.recordFailure(opHeartbeat, err)
		default:
			m.store.health.recordSuccess(opHeartbeat)
		}
	}
}

// maintainMembership does the work of one heartbeat interval. It sends a heartbeat if this broker is registered, reads
// the heartbeats of the other brokers, and fences the silent brokers. If this broker is fenced, or its registration is
// missing or outdated, it then catches up with the log and registers if needed. Finally it renews the session. It stops
// at the first error.
func (m *member) maintainMembership(ctx context.Context) error {
	// One call may take a third of the session. That leaves time for another call, perhaps on a new connection, before
	// the session expires.
	ctx, cancel := context.WithTimeout(ctx, m.Session/3)
	defer cancel()
	sessionStart := time.Now()
	if err := m.waitForRecentLogRead(ctx); err != nil {
		return err
	}
	registration, registered := m.registration()
	if err := m.exchangeHeartbeats(ctx, registration, registered); err != nil {
		return err
	}
	if err := m.fenceSilentBrokers(ctx, registered); err != nil {
		return err
	}
	m.mu.Lock()
	self := m.self
	m.mu.Unlock()
	registrationCurrent := registered && registration.sameRegistration(self)
	if registrationCurrent && !m.fenced.Load() {
		// While reads of the log fail, the session counts from the last successful read, not from the heartbeat.
		if readAt := m.store.health.upToDateAt(); readAt.Before(sessionStart) {
			sessionStart = readAt
		}
		m.renewSession(sessionStart)
		return nil
	}
	if err := m.catchUp(ctx); err != nil {
		return err
	}
	if !registrationCurrent {
		if err := m.register(ctx, self); err != nil {
			return err
		}
	}
	m.renewSession(sessionStart)
	return nil
}

// waitForRecentLogRead blocks while the log has been unreadable for a session or longer. That holds back the heartbeat,
// so that the other brokers also fence a broker that cannot read the log.
func (m *member) waitForRecentLogRead(ctx context.Context) error {
	for {
		silence := time.Since(m.store.health.upToDateAt())
		if silence < m.Session {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("heartbeat skipped: the metadata log has not been read for %v: %w",
				silence.Round(time.Second), ctx.Err())
		}
		sleep(ctx, 10*time.Millisecond)
	}
}

// exchangeHeartbeats sends a heartbeat, if the broker is registered, and reads the heartbeats of the other brokers. If
// the heartbeat topic is missing or was replaced while the log still exists, it creates or adopts a new heartbeat
// topic, since old heartbeats are not needed. It still returns an error then, because no heartbeats were exchanged.
func (m *member) exchangeHeartbeats(ctx context.Context, registration Broker, registered bool) error {
	var err error
	if registered {
		value := []byte{heartbeatFormat}
		value = binary.AppendVarint(value, int64(registration.ID))
		value = binary.AppendVarint(value, registration.Epoch)
		_, err = m.kafka.produce(ctx, m.topic, [][]byte{value}, m.Session/3)
	}
	if err == nil {
		err = m.readHeartbeats(ctx)
	}
	topicLost := errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID) ||
		errors.As(err, new(permanentError))
	if !topicLost {
		return err
	}
	// Check that the log still exists.
	m.kafka.invalidateLeader(m.store.log.topic)
	if _, err := m.kafka.findLeader(ctx, m.store.log.topic); err != nil {
		return err
	}
	m.kafka.forgetTopic(m.topic)
	m.heartbeatOffset = -1 // continue at the end of the new topic
	if createErr := m.store.log.ensureTopic(ctx, m.store.logger, m.topic, heartbeatTopicConfigs()); createErr != nil {
		return createErr
	}
	return fmt.Errorf("topic %s was re-created", m.topic)
}

// register appends this broker's registration, unless another incarnation is registered and unfenced.
func (m *member) register(ctx context.Context, self Broker) error {
	// Check first, because the log would reject the entry but still store it.
	if existing, ok := m.store.Image().liveBroker(m.id); ok && existing.Incarnation != m.incarnation {
		return fmt.Errorf("broker %d %w: %s", m.id, ErrDuplicateBroker, existing.Incarnation)
	}
	return m.store.Append(ctx, RegisterBroker{Broker: self})
}

// registration returns the image's registration for this broker's ID. The second result reports whether it exists, is
// unfenced and belongs to this incarnation.
func (m *member) registration() (Broker, bool) {
	b, ok := m.store.Image().liveBroker(m.id)
	return b, ok && b.Incarnation == m.incarnation
}

// readHeartbeats reads the heartbeat topic up to its end, and updates lastHeartbeats.
func (m *member) readHeartbeats(ctx context.Context) error {
	if time.Since(m.lastPoll) > m.Session/2 {
		// After a long gap in reading, it is unknown which brokers were silent. Forgetting their heartbeats restarts
		// their sessions.
		clear(m.lastHeartbeats)
	}
	for {
		if m.heartbeatOffset < 0 {
			end, err := m.kafka.listOffset(ctx, m.topic, latestOffset)
			if err != nil {
				return err
			}
			m.heartbeatOffset = end
		}
		records, end, err := m.kafka.fetch(ctx, m.topic, m.heartbeatOffset, 0)
		// Retention has deleted the next heartbeat to read, so continue at the end of the topic.
		if errors.Is(err, kerr.OffsetOutOfRange) {
			m.heartbeatOffset = -1
			continue
		}
		if err != nil {
			return err
		}
		now := time.Now()
		for _, r := range records {
			m.heartbeatOffset = r.Offset + 1
			body := reader{buf: r.Value}
			format, id, epoch := body.byte(), body.int32(), body.varint()
			if format == heartbeatFormat && !body.failed {
				m.lastHeartbeats[brokerEpoch{id, epoch}] = now
			}
		}
		if m.heartbeatOffset >= end || len(records) == 0 {
			m.lastPoll = now
			return nil
		}
	}
}

// fenceSilentBrokers fences the brokers that have sent no heartbeat for a session. The live broker with the lowest ID
// acts first, and the others wait half a session longer. A broker fences an earlier incarnation of itself after one
// session. Until it is registered, it fences no other broker, because another live process may have its ID.
func (m *member) fenceSilentBrokers(ctx context.Context, registered bool) error {
	now := time.Now()
	lastSeen := map[brokerEpoch]time.Time{}
	lowestLiveID := m.id
	var unfenced []Broker
	for _, b := range m.store.Image().Brokers() {
		isSelf := b.ID == m.id && b.Incarnation == m.incarnation
		if b.Fenced || isSelf {
			continue
		}
		key := brokerEpoch{b.ID, b.Epoch}
		last, ok := m.lastHeartbeats[key]
		if !ok {
			last = now // no heartbeat seen yet, so its session starts now
		}
		lastSeen[key] = last
		unfenced = append(unfenced, b)
		if now.Sub(last) < m.Session {
			lowestLiveID = min(lowestLiveID, b.ID)
		}
	}
	m.lastHeartbeats = lastSeen
	peerTimeout := m.Session
	if lowestLiveID != m.id {
		peerTimeout += m.Session / 2
	}
	for _, b := range unfenced {
		silence := now.Sub(lastSeen[brokerEpoch{b.ID, b.Epoch}])
		limit := peerTimeout
		switch {
		case b.ID == m.id: // an earlier incarnation of this broker
			limit = m.Session
		case !registered:
			continue
		}
		if silence < limit {
			continue
		}
		if err := m.fence(ctx, b, silence); err != nil {
			return err
		}
	}
	return nil
}

// fence appends a FenceBroker record for b, and logs for how long b was silent. It is not an error if b is already
// fenced, or no longer has this registration.
func (m *member) fence(ctx context.Context, b Broker, silence time.Duration) error {
	err := m.store.Append(ctx, FenceBroker{ID: b.ID, Epoch: b.Epoch})
	switch {
	case errors.Is(err, ErrNotFound):
		return nil
	case err == nil:
		m.store.logger.Warn("fenced broker after missed heartbeats",
			slog.Int("broker", int(b.ID)), slog.Duration("silent", silence))
	}
	return err
}

// catchUp waits until the image has reached the log's current end, and the log has been read since the session last
// expired.
func (m *member) catchUp(ctx context.Context) error {
	m.mu.Lock()
	expiredAt := m.expiredAt
	m.mu.Unlock()
	m.kafka.invalidateLeader(m.store.log.topic) // forces a check of the cluster ID before the end offset is trusted
	end, err := m.kafka.listOffset(ctx, m.store.log.topic, latestOffset)
	if err != nil {
		return err
	}
	for m.store.Image().offset < end || m.store.health.lastRead().Before(expiredAt) {
		if ctx.Err() != nil {
			return fmt.Errorf("metadata log has entries up to %d and %d are applied, last read %v ago: %w",
				end, m.store.Image().offset, time.Since(m.store.health.lastRead()).Round(time.Millisecond), ctx.Err())
		}
		sleep(ctx, 10*time.Millisecond)
	}
	return nil
}

// renewSession starts a new session that counts from sessionStart, and unfences the broker if the broker is registered.
// It does nothing if the new session would already be over, or if the last session has expired and the log has not been
// read since.
func (m *member) renewSession(sessionStart time.Time) {
	m.mu.Lock()
	remaining := m.Session - time.Since(sessionStart)
	if remaining <= 0 || m.sessionExpired && m.store.health.lastRead().Before(m.expiredAt) {
		m.mu.Unlock()
		return
	}
	m.sessionExpired = false
	m.sessionTimer.Reset(remaining)
	m.mu.Unlock()
	m.updateFenced()
}

// expireSession fences the broker locally. It runs when the session timer fires.
func (m *member) expireSession() {
	m.mu.Lock()
	m.sessionExpired = true
	m.expiredAt = time.Now()
	m.mu.Unlock()
	m.updateFenced()
}

// updateFenced recomputes whether the broker is fenced. Unless m.quiet is set, it wakes run if the broker must register
// again, and logs a change of the state.
func (m *member) updateFenced() {
	m.mu.Lock()
	defer m.mu.Unlock()
	_, registered := m.registration()
	fenced := m.sessionExpired || !registered
	wasFenced := m.fenced.Swap(fenced)
	if m.quiet {
		return
	}
	if !registered { // also without a change: one image can hold a registration and its removal
		select {
		case m.wake <- struct{}{}:
		default:
		}
	}
	switch {
	case fenced == wasFenced:
	case !fenced:
		m.store.logger.Info("this broker is no longer fenced")
	case !registered:
		m.store.logger.Warn("this broker is fenced in the cluster's metadata", slog.Bool("fenced", true))
	default:
		m.store.logger.Warn("this broker is fenced: no heartbeat was acknowledged within the session timeout",
			slog.Bool("fenced", true), slog.Duration("session", m.Session))
	}
}

// Reregister updates this broker's registration, for example its listeners. If the broker is fenced in the log,
// Reregister writes nothing and returns nil. If the write fails, it returns the error. In both cases the heartbeat
// goroutine writes the update later. Reregister also returns an error if the broker has not joined a cluster.
func (s *Store) Reregister(ctx context.Context, b Broker) error {
	m := s.member.Load()
	if m == nil {
		return errors.New("register broker again: it has not joined a cluster")
	}
	m.mu.Lock()
	b.ID, b.Incarnation = m.id, m.incarnation
	m.self = b
	_, registered := m.registration()
	m.mu.Unlock()
	if !registered {
		return nil
	}
	if err := s.Append(ctx, RegisterBroker{Broker: b}); err != nil {
		return fmt.Errorf("register broker again: %w", err)
	}
	return nil
}

// Leave undoes [Store.Join]. It stops the heartbeats and appends a FenceBroker record, so that the other brokers need
// not wait for the session to expire. It does nothing if the broker has not joined.
func (s *Store) Leave(ctx context.Context) error {
	m := s.member.Load()
	if m == nil {
		return nil
	}
	m.mu.Lock()
	m.quiet = true // the fencing is intended, so do not log it
	m.mu.Unlock()
	m.stop()
	b, registered := m.registration()
	if !registered {
		return nil
	}
	if err := s.Append(ctx, FenceBroker{ID: b.ID, Epoch: b.Epoch}); err != nil && !errors.Is(err, ErrNotFound) {
		return fmt.Errorf("leave cluster: %w", err)
	}
	return nil
}
