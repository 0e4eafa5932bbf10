package datadir

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"
)

// An entry of kfake's state logs consists of a length, a checksum and a version, all little-endian, followed by the
// data. The length and the checksum both cover the version and the data.
const (
	entryCRCAt     = 4
	entryVersionAt = 8
	entryDataAt    = 10
)

// readLogEntry returns the data of the entry at offset, and the offset of the next entry. ok is false if the entry is
// incomplete or corrupt.
func readLogEntry(raw []byte, offset int) (data []byte, next int, ok bool) {
	if len(raw)-offset < entryDataAt {
		return nil, offset, false
	}
	b := raw[offset:]
	size := int64(binary.LittleEndian.Uint32(b)) + entryVersionAt
	if size < entryDataAt || size > int64(len(b)) {
		return nil, offset, false
	}
	storedCRC := binary.LittleEndian.Uint32(b[entryCRCAt:])
	if crc32.Checksum(b[entryVersionAt:size], crc32.MakeTable(crc32.Castagnoli)) != storedCRC {
		return nil, offset, false
	}
	return b[entryDataAt:size], offset + int(size), true
}

// appendLogEntry appends data to dst as an entry of a kfake state log: length, checksum, version and data.
func appendLogEntry(dst, data []byte) []byte {
	body := binary.LittleEndian.AppendUint16(nil, formatVersion)
	body = append(body, data...)
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(body)))
	dst = binary.LittleEndian.AppendUint32(dst, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)))
	return append(dst, body...)
}

// readStateLog returns the JSON of each entry of groups.log or pids.log. A missing file counts as empty. The intact
// result is the file's content before the first incomplete or corrupt entry, and the torn result reports whether there
// is such an entry. An entry with an unknown format version is an error.
func readStateLog(file string) (entries [][]byte, intact []byte, torn bool, err error) {
	raw, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, nil, false, err
	}
	for offset := 0; ; {
		data, next, ok := readLogEntry(raw, offset)
		if !ok {
			return entries, raw[:offset], offset < len(raw), nil
		}
		if v := int(binary.LittleEndian.Uint16(raw[offset+entryVersionAt:])); v != formatVersion {
			return nil, nil, false, unknownVersion(file, v)
		}
		entries = append(entries, data)
		offset = next
	}
}

// appendEntries appends entries to groups.log or pids.log, by replacing the file atomically. It first cuts off an
// incomplete or corrupt end, even if there are no entries to append: kfake would write its own entries after the
// damage, and could never read them back.
func appendEntries(file string, entries []any) error {
	_, content, torn, err := readStateLog(file)
	if err != nil || !torn && len(entries) == 0 {
		return err
	}
	for _, entry := range entries {
		data, err := json.Marshal(entry)
		if err != nil {
			return err
		}
		content = appendLogEntry(content, data)
	}
	return WriteFile(file, content)
}
