package network

import "time"

// idleWindow is the minimum length of one window of an idleMeter. The ratio covers the previous and the current window,
// like Kafka's rates with their two samples of 30 seconds.
const idleWindow = int64(30 * time.Second)

// idleMeter measures the fraction of time that a loop spends waiting. Times are on the server's clock and must not
// decrease. It is guarded by its owner's lock.
type idleMeter struct {
	total     int64 // nanoseconds spent waiting, excluding the current wait
	waitStart int64 // start of the current wait
	waiting   bool
	// windowStarts holds the start times of the previous and the current window. totalsAtWindowStart holds the total
	// time waited up to each of them.
	windowStarts, totalsAtWindowStart [2]int64
}

func newIdleMeter(now int64) idleMeter { return idleMeter{windowStarts: [2]int64{now, now}} }

// begin records that the loop starts to wait.
func (m *idleMeter) begin(now int64) { m.waitStart, m.waiting = now, true }

// end records that the loop has stopped waiting, if it was, and starts a new window if one is due.
func (m *idleMeter) end(now int64) {
	if m.waiting {
		m.total += now - m.waitStart
		m.waiting = false
	}
	m.rotate(now)
}

// rotate starts a new window if the current one has ended.
func (m *idleMeter) rotate(now int64) {
	if now-m.windowStarts[1] >= idleWindow {
		m.windowStarts[0], m.totalsAtWindowStart[0] = m.windowStarts[1], m.totalsAtWindowStart[1]
		m.windowStarts[1], m.totalsAtWindowStart[1] = now, m.totalAt(now)
	}
}

// totalAt returns the total time spent waiting up to now, including the current wait.
func (m *idleMeter) totalAt(now int64) int64 {
	if m.waiting {
		return m.total + now - m.waitStart
	}
	return m.total
}

// ratio starts a new window if one is due, and returns the fraction of time spent waiting since the previous window
// began, from 0 to 1. It returns 1 if no time has passed.
func (m *idleMeter) ratio(now int64) float64 {
	m.rotate(now)
	if now <= m.windowStarts[0] {
		return 1
	}
	return float64(m.totalAt(now)-m.totalsAtWindowStart[0]) / float64(now-m.windowStarts[0])
}

// idleRatio returns the fraction of time in which the loop was idle, over roughly the last 30 to 60 seconds.
func (l *loop) idleRatio(now int64) float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.idleTime.ratio(now)
}
