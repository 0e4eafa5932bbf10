package cluster

import (
	"fmt"
	"maps"
	"sync"
	"time"
)

// stream identifies the records that one library's clients produce to one partition.
type stream struct {
	library   library
	partition int32
}

func (s stream) String() string { return fmt.Sprintf("partition %d from %s", s.partition, s.library) }

// position is a record's stream and offset.
type position struct {
	stream

	offset int64
}

func (p position) String() string {
	return fmt.Sprintf("(partition %d, offset %d)", p.partition, p.offset)
}

// journal tracks which records were acknowledged, and which records each library's consumer group has received. It is
// safe for concurrent use.
type journal struct {
	mu sync.Mutex // guards the fields below
	// acked holds the position of each acknowledged record, by record value.
	acked   map[string]position
	lastAck map[stream]time.Time // the time of each stream's latest acknowledgement
	// longestGap holds each library's longest time between two acknowledgements in one partition.
	longestGap map[library]time.Duration
	failures   map[string]int // the number of failed records, by library and error text
	// consumed holds the record values that each library's consumer group has received.
	consumed map[library]map[string]bool
}

func newJournal() *journal {
	return &journal{
		acked:      map[string]position{},
		lastAck:    map[stream]time.Time{},
		longestGap: map[library]time.Duration{},
		failures:   map[string]int{},
		consumed:   map[library]map[string]bool{},
	}
}

// recordAck adds an acknowledged record, and updates its library's longest gap between acknowledgements. A negative
// offset means that the offset is unknown.
func (j *journal) recordAck(key stream, value string, offset int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	now := time.Now()
	if previousAck, ok := j.lastAck[key]; ok {
		j.longestGap[key.library] = max(j.longestGap[key.library], now.Sub(previousAck))
	}
	j.acked[value] = position{key, offset}
	j.lastAck[key] = now
}

// recordFailure counts a record that a producer gave up on.
func (j *journal) recordFailure(key stream, reason string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.failures[string(key.library)+": "+reason]++
}

// recordConsumed marks a record as received by a library's consumer group.
func (j *journal) recordConsumed(lib library, value string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.consumed[lib] == nil {
		j.consumed[lib] = map[string]bool{}
	}
	j.consumed[lib][value] = true
}

// ackCount returns the number of acknowledged records.
func (j *journal) ackCount() int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return len(j.acked)
}

// statsByLibrary returns each library's number of acknowledged records, and its longest gap between two
// acknowledgements in one partition.
func (j *journal) statsByLibrary() (ackCounts map[library]int, longestGaps map[library]time.Duration) {
	j.mu.Lock()
	defer j.mu.Unlock()
	ackCounts = map[library]int{}
	for _, p := range j.acked {
		ackCounts[p.library]++
	}
	return ackCounts, maps.Clone(j.longestGap)
}

// ackedRecords returns the position of every acknowledged record, by value.
func (j *journal) ackedRecords() map[string]position {
	j.mu.Lock()
	defer j.mu.Unlock()
	return maps.Clone(j.acked)
}

// stalledStreams returns the streams of these libraries that have had no acknowledgement since the cutoff time.
func (j *journal) stalledStreams(libraries []library, cutoff time.Time) []stream {
	j.mu.Lock()
	defer j.mu.Unlock()
	var stalled []stream
	for _, lib := range libraries {
		for p := range int32(partitions) {
			key := stream{library: lib, partition: p}
			if j.lastAck[key].Before(cutoff) {
				stalled = append(stalled, key)
			}
		}
	}
	return stalled
}

// failureCounts returns the number of failed records, by library and error text.
func (j *journal) failureCounts() map[string]int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return maps.Clone(j.failures)
}

// unconsumedValues returns the values of up to five acknowledged records that a library's consumer group has not
// received.
func (j *journal) unconsumedValues(lib library) []string {
	const maxResults = 5
	j.mu.Lock()
	defer j.mu.Unlock()
	var missing []string
	for value := range j.acked {
		if len(missing) < maxResults && !j.consumed[lib][value] {
			missing = append(missing, value)
		}
	}
	return missing
}
