package network

import "time"

// idleWindow is the length of one sample of an idleMeter. The ratio covers the last one to two windows, like Kafka's
// rates with their two samples of 30 seconds.
const idleWindow = int64(30 * time.Second)

// idleMeter measures the fraction of time that a loop spends waiting. Times are on the server's clock and must not
// decrease. It is guarded by its owner's lock.
type idleMeter struct {
	total   int64 // nanoseconds spent waiting, excluding the current wait
	since   int64 // start of the current wait
	waiting bool
	// checkpoints holds the start times of the previous and the current window, and totals the time waited up to each
	// of them.
	checkpoints, totals [2]int64
}

func newIdleMeter(now int64) idleMeter { return idleMeter{checkpoints: [2]int64{now, now}} }

func (m *idleMeter) begin(now int64) { m.since, m.waiting = now, true }

func (m *idleMeter) end(now int64) {
	if m.waiting {
		m.total += now - m.since
		m.waiting = false
	}
	m.rotate(now)
}

// rotate starts a new window if the current one has ended.
func (m *idleMeter) rotate(now int64) {
	if now-m.checkpoints[1] >= idleWindow {
		m.checkpoints[0], m.totals[0] = m.checkpoints[1], m.totals[1]
		m.checkpoints[1], m.totals[1] = now, m.totalAt(now)
	}
}

// totalAt returns the total time spent waiting up to now, including the current wait.
func (m *idleMeter) totalAt(now int64) int64 {
	if m.waiting {
		return m.total + now - m.since
	}
	return m.total
}

// ratio returns the fraction of time spent waiting since the previous window began, from 0 to 1.
func (m *idleMeter) ratio(now int64) float64 {
	m.rotate(now)
	if now <= m.checkpoints[0] {
		return 1
	}
	return float64(m.totalAt(now)-m.totals[0]) / float64(now-m.checkpoints[0])
}

// idleRatio returns the fraction of the last 30 to 60 seconds in which the loop was idle.
func (l *loop) idleRatio(now int64) float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.idleTime.ratio(now)
}
