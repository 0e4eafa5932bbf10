// Package raterule predicts what a Kafka broker does under a connection creation rate. It follows Rate and
// SampledStat of Kafka 4.4. It shares no code with brokerlab's broker, so that a benchmark can check that broker
// against it.
//
// All times are durations since an origin that the caller chooses.
package raterule

import (
	"math"
	"slices"
	"time"
)

// Rule is a creation rate with its quota windows.
type Rule struct {
	Limit      float64       // connections per second
	Windows    int           // quota.window.num
	WindowSize time.Duration // quota.window.size.seconds
}

// Burst returns how many connections the rule admits without a delay after an idle period. Kafka measures a rate over
// at least all windows but one.
func (r Rule) Burst() float64 { return r.Limit * float64(r.Windows-1) * r.WindowSize.Seconds() }

// Meter measures the rate of connections under a rule.
type Meter struct {
	rule    Rule
	windows []window // a ring
	current int
}

// window counts the connections since its start.
type window struct {
	start, lastEvent time.Duration
	count            float64
}

// NewMeter returns a meter without any connections.
func (r Rule) NewMeter() *Meter { return &Meter{rule: r} }

// Record counts connections at a time. It returns the rate with them, and how long the broker then delays a
// connection: 0 within the limit, and at most one window.
func (m *Meter) Record(now time.Duration, connections float64) (perSecond float64, delay time.Duration) {
	m.add(now, connections)
	count, period := m.measure(now)
	perSecond = count / period.Seconds()
	limit := m.rule.Limit
	switch {
	case perSecond <= limit:
		return perSecond, 0
	case limit == 0:
		return perSecond, m.rule.WindowSize
	}
	millis := math.Round((perSecond - limit) / limit * float64(period.Milliseconds()))
	return perSecond, min(time.Duration(millis)*time.Millisecond, m.rule.WindowSize)
}

// add counts connections in the current window, after starting a new window if the current one has ended.
func (m *Meter) add(now time.Duration, connections float64) {
	if len(m.windows) == 0 {
		m.windows = append(m.windows, window{start: now, lastEvent: now})
	}
	if now-m.windows[m.current].start >= m.rule.WindowSize {
		m.current = (m.current + 1) % (m.rule.Windows + 1)
		if m.current >= len(m.windows) {
			m.windows = append(m.windows, window{})
		}
		m.windows[m.current] = window{start: now, lastEvent: now}
	}
	m.windows[m.current].count += connections
	if connections != 0 {
		m.windows[m.current].lastEvent = now
	}
}

// measure resets the windows whose last connection has expired. It returns the connections of the others, and the
// period that they cover.
func (m *Meter) measure(now time.Duration) (count float64, period time.Duration) {
	size := m.rule.WindowSize
	oldest := now
	for i := range m.windows {
		w := &m.windows[i]
		if now-w.lastEvent >= time.Duration(m.rule.Windows)*size {
			*w = window{start: now, lastEvent: now}
		}
		oldest = min(oldest, w.start)
		count += w.count
	}
	period = now - oldest
	if missing := m.rule.Windows - 1 - int(period/size); missing > 0 { // Kafka pads the period with whole windows
		period += time.Duration(missing) * size
	}
	if period <= 0 {
		period = size
	}
	return count, period
}

// shortestGap is the least time between two connections of a simulation, so that it ends.
const shortestGap = time.Millisecond / 10

// Clients are simulated clients that each reconnect as soon as they were admitted or closed.
type Clients struct {
	Count    int
	Latency  time.Duration // of a connection that is not delayed
	Duration time.Duration // of the simulation
}

// SimulateListener returns the times of the admissions under the rate of a broker or listener. Such a rate pauses the
// acceptor, and then admits the connection.
func (r Rule) SimulateListener(c Clients) []time.Duration {
	meter := r.NewMeter()
	gap := max(c.Latency/time.Duration(c.Count), shortestGap)
	var admissions []time.Duration
	for now := time.Duration(0); now < c.Duration; now += gap {
		_, delay := meter.Record(now, 1)
		now += delay
		if now < c.Duration {
			admissions = append(admissions, now)
		}
	}
	return admissions
}

// SimulateAddress returns the times of the admissions under a per-IP rate. Such a rate delays a connection and then
// closes it, and that connection does not count.
func (r Rule) SimulateAddress(c Clients) []time.Duration {
	meter := r.NewMeter()
	nextAttempts := make([]time.Duration, c.Count)
	var admissions []time.Duration
	for {
		now := slices.Min(nextAttempts)
		if now >= c.Duration {
			return admissions
		}
		client := slices.Index(nextAttempts, now)
		if _, delay := meter.Record(now, 1); delay > 0 {
			meter.Record(now, -1)
			nextAttempts[client] = now + delay
			continue
		}
		admissions = append(admissions, now)
		nextAttempts[client] = now + max(c.Latency, shortestGap)
	}
}

// PerSecond counts how many of the times fall into each of the first so many seconds.
func PerSecond(times []time.Duration, seconds int) []int {
	counts := make([]int, seconds)
	for _, at := range times {
		if second := int(at / time.Second); second < seconds {
			counts[second]++
		}
	}
	return counts
}
