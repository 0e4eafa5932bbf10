package network

import (
	"sync"
	"time"
)

// maxLogLinesPerSecond bounds the log lines for one kind of failure, so that a client that fails in a loop cannot fill
// a disk.
const maxLogLinesPerSecond = 100

// LogLimiter limits the rate of log lines about one kind of failure. The zero value is ready to use. It is safe for
// concurrent use.
type LogLimiter struct {
	mu          sync.Mutex
	windowStart int64 // start of the current one-second window, on the caller's clock
	logged      int
	suppressed  uint64
}

// Allow reports whether a failure may be logged now. If so, it also returns the number of failures suppressed since the
// last logged one. now is in nanoseconds, on any monotonic clock.
func (l *LogLimiter) Allow(now int64) (shouldLog bool, suppressed uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now-l.windowStart >= int64(time.Second) {
		l.windowStart, l.logged = now, 0
	}
	if l.logged >= maxLogLinesPerSecond {
		l.suppressed++
		return false, 0
	}
	l.logged++
	suppressed, l.suppressed = l.suppressed, 0
	return true, suppressed
}
