package quota

import (
	"math"
	"net/netip"
	"slices"
	"time"
)

// javaStat is a line-for-line port of Kafka's SampledStat, which sums values like WindowedSum.
type javaStat struct {
	samples  int
	windowMs int64
	all      []javaSample
	current  int
}

type javaSample struct {
	value                            float64
	eventCount, startTime, lastEvent int64
}

func (s *javaStat) record(value float64, now int64) {
	if len(s.all) == 0 {
		s.all = append(s.all, javaSample{startTime: now, lastEvent: now})
	}
	if now-s.all[s.current].startTime >= s.windowMs {
		s.current = (s.current + 1) % (s.samples + 1)
		if s.current >= len(s.all) {
			s.all = append(s.all, javaSample{})
		}
		s.all[s.current] = javaSample{startTime: now, lastEvent: now}
	}
	s.all[s.current].value += value
	s.all[s.current].eventCount++
	s.all[s.current].lastEvent = now
}

func (s *javaStat) purge(now int64) {
	for i := range s.all {
		if now-s.all[i].lastEvent >= int64(s.samples)*s.windowMs {
			s.all[i] = javaSample{startTime: now, lastEvent: now}
		}
	}
}

// rate is a port of Kafka's Rate.measure. It also returns the period, in milliseconds, over which it measured.
func (s *javaStat) rate(nowMs int64) (perSecond float64, windowSize int64) {
	s.purge(nowMs)
	if len(s.all) == 0 {
		s.all = append(s.all, javaSample{startTime: nowMs, lastEvent: nowMs})
	}
	total, oldest := 0.0, int64(math.MaxInt64)
	for _, sample := range s.all {
		total += sample.value
		oldest = min(oldest, sample.startTime)
	}
	elapsed := nowMs - oldest
	if wholeSamples, minSamples := elapsed/s.windowMs, int64(s.samples-1); wholeSamples < minSamples {
		elapsed += (minSamples - wholeSamples) * s.windowMs
	}
	elapsed = max(elapsed, 1)
	return total / (float64(elapsed) / 1000), elapsed
}

// throttleMs records one event and returns the delay in milliseconds. It is a port of Kafka's Sensor.record and
// QuotaUtils.boundedThrottleTime.
func (s *javaStat) throttleMs(limit int, nowMs int64) int64 {
	s.record(1, nowMs)
	value, windowSize := s.rate(nowMs)
	if value <= float64(limit) {
		return 0
	}
	exact := (value - float64(limit)) / float64(limit) * float64(windowSize)
	return int64(min(math.Floor(exact+0.5), float64(s.windowMs)))
}

// avg returns the average of the recorded values, or NaN if there are none. It is a port of Kafka's Avg.combine.
func (s *javaStat) avg(nowMs int64) float64 {
	s.purge(nowMs)
	total, count := 0.0, int64(0)
	for _, sample := range s.all {
		total += sample.value
		count += sample.eventCount
	}
	if count == 0 {
		return math.NaN()
	}
	return total / float64(count)
}

// clone returns a copy to read from, because reading purges samples, as in Kafka.
func (s *javaStat) clone() *javaStat {
	c := *s
	c.all = slices.Clone(s.all)
	return &c
}

// reference is a slow, simple model that Connections is compared with. It recomputes every count on demand, and its
// clock moves only in advanceTime.
type reference struct {
	now       time.Time
	start     time.Time
	window    Window
	config    Config
	ipDefault int
	ipRates   map[netip.Addr]int
	listeners map[string]*refListener
	conns     []*refConn
	waiting   []*refConn
	created   javaStat
	sensors   map[netip.Addr]*refSensor
}

type refListener struct {
	name                          string
	tls                           bool
	created, throttle, ipThrottle javaStat
	blocked                       time.Duration
}

type refSensor struct {
	javaStat
	last int64
}

// refConn is the reference model's record of a connection, which may be waiting, open or ended.
type refConn struct {
	listener  *refListener
	addr      netip.Addr
	since     time.Time
	delay     time.Duration
	rateLimit Limit
	onBroker  bool // the connection was recorded on the broker's creation rate
	claimed   bool

	outcome outcome
	waited  Waited
	actual  *attempt
}

type outcome string

const (
	waits     outcome = "waits"
	isOpen    outcome = "open"
	isMany    outcome = "many"
	isHeld    outcome = "held"
	isGone    outcome = "no listener"
	isAborted outcome = "aborted"
)

func newReference(w Window, c Config) *reference {
	w = w.withDefaults()
	m := &reference{
		now: time.Now(), start: time.Now(), window: w, config: c, ipDefault: Unlimited,
		listeners: map[string]*refListener{}, sensors: map[netip.Addr]*refSensor{},
	}
	m.created = m.stat()
	return m
}

func (m *reference) stat() javaStat {
	return javaStat{samples: m.window.Samples, windowMs: m.window.Size.Milliseconds()}
}

func (m *reference) ms() int64 { return m.now.Sub(m.start).Milliseconds() }

func count(conns []*refConn, which func(c *refConn) bool) (n int) {
	for _, c := range conns {
		if which(c) {
			n++
		}
	}
	return n
}

func all(*refConn) bool         { return true }
func isTLS(c *refConn) bool     { return c.listener.tls }
func isClaimed(c *refConn) bool { return c.claimed }

func (m *reference) protected(l *refListener) bool {
	return l.name == m.config.InterBroker && len(m.listeners) > 1
}

func (m *reference) limits(l *refListener) ListenerConfig {
	if c, ok := m.config.Listeners[l.name]; ok {
		return c
	}
	return ListenerConfig{Unlimited, Unlimited}
}

// blockingLimit returns the limit that leaves no free slot on l, or None.
func (m *reference) blockingLimit(l *refListener) Limit {
	if count(m.conns, func(c *refConn) bool { return c.listener == l }) >= m.limits(l).MaxConnections {
		return ListenerMaxConnections
	}
	if m.protected(l) {
		return None
	}
	if count(m.conns, all) >= m.config.MaxConnections {
		return MaxConnections
	}
	if l.tls && count(m.conns, isTLS) >= m.config.MaxSSLConnections {
		return MaxSSLConnections
	}
	return None
}

func (m *reference) ipRate(addr netip.Addr) int {
	if r, ok := m.ipRates[addr]; ok {
		return r
	}
	return m.ipDefault
}

func (m *reference) perIP(addr netip.Addr) int {
	if n, ok := m.config.PerIP[addr]; ok {
		return n
	}
	return m.config.MaxPerIP
}

// connect models a new connection. It returns nil for an unknown listener.
func (m *reference) connect(name string, addr netip.Addr) *refConn {
	l := m.listeners[name]
	if l == nil {
		return nil
	}
	c := &refConn{listener: l, addr: addr, since: m.now, outcome: waits}
	brokerDelay := int64(0)
	if c.onBroker = !m.protected(l); c.onBroker {
		brokerDelay = m.created.throttleMs(m.config.CreationRate, m.ms())
	}
	listenerDelay := l.created.throttleMs(m.limits(l).CreationRate, m.ms())
	delay := max(brokerDelay, listenerDelay)
	if delay > 0 {
		l.throttle.record(float64(delay), m.ms())
		c.rateLimit = ConnectionRate
		if listenerDelay > brokerDelay {
			c.rateLimit = ListenerConnectionRate
		}
	}
	c.delay = time.Duration(delay) * time.Millisecond
	m.waiting = append(m.waiting, c)
	m.admitWaiters()
	return c
}

// recordBlockingLimits stores the limit that leaves each waiter no free slot. It runs before every change.
func (m *reference) recordBlockingLimits() {
	for _, c := range m.waiting {
		if !m.now.Before(c.since.Add(c.delay)) && m.blockingLimit(c.listener) != None {
			c.waited.Limit = m.blockingLimit(c.listener)
		}
	}
}

// admitWaiters admits waiters one at a time, until none can proceed. After each admission it starts again with the
// first waiter.
func (m *reference) admitWaiters() {
	for i := 0; i < len(m.waiting); i++ {
		c := m.waiting[i]
		if m.now.Before(c.since.Add(c.delay)) || m.blockingLimit(c.listener) != None {
			continue
		}
		m.waiting = slices.Delete(m.waiting, i, i+1)
		m.admit(c)
		i = -1
	}
}

func (m *reference) admit(c *refConn) {
	c.listener.blocked += m.now.Sub(c.since)
	if limit := m.ipRate(c.addr); limit != Unlimited {
		s := m.sensors[c.addr]
		if s == nil || m.ms()-s.last > 3_600_000 {
			s = &refSensor{javaStat: m.stat()}
			m.sensors[c.addr] = s
		}
		s.last = m.ms()
		if delay := s.throttleMs(limit, m.ms()); delay > 0 {
			s.record(-1, m.ms())
			c.listener.created.record(-1, m.ms())
			c.listener.ipThrottle.record(float64(delay), m.ms())
			if c.onBroker {
				m.created.record(-1, m.ms())
			}
			m.end(c, isHeld)
			return
		}
	}
	before := count(m.conns, func(o *refConn) bool { return o.addr == c.addr })
	m.conns = append(m.conns, c)
	if before >= m.perIP(c.addr) {
		m.end(c, isMany)
		return
	}
	m.end(c, isOpen)
}

// end ends the wait of a connection with outcome o, and computes the expected Waited value.
func (m *reference) end(c *refConn, o outcome) {
	c.outcome = o
	spent := m.now.Sub(c.since)
	if c.waited.Limit == None {
		c.waited = Waited{Rate: spent, Limit: c.rateLimit}
		return
	}
	c.waited.Rate = min(spent, c.delay)
	c.waited.Slot = spent - c.waited.Rate
}

func (m *reference) abort(c *refConn, o outcome) {
	m.recordBlockingLimits()
	m.waiting = slices.DeleteFunc(m.waiting, func(w *refConn) bool { return w == c })
	m.end(c, o)
}

func (m *reference) release(c *refConn) {
	m.recordBlockingLimits()
	m.conns = slices.DeleteFunc(m.conns, func(o *refConn) bool { return o == c })
	m.admitWaiters()
}

func (m *reference) configure(c Config) {
	m.recordBlockingLimits()
	m.config = c
	m.admitWaiters()
}

func (m *reference) addListener(name string, tls bool) {
	m.drop(name)
	average := javaStat{samples: 2, windowMs: 30_000}
	m.listeners[name] = &refListener{name: name, tls: tls, created: m.stat(), throttle: average, ipThrottle: average}
	m.admitWaiters()
}

func (m *reference) removeListener(name string) {
	m.drop(name)
	m.admitWaiters()
}

func (m *reference) drop(name string) {
	m.recordBlockingLimits()
	for _, c := range slices.Clone(m.waiting) {
		if c.listener == m.listeners[name] {
			m.abort(c, isGone)
		}
	}
	delete(m.listeners, name)
}

// advanceTime advances the clock by d, stopping at the end of each delay.
func (m *reference) advanceTime(d time.Duration) {
	target := m.now.Add(d)
	for {
		next := target
		for _, c := range m.waiting {
			if delayEnd := c.since.Add(c.delay); delayEnd.After(m.now) && delayEnd.Before(next) {
				next = delayEnd
			}
		}
		m.now = next
		m.recordBlockingLimits()
		m.admitWaiters()
		if next.Equal(target) {
			return
		}
	}
}

// exceeded returns the limit that requires evicting a connection of l, or None.
func (m *reference) exceeded(l *refListener, tls bool) Limit {
	unclaimed := slices.DeleteFunc(slices.Clone(m.conns), isClaimed)
	switch {
	case m.protected(l):
		return None
	case len(unclaimed) > m.config.MaxConnections:
		return MaxConnections
	case tls && count(unclaimed, isTLS) > m.config.MaxSSLConnections:
		return MaxSSLConnections
	}
	return None
}

// excess returns the number of unclaimed connections above the limits.
func (m *reference) excess() int {
	unclaimed := slices.DeleteFunc(slices.Clone(m.conns), isClaimed)
	return max(0, len(unclaimed)-m.config.MaxConnections, count(unclaimed, isTLS)-m.config.MaxSSLConnections)
}
