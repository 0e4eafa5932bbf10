package metadata

import (
	"errors"
	"fmt"

	"github.com/brokerlab/brokerlab/internal/kafka/feature"
)

// The reasons for rejecting a change. A [RejectedError] wraps them.
var (
	// ErrNotFound means that the record refers to something that does not exist.
	ErrNotFound = errors.New("does not exist")
	ErrInvalid  = errors.New("is not valid") // the record itself is invalid
	// ErrUnsupported means that the record needs a higher metadata.version.
	ErrUnsupported = errors.New("is not supported by the current feature level")
	// ErrDuplicateBroker is Kafka's DUPLICATE_BROKER_REGISTRATION.
	ErrDuplicateBroker = errors.New("is registered by another live process; do two brokers have the same node.id?")
)

// Errors of the store itself.
var (
	ErrClosed        = errors.New("metadata store is closed")
	ErrInUse         = errors.New("in use by another process")
	ErrUnknownRecord = errors.New("unknown metadata record")
	// ErrLevel means that a broker does not support a feature level. A [*LevelError] has the details.
	ErrLevel = errors.New("unsupported feature level")
	// ErrResultLost means that the log was truncated past a change before this broker had read it. The caller must
	// check the image to see whether the change took effect.
	ErrResultLost = errors.New("the metadata log was truncated before the result of the change was read")
	// ErrSuperseded means that a change was ignored, because a newer process with the same node ID has written to the
	// log.
	ErrSuperseded = errors.New("another process writes the metadata log with this node id")
)

// LevelError reports that a broker does not support a level of a feature. It matches [ErrLevel].
type LevelError struct {
	Feature  string
	Level    int16
	Broker   int32 // node ID
	Min, Max int16 // the range of levels that the broker supports
}

func (e *LevelError) Error() string {
	return fmt.Sprintf("%s %d (%s) is not supported by broker %d, which supports %d (%s) to %d (%s)",
		e.Feature, e.Level, feature.Name(e.Level), e.Broker, e.Min, feature.Name(e.Min), e.Max, feature.Name(e.Max))
}

// Is reports whether target is [ErrLevel].
func (*LevelError) Is(target error) bool { return target == ErrLevel }

// RejectedError reports which record of a change was rejected, and why. No record of that change was applied.
type RejectedError struct {
	Index  int // position of the record in the change
	Record Record
	Detail string
	Err    error // ErrNotFound, ErrInvalid, ErrUnsupported, ErrDuplicateBroker or a *LevelError

	offset int64 // the entry's offset in the log; 0 if the change was rejected before it was written
}

func (e *RejectedError) Error() string {
	return fmt.Sprintf("record %d (%T) %v: %s", e.Index, e.Record, e.Err, e.Detail)
}

func (e *RejectedError) Unwrap() error { return e.Err }
