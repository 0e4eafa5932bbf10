package datadir

import "path/filepath"

// WindowSlots is how many batches of a producer are remembered, as in Kafka.
const WindowSlots = 5

// keptWindows is kfake's file of them.
type keptWindows struct {
	Version int       `json:"version"`
	Windows []*Window `json:"windows"`
}

// Window is what one producer sent last to one partition, in kfake's own file format.
type Window struct {
	PID     int64              `json:"pid"`
	Topic   string             `json:"topic"`
	Part    int32              `json:"partition"`
	Entries [WindowSlots]seqIn `json:"entries"`
	Count   uint8              `json:"count"`
	At      uint8              `json:"at"`
	Epoch   int16              `json:"epoch"`
	Seen    bool               `json:"seen"`
	NextSeq int32              `json:"next_seq"`
}

// seqIn is one batch: its first sequence, the one after its last, and its offset.
type seqIn struct {
	FirstSeq int32 `json:"first_seq"`
	NextSeq  int32 `json:"next_seq"`
	Offset   int64 `json:"offset"`
}

// Push does what kfake did when it appended the batch.
func (w *Window) Push(epoch int16, first, count int32, offset int64) {
	in := seqIn{FirstSeq: first, NextSeq: sequenceAfter(first, count), Offset: offset}
	if !w.Seen || epoch != w.Epoch {
		w.Seen, w.Epoch = true, epoch
		w.Entries = [WindowSlots]seqIn{}
		w.At, w.Count = 0, 0
	}
	w.NextSeq = in.NextSeq
	w.Entries[w.At] = in
	w.At = (w.At + 1) % WindowSlots
	w.Count = min(w.Count+1, WindowSlots)
}

// Find looks for a batch and tells its offset.
func (w *Window) Find(epoch int16, first, count int32) (offset int64, found bool) {
	if epoch != w.Epoch {
		return 0, false
	}
	next := sequenceAfter(first, count)
	for i := range w.Entries[:w.Count] {
		if in := &w.Entries[i]; in.FirstSeq == first && in.NextSeq == next {
			return in.Offset, true
		}
	}
	return 0, false
}

// sequenceAfter is the sequence of the batch after one, as kfake wraps it.
func sequenceAfter(first, count int32) int32 {
	const wrap = 1<<31 - 1
	return int32((int64(first) + int64(count)) % wrap)
}

// readWindows reads the windows that kfake saved at a clean stop.
func readWindows(dir string) ([]*Window, error) {
	var kept keptWindows
	err := ReadJSON(filepath.Join(dir, windowsFile), &kept)
	return kept.Windows, err
}
