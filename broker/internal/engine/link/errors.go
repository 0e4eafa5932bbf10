package link

import (
	"errors"
	"fmt"
)

// ErrBusy refuses a second request of a [Client] before the first was answered.
var ErrBusy = errors.New("a client may have only one request in flight")

// ErrClosed answers requests of a closed [Engine] or [Client].
var ErrClosed = errors.New("engine is closed")

// ErrUnavailable answers requests for a data plane somewhere else that cannot be reached, or that did not answer in
// time.
var ErrUnavailable = errors.New("the engine cannot be reached")

// ErrUnanswered is an [ErrUnavailable] of a request that was sent: whether it was carried out is not known. Without it nothing was.
var ErrUnanswered = errors.New("the engine did not respond")

// Unanswered makes err that of a request which was sent.
func Unanswered(err error) error {
	if !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrUnanswered) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnanswered, err)
}
