package quota

import (
	"errors"
	"fmt"
	"net/netip"
	"time"
)

// ErrNoListener is returned by [Connections.Acquire] if the listener was never added, or was removed before the
// connection was admitted.
var ErrNoListener = errors.New("listener has no connection quota")

// TooManyError reports that an address already has its maximum number of connections. As in Kafka, the connection is
// counted anyway. The caller must close the socket and then release the slot that was returned with the error.
type TooManyError struct {
	Addr     netip.Addr
	Listener string
	Max      int
}

// Error returns a message with Kafka's wording.
func (e *TooManyError) Error() string {
	return fmt.Sprintf("%v already has the configured maximum of %d connections", e.Addr, e.Max)
}

// ThrottledError reports that an address connects faster than its quota allows. The connection is not counted. The
// caller must keep the socket open for Delay, without reading or writing, and then close it.
type ThrottledError struct {
	Addr     netip.Addr
	Listener string
	Delay    time.Duration // at most one [Window.Size]
	Rate     int           // the quota, in connections per second
}

// Error returns a message with the quota and the delay.
func (e *ThrottledError) Error() string {
	return fmt.Sprintf("%v exceeds its quota of %d connections per second: held for %v", e.Addr, e.Rate, e.Delay)
}
