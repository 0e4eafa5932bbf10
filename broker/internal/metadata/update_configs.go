package metadata

import (
	"bytes"
	"context"
	"errors"
)

// configWriter is the node ID under which all brokers write the entries of [Store.UpdateConfigs]. No broker has it.
//
// Such an entry has the sequence number that follows the last one in the image that it was computed from. If two
// brokers start from the same configs, their entries have the same number, and the log ignores the second as a
// duplicate. That makes the write conditional without a new kind of record, which would stop an older broker.
const configWriter = -2

// errConfigsChanged means that an entry of configWriter was ignored, because another one came first.
var errConfigsChanged = errors.New("the configs were changed concurrently")

// UpdateConfigs reads, changes and writes dynamic configs as one step, also across brokers. attempt reads the store's
// image, calls write at most once, and returns the error of write or its own. write is like [Store.Append], but applies
// nothing if another UpdateConfigs has written since the attempt began. attempt is then called again, until ctx ends.
// Call [Store.CatchUp] first, because an attempt that writes nothing is not repeated.
func (s *Store) UpdateConfigs(ctx context.Context, attempt func(write func([]Record) error) error) error {
	for {
		writers := s.Image().writers
		err := attempt(func(records []Record) error {
			if writers[s.node].incarnation > s.incarnation {
				return ErrSuperseded
			}
			return s.appendChange(ctx, writers[configWriter].sequence+1, records)
		})
		if !errors.Is(err, errConfigsChanged) {
			return err
		}
	}
}

// addConfigResults adds the result of an entry of configWriter, if this store is waiting for it. The entry does not
// name its broker, so it is recognized by its bytes. If two brokers make the same change to the same configs, both may
// succeed with one entry.
func (s *Store) addConfigResults(results map[uint64]error, value []byte, repeated bool, rejected *RejectedError) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for sequence, c := range s.pending {
		_, decided := results[sequence]
		switch {
		case decided || !bytes.Equal(c.entry, value):
		case repeated:
			results[sequence] = errConfigsChanged
		case rejected != nil:
			results[sequence] = rejected
		default:
			results[sequence] = nil
		}
	}
}
