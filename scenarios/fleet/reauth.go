package fleet

import (
	"errors"
	"math/rand/v2"
	"time"
)

// A client re-authenticates after a random 85 % to 95 % of its session's lifetime, as the Java client does. The jitter
// keeps clients that connected together from re-authenticating together.
const (
	reauthMinFraction = 0.85
	reauthJitter      = 0.10
)

// chooseReauthTime sets reauthAt after a successful authentication. The caller owns the client.
func (c *client) chooseReauthTime() {
	c.reauthAt = time.Time{}
	if c.sessionLifetime > 0 && !c.group.NoReauth {
		fraction := reauthMinFraction + reauthJitter*rand.Float64() //nolint:gosec // jitter needs no secure random numbers
		c.reauthAt = c.authSentAt.Add(time.Duration(fraction * float64(c.sessionLifetime)))
	}
}

// reauthenticateIfDue re-authenticates if reauthAt has passed, and reports whether the client is still up. A scheduled
// task calls it, and so does each periodic request and keep-alive, because a fleet that is behind its schedule would
// otherwise use an expired session. The caller owns the client.
func (c *client) reauthenticateIfDue() bool {
	if c.closed {
		return false
	}
	if c.reauthAt.IsZero() || time.Now().Before(c.reauthAt) {
		return true
	}
	c.enterPhase(Reauthenticating)
	start := time.Now()
	err := c.sendSASLHandshake()
	if err == nil {
		err = c.authenticate()
	}
	if errors.Is(err, errAbandoned) {
		return false // the goroutine that interrupted the client is waiting to close it
	}
	c.reauthBegan.Store(&start)
	if err != nil {
		c.fail(err)
		return false
	}
	c.chooseReauthTime()
	c.updateRecord(func(r *Record) {
		r.Phase = Held
		r.Reauths++
	})
	c.fleet.recordLatency(ReauthLatency, time.Since(start))
	c.sock.wake() // Make release check the socket, because the broker's close may have arrived with the response.
	return true
}

// reauthenticate is the scheduled task of a client whose SASL session expires. It re-authenticates unless a request has
// done so already, and then schedules itself again. Each client has only one such task.
func (f *Fleet) reauthenticate(c *client) {
	if c.acquire(f.ctx) != nil {
		return
	}
	up := c.reauthenticateIfDue()
	next := c.reauthAt
	c.release()
	if up && !next.IsZero() {
		f.scheduler.add(next, func() { f.reauthenticate(c) })
	}
}
