package datadir

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
)

// An entry of kfake's logs is its length, a checksum and a version, all little-endian, before its data. The length
// counts the version too, the checksum covers version and data.
const (
	entryCRCAt     = 4
	entryVersionAt = 8
	entryDataAt    = 10
)

// readLogEntry returns the data of the entry at an offset and where the next one starts.
func readLogEntry(raw []byte, at int) (data []byte, next int, ok bool) {
	if len(raw)-at < entryDataAt {
		return nil, at, false
	}
	b := raw[at:]
	size := int64(binary.LittleEndian.Uint32(b)) + entryVersionAt
	if size < entryDataAt || size > int64(len(b)) {
		return nil, at, false
	}
	if crc32.Checksum(b[entryVersionAt:size], crc32.MakeTable(crc32.Castagnoli)) != binary.LittleEndian.Uint32(b[entryCRCAt:]) {
		return nil, at, false
	}
	return b[entryDataAt:size], at + int(size), true
}

func appendLogEntry(dst, data []byte) []byte {
	body := binary.LittleEndian.AppendUint16(nil, version)
	body = append(body, data...)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(body)))
	dst = binary.LittleEndian.AppendUint32(dst, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
	return append(dst, body...)
}

// stateLog is groups.log or pids.log.
type stateLog struct {
	file    string
	whole   []byte   // the file up to its first torn entry
	entries [][]byte // the JSON of each entry in whole
	torn    bool
}

// readStateLog reads a log, which may be missing, and refuses entries of an unknown version.
func readStateLog(file string) (*stateLog, error) {
	raw, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	l, at := &stateLog{file: file}, 0
	for {
		data, next, ok := readLogEntry(raw, at)
		if !ok {
			break
		}
		if v := int(binary.LittleEndian.Uint16(raw[at+entryVersionAt:])); v != version {
			return nil, unknownVersion(file, v)
		}
		l.entries, at = append(l.entries, data), next
	}
	l.whole, l.torn = raw[:at], at < len(raw)
	return l, nil
}

// save appends entries and cuts off a torn end: kfake would append behind it, and never read what it appended.
func (l *stateLog) save(entries []any) error {
	if !l.torn && len(entries) == 0 {
		return nil
	}
	raw := l.whole
	for _, entry := range entries {
		data, err := json.Marshal(entry)
		if err != nil {
			return err
		}
		raw = appendLogEntry(raw, data)
	}
	return WriteFile(l.file, raw)
}
