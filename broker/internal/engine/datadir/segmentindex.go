package datadir

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
)

// kfake keeps an index beside each segment: for each batch, in order, an entry with the epoch of its leader and whether it is part of
// a transaction. It writes the entry after the batch. A kill between the two would leave the batch one of epoch 0 and of no
// transaction, and every later entry that of the batch before: clients do not follow a leader whose epoch is less than they have seen,
// and what was never committed would be read. So the entries that are missing are made from the batches.
const (
	indexEntrySize    = 15
	indexChecksumAt   = 1 // the low byte of a CRC-32C over what follows
	indexEpochAt      = 2
	indexTransactedAt = 14 // before it is a timestamp, which kfake makes anew
)

// segmentIndex is the index of a segment whose batches are read.
type segmentIndex struct {
	file    string
	size    int64
	batches int64
	missing []byte
}

func openIndex(file string) (*segmentIndex, error) {
	x := &segmentIndex{file: file}
	info, err := os.Stat(file)
	switch {
	case err == nil:
		x.size = info.Size()
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	return x, nil
}

// note follows one batch of the segment.
func (x *segmentIndex) note(b []byte) {
	x.batches++
	if x.batches*indexEntrySize > x.size {
		x.missing = append(x.missing, indexEntry(b)...)
	}
}

func indexEntry(b []byte) []byte {
	entry := make([]byte, indexEntrySize)
	entry[0] = version
	binary.LittleEndian.PutUint32(entry[indexEpochAt:], binary.BigEndian.Uint32(b[batch.LeaderEpochAt:]))
	if batch.Attributes(b)&(batch.AttrTransactional|batch.AttrControl) == batch.AttrTransactional {
		entry[indexTransactedAt] = 1
	}
	entry[indexChecksumAt] = byte(crc32.Checksum(entry[indexEpochAt:], crc32.MakeTable(crc32.Castagnoli)))
	return entry
}

// complete leaves exactly one entry for each batch.
func (x *segmentIndex) complete() error {
	want := x.batches * indexEntrySize
	if want == x.size {
		return nil
	}
	if x.size > 0 {
		if err := os.Truncate(x.file, want-int64(len(x.missing))); err != nil {
			return err
		}
	}
	return write(x.file, os.O_APPEND, x.missing, true)
}
