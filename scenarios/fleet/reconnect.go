package fleet

import (
	"math"
	"math/rand/v2"
	"time"
)

// Reconnect holds the timeouts and the reconnect backoff of a [Population]'s clients. With the zero value, they never
// reconnect.
type Reconnect struct {
	// Backoff is the first wait before a reconnect. The wait doubles with each attempt until the client is connected,
	// and is capped at Max.
	Backoff, Max time.Duration
	// JitterDown and JitterUp are the fractions by which a wait may be shorter and longer.
	JitterDown, JitterUp float64
	// FromAttempt measures each wait from the start of the last attempt instead of its end. The wait is then reset to
	// Backoff only after Max has passed without an attempt.
	FromAttempt bool

	// Setup limits the duration of an attempt, from socket() until the client is up. 0 means the fleet's timeout. If
	// SetupMax is set, the limit doubles up to SetupMax with each consecutive timeout, and has the same jitter as the
	// backoff.
	Setup, SetupMax time.Duration
	// Request limits the wait for a response. 0 means the fleet's timeout.
	Request time.Duration
}

// Preset returns the defaults of a client library: java, librdkafka or franz-go. For any other name it returns the zero
// Reconnect.
func Preset(library string) Reconnect {
	switch library {
	case "java": // from ProducerConfig and ClusterConnectionStates of Kafka 4.4.0
		return Reconnect{
			Backoff: 50 * time.Millisecond, Max: time.Second, JitterDown: 0.2, JitterUp: 0.2,
			Setup: 10 * time.Second, SetupMax: 30 * time.Second, Request: 30 * time.Second,
		}
	// From CONFIGURATION.md, rdkafka_conf.c and rdkafka_broker.c of librdkafka 2.16.0, with
	// metadata.recovery.strategy=none.
	case "librdkafka":
		return Reconnect{
			Backoff: 100 * time.Millisecond, Max: 10 * time.Second, JitterDown: 0.25, JitterUp: 0.5, FromAttempt: true,
			Setup: 30 * time.Second, Request: time.Minute,
		}
	case "franz-go": // from pkg/kgo/config.go of franz-go v1.22.3
		return Reconnect{
			Backoff: 250 * time.Millisecond, Max: 5 * time.Second, JitterDown: 0.2, JitterUp: 0.2,
			Setup: 10 * time.Second, Request: 10 * time.Second,
		}
	}
	return Reconnect{}
}

// backoff holds one client's state under a [Reconnect] policy.
type backoff struct {
	*Reconnect
	random   *rand.Rand
	attempts int // attempts since the wait was last reset
	timeouts int // consecutive attempts that timed out
}

// exponential returns the initial duration doubled n times, with jitter, and capped at the limit.
func (b *backoff) exponential(initial, limit time.Duration, n int) time.Duration {
	d := min(math.Ldexp(float64(initial), n), float64(limit))
	jitterFactor := 1 - b.JitterDown + b.random.Float64()*(b.JitterDown+b.JitterUp)
	d *= jitterFactor
	return min(time.Duration(d), limit)
}

// setupTimeout returns how long the next attempt may take, or 0 if the policy sets no limit.
func (b *backoff) setupTimeout() time.Duration {
	if b.SetupMax == 0 {
		return b.Setup
	}
	return b.exponential(b.Setup, b.SetupMax, b.timeouts)
}

// nextAttempt returns when to try again after the connection of r has ended, and advances the backoff. wasConnected is
// true if the connection had been set up.
func (b *backoff) nextAttempt(r *Record, wasConnected bool) time.Time {
	b.timeouts++
	if wasConnected || r.Outcome != TimedOut {
		b.timeouts = 0
	}
	if wasConnected && !b.FromAttempt {
		b.attempts = 0
	}
	wait := b.exponential(b.Backoff, b.Max, b.attempts)
	b.attempts++
	if !b.FromAttempt {
		return r.Ended.Add(wait)
	}
	due := r.Started.Add(wait)
	if r.Ended.Sub(due) > b.Max {
		b.attempts = 0
	}
	return due
}
