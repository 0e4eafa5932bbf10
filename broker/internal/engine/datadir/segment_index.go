package datadir

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch"
)

// kfake keeps an index file beside each segment. It has one entry per batch, with the batch's leader epoch and whether
// the batch is transactional. kfake writes the entry after the batch. After a kill between the two writes, kfake would
// read that batch as non-transactional with epoch 0, and would pair every later entry with the wrong batch. Clients
// ignore a leader whose epoch is lower than one they have seen, and consumers would read uncommitted records. The
// repair therefore rebuilds missing entries from the batches.
//
// These constants describe the layout of an entry.
const (
	indexEntrySize       = 15
	indexChecksumAt      = 1 // one byte: the low byte of a CRC-32C over the bytes that follow it
	indexEpochAt         = 2
	indexTransactionalAt = 14 // one byte; the 8 bytes before it hold a timestamp, which kfake recomputes
)

// segmentIndex collects the entries that a segment's index file lacks, while the segment is scanned.
type segmentIndex struct {
	file           string
	fileSize       int64
	batchCount     int64
	missingEntries []byte
}

// openIndex returns a segmentIndex with the current size of an index file, which need not exist.
func openIndex(file string) (*segmentIndex, error) {
	index := &segmentIndex{file: file}
	info, err := os.Stat(file)
	switch {
	case err == nil:
		index.fileSize = info.Size()
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	return index, nil
}

// addBatch counts the segment's next batch, and builds its entry if the index file ends before it.
func (index *segmentIndex) addBatch(b []byte) {
	index.batchCount++
	if index.batchCount*indexEntrySize > index.fileSize {
		index.missingEntries = append(index.missingEntries, indexEntry(b)...)
	}
}

// indexEntry returns the segment index entry for the batch b.
func indexEntry(b []byte) []byte {
	entry := make([]byte, indexEntrySize)
	entry[0] = formatVersion
	binary.LittleEndian.PutUint32(entry[indexEpochAt:], binary.BigEndian.Uint32(b[batch.LeaderEpochAt:]))
	if batch.Attributes(b)&(batch.AttrTransactional|batch.AttrControl) == batch.AttrTransactional {
		entry[indexTransactionalAt] = 1
	}
	entry[indexChecksumAt] = byte(crc32.Checksum(entry[indexEpochAt:], crc32.MakeTable(crc32.Castagnoli)))
	return entry
}

// complete truncates or extends the index file so that it has exactly one entry per batch.
func (index *segmentIndex) complete() error {
	wantSize := index.batchCount * indexEntrySize
	if wantSize == index.fileSize {
		return nil
	}
	if index.fileSize > 0 {
		keptSize := wantSize - int64(len(index.missingEntries)) // cuts off a partial entry, and surplus entries
		if err := os.Truncate(index.file, keptSize); err != nil {
			return err
		}
	}
	const synced = true
	return writeInPlace(index.file, os.O_APPEND, index.missingEntries, synced)
}
