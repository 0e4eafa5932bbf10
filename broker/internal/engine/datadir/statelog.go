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

// readStateLog returns the JSON of each entry of groups.log or pids.log, which may be missing. whole is the file up to its first
// torn entry.
func readStateLog(file string) (entries [][]byte, whole []byte, torn bool, err error) {
	raw, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, false, err
	}
	for at := 0; ; {
		data, next, ok := readLogEntry(raw, at)
		if !ok {
			return entries, raw[:at], at < len(raw), nil
		}
		if v := int(binary.LittleEndian.Uint16(raw[at+entryVersionAt:])); v != version {
			return nil, nil, false, unknownVersion(file, v)
		}
		entries, at = append(entries, data), next
	}
}

// appendEntries appends to such a log. It cuts off a torn end first: kfake would append behind it, and never read what it appended.
func appendEntries(file string, entries []any) error {
	_, raw, torn, err := readStateLog(file)
	if err != nil || !torn && len(entries) == 0 {
		return err
	}
	for _, entry := range entries {
		data, err := json.Marshal(entry)
		if err != nil {
			return err
		}
		raw = appendLogEntry(raw, data)
	}
	return WriteFile(file, raw)
}
