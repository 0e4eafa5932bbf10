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

// segmentIndex compares a segment's index file with its batches, while the segment is scanned.
type segmentIndex struct {
	file           string
	stored         []byte // the content of the file
	validSize      int    // the length of the prefix of stored that matches the batches
	missingEntries []byte // the entries of the batches behind that prefix
}

// openIndex reads an index file, which need not exist.
func openIndex(file string) (*segmentIndex, error) {
	stored, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return &segmentIndex{file: file, stored: stored}, nil
}

// addBatch takes the segment's next batch. From the first batch whose stored entry is missing or wrong, it builds the
// entries anew. Releases up to 0.10.0 went on behind half an entry.
func (index *segmentIndex) addBatch(b []byte) {
	entry := indexEntry(b)
	if len(index.missingEntries) == 0 && startsWithEntry(index.stored[index.validSize:], entry) {
		index.validSize += indexEntrySize
	} else {
		index.missingEntries = append(index.missingEntries, entry...)
	}
}

// startsWithEntry reports whether stored begins with an intact entry that equals want, except for its timestamp.
func startsWithEntry(stored, want []byte) bool {
	if len(stored) < indexEntrySize {
		return false
	}
	isIntact := stored[0] == formatVersion && stored[indexChecksumAt] == indexChecksum(stored)
	sameEpoch := binary.LittleEndian.Uint32(stored[indexEpochAt:]) == binary.LittleEndian.Uint32(want[indexEpochAt:])
	return isIntact && sameEpoch && stored[indexTransactionalAt] == want[indexTransactionalAt]
}

func indexChecksum(entry []byte) byte {
	return byte(crc32.Checksum(entry[indexEpochAt:indexEntrySize], crc32.MakeTable(crc32.Castagnoli)))
}

// indexEntry returns the segment index entry for the batch b.
func indexEntry(b []byte) []byte {
	entry := make([]byte, indexEntrySize)
	entry[0] = formatVersion
	binary.LittleEndian.PutUint32(entry[indexEpochAt:], binary.BigEndian.Uint32(b[batch.LeaderEpochAt:]))
	if batch.Attributes(b)&(batch.AttrTransactional|batch.AttrControl) == batch.AttrTransactional {
		entry[indexTransactionalAt] = 1
	}
	entry[indexChecksumAt] = indexChecksum(entry)
	return entry
}

// complete truncates or extends the index file so that it has exactly one entry per batch.
func (index *segmentIndex) complete() error {
	if index.validSize < len(index.stored) {
		if err := os.Truncate(index.file, int64(index.validSize)); err != nil {
			return err
		}
	} else if len(index.missingEntries) == 0 {
		return nil
	}
	const synced = true
	return writeInPlace(index.file, os.O_APPEND, index.missingEntries, synced)
}
