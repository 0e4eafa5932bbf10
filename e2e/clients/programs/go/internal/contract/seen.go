package contract

import (
	"crypto/sha256"
	"encoding/hex"
	"hash"
	"strings"
)

// Seen sums up the values that a consumer has read. Its zero value is ready for use.
type Seen struct {
	// Count is the number of values.
	Count int

	aborted int
	hashes  map[string]hash.Hash
}

// Add records one value.
func (s *Seen) Add(value string) {
	s.Count++
	if strings.HasPrefix(value, Aborted) {
		s.aborted++
	}
	stream, _, ok := strings.Cut(value, ":")
	if !ok {
		return
	}
	if s.hashes == nil {
		s.hashes = map[string]hash.Hash{}
	}
	if s.hashes[stream] == nil {
		s.hashes[stream] = sha256.New()
	}
	s.hashes[stream].Write([]byte(value))
}

// Fields returns the result of the consume operation.
func (s *Seen) Fields() Fields {
	digests := map[string]string{}
	for stream, h := range s.hashes {
		digests[stream] = hex.EncodeToString(h.Sum(nil))
	}
	return Fields{"consumed": s.Count, "aborted": s.aborted, "digests": digests}
}
