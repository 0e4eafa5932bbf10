package engine

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
)

// RefusedError means that the engine rejected a whole request. The API layer returns Code in a response of the
// request's type.
type RefusedError struct {
	Key    int16
	Code   int16 // a Kafka error code
	Reason string
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("request with key %d refused: %s: %s", e.Key, kerr.TypedErrorForCode(e.Code).Message, e.Reason)
}

// AcksError means that a Produce with acks=0 failed. It names the first failed partition. Kafka closes the client's
// connection in that case.
type AcksError struct {
	Topic     string
	Partition int32
	Code      int16
}

func (e *AcksError) Error() string {
	return fmt.Sprintf("produce with acks=0 to %s-%d: %s", e.Topic, e.Partition, kerr.TypedErrorForCode(e.Code).Message)
}
