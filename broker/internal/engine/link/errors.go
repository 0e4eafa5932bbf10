package link

import (
	"errors"
	"fmt"
)

// ErrBusy is the error of a request that is sent while the same client or connection still has one in flight.
var ErrBusy = errors.New("a client may have only one request in flight")

// ErrClosed is the error of a request whose engine, client or connection has been closed.
var ErrClosed = errors.New("engine is closed")

// ErrUnavailable is the error of a request to an upstream cluster that cannot be reached or did not respond in time.
var ErrUnavailable = errors.New("the engine cannot be reached")

// ErrUnanswered accompanies [ErrUnavailable] if the request was sent completely, so the upstream cluster may have
// processed it. ErrUnavailable alone means that the request was not processed.
var ErrUnanswered = errors.New("the engine did not respond")

// MarkUnanswered adds [ErrUnanswered] to an error that wraps [ErrUnavailable]. It returns other errors unchanged.
func MarkUnanswered(err error) error {
	if !errors.Is(err, ErrUnavailable) || errors.Is(err, ErrUnanswered) {
		return err
	}
	return fmt.Errorf("%w: %w", ErrUnanswered, err)
}
