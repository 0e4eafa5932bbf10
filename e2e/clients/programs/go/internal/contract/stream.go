package contract

import (
	"context"
	"io"
	"sync"
	"time"
)

// ManyRetries is a number of retries that lasts for minutes at a backoff of 100 ms.
const ManyRetries = 2000

// Producer is the producer of the "stream" operation. It is not idempotent.
type Producer struct {
	// Send queues a record without waiting for its result.
	Send func(value string)
	// Finish waits until the result of every record is reported, and closes the producer.
	Finish func() error
}

// streamOp returns the "stream" operation, which sends records until the input ends, or nil if the client lacks it.
func (rn *runner) streamOp(in io.Reader) Op {
	if rn.client.Stream == nil {
		return nil
	}
	return func(ctx context.Context, r Request) (Fields, error) {
		results := &deliveries{failed: map[string]int{}}
		producer, err := rn.client.Stream(ctx, r, results.add)
		if err != nil {
			return nil, err
		}
		sending, cancel := untilEOF(ctx, in)
		defer cancel()
		for i := 0; sending.Err() == nil; i++ {
			producer.Send(r.Value(i))
			<-time.After(r.Pause())
		}
		if err := producer.Finish(); err != nil {
			return nil, err
		}
		return Fields{"produced": results.produced, "failed": results.failed}, nil
	}
}

// deliveries counts the results of records. mu guards the counts while the producer runs.
type deliveries struct {
	mu       sync.Mutex
	produced int
	failed   map[string]int // by error text
}

func (d *deliveries) add(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil {
		d.failed[err.Error()]++
		return
	}
	d.produced++
}
