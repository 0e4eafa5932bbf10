package network

import (
	"testing"
	"time"
)

func TestFailureLogsAreRateLimitedAndSuppressedLinesCounted(t *testing.T) {
	var c LogLimiter
	said := 0
	for range 10_000 {
		if shouldLog, suppressed := c.Allow(int64(500 * time.Millisecond)); shouldLog {
			said++
			if suppressed != 0 {
				t.Fatalf("the first failures say that %d were not logged", suppressed)
			}
		}
	}
	if said != maxLogLinesPerSecond {
		t.Errorf("%d of 10,000 failures in a second are logged, want %d", said, maxLogLinesPerSecond)
	}
	if shouldLog, suppressed := c.Allow(int64(1500 * time.Millisecond)); !shouldLog || suppressed != 10_000-maxLogLinesPerSecond {
		t.Errorf("a second later: logged %v, with %d not logged before; want %d", shouldLog, suppressed, 10_000-maxLogLinesPerSecond)
	}
	if shouldLog, suppressed := c.Allow(int64(1500 * time.Millisecond)); !shouldLog || suppressed != 0 {
		t.Errorf("the next one: logged %v, with %d not logged before; want 0", shouldLog, suppressed)
	}
}
