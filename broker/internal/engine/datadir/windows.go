package datadir

import "path/filepath"

// WindowSlots is how many batches of a producer are remembered, as in Kafka.
const WindowSlots = 5

// savedWindows is the content of kfake's seq_windows.json.
type savedWindows struct {
	Version int       `json:"version"`
	Windows []*Window `json:"windows"`
}

// Window holds the last batches that one producer wrote to one partition, so that duplicates can be detected. Entries
// is a ring buffer. The JSON format is kfake's.
type Window struct {
	PID       int64                    `json:"pid"`
	Topic     string                   `json:"topic"`
	Partition int32                    `json:"partition"`
	Entries   [WindowSlots]windowEntry `json:"entries"`
	Count     uint8                    `json:"count"`
	NextSlot  uint8                    `json:"at"`
	Epoch     int16                    `json:"epoch"`
	Seen      bool                     `json:"seen"`
	NextSeq   int32                    `json:"next_seq"`
}

// windowEntry describes one batch: its first sequence number, the sequence number after its last, and its base offset.
type windowEntry struct {
	FirstSeq int32 `json:"first_seq"`
	NextSeq  int32 `json:"next_seq"`
	Offset   int64 `json:"offset"`
}

// Push records an appended batch, as kfake does. A different epoch clears the window first.
func (w *Window) Push(epoch int16, firstSequence, count int32, offset int64) {
	entry := windowEntry{FirstSeq: firstSequence, NextSeq: sequenceAfter(firstSequence, count), Offset: offset}
	if !w.Seen || epoch != w.Epoch {
		w.Seen, w.Epoch = true, epoch
		w.Entries = [WindowSlots]windowEntry{}
		w.NextSlot, w.Count = 0, 0
	}
	w.NextSeq = entry.NextSeq
	w.Entries[w.NextSlot] = entry
	w.NextSlot = (w.NextSlot + 1) % WindowSlots
	w.Count = min(w.Count+1, WindowSlots)
}

// Find returns the base offset of a batch if the window contains it.
func (w *Window) Find(epoch int16, firstSequence, count int32) (offset int64, found bool) {
	if epoch != w.Epoch {
		return 0, false
	}
	next := sequenceAfter(firstSequence, count)
	for i := range w.Entries[:w.Count] {
		if entry := &w.Entries[i]; entry.FirstSeq == firstSequence && entry.NextSeq == next {
			return entry.Offset, true
		}
	}
	return 0, false
}

// sequenceAfter returns the sequence number that follows a batch. It wraps around modulo 2^31-1, as in kfake.
func sequenceAfter(firstSequence, count int32) int32 {
	const wrap = 1<<31 - 1
	return int32((int64(firstSequence) + int64(count)) % wrap)
}

// readWindows reads the windows that kfake saved at a clean stop.
func readWindows(dir string) ([]*Window, error) {
	var saved savedWindows
	err := ReadJSON(filepath.Join(dir, windowsFile), &saved)
	return saved.Windows, err
}
