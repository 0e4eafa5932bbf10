package datadir

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"io/fs"
	"log/slog"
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

// readStateLog returns the JSON of each intact entry of a state log, and the number of bytes that belong to none. A
// missing file counts as empty. An entry with an unknown format version is an error.
//
// Intact entries can follow a damaged one: releases up to 0.10.0 went on after a failed write, and acknowledged them.
func readStateLog(file string) (entries [][]byte, damagedBytes int, err error) {
	raw, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, 0, err
	}
	for offset := 0; offset < len(raw); {
		data, next, ok := readLogEntry(raw, offset)
		if !ok {
			next = nextPossibleEntry(raw, offset+1)
			damagedBytes += next - offset
			offset = next
			continue
		}
		if v := int(binary.LittleEndian.Uint16(raw[offset+entryVersionAt:])); v != formatVersion {
			return nil, 0, unknownVersion(file, v)
		}
		entries = append(entries, data)
		offset = next
	}
	return entries, damagedBytes, nil
}

// nextPossibleEntry returns the first offset, at or after from, at which an entry may begin, or len(raw). It looks for
// the version and the start of a JSON object. Data from clients cannot imitate those, because JSON escapes control
// characters.
func nextPossibleEntry(raw []byte, from int) int {
	versionAt := min(from+entryVersionAt, len(raw))
	distance := bytes.Index(raw[versionAt:], []byte{formatVersion, 0, '{'})
	if distance < 0 {
		return len(raw)
	}
	return from + distance
}

// encodeStateLog returns the content of a state log with the given entries.
func encodeStateLog(entries [][]byte) []byte {
	var content []byte
	for _, entry := range entries {
		content = appendLogEntry(content, entry)
	}
	return content
}

// dropDamagedEntries rewrites each state log that has incomplete or corrupt entries without them, and warns of that.
// kfake reads nothing behind such an entry.
func (d *Dir) dropDamagedEntries(log *slog.Logger) error {
	for _, name := range []string{groupsFile, pidsFile, deletedGroupsFile, shareStartsFile} {
		entries, damagedBytes, err := readStateLog(d.file(name))
		if err != nil {
			return err
		}
		if damagedBytes == 0 {
			continue
		}
		log.Warn("dropping incomplete or corrupt entries of a state log", slog.String("file", d.file(name)),
			slog.Int("bytes_dropped", damagedBytes), slog.Int("entries_kept", len(entries)))
		if err := WriteFile(d.file(name), encodeStateLog(entries)); err != nil {
			return err
		}
	}
	return nil
}

// appendEntries appends entries to groups.log or pids.log, by replacing the file atomically.
func appendEntries(file string, added []any) error {
	if len(added) == 0 {
		return nil
	}
	entries, _, err := readStateLog(file)
	if err != nil {
		return err
	}
	for _, entry := range added {
		data, err := json.Marshal(entry)
		if err != nil {
			return err
		}
		entries = append(entries, data)
	}
	return WriteFile(file, encodeStateLog(entries))
}
