package datadir

import (
	"encoding/json"
	"fmt"
	"os"
)

// mapLog saves a map in the format of kfake's state logs. The first entry is the whole map, and each later one replaces
// some keys. It is not safe for concurrent use.
type mapLog struct {
	path    string
	durable bool
	room    int // the bytes that may be appended before the file is replaced
}

// read decodes the file into the map that m points to. It ignores incomplete entries.
func (l *mapLog) read(m any) error {
	entries, _, readErr := readStateLog(l.path)
	for _, entry := range entries {
		if err := json.Unmarshal(entry, m); err != nil {
			return fmt.Errorf("%s: %w", l.path, err)
		}
	}
	return readErr
}

// save appends the changed keys of the map. It replaces the file with the whole map instead at the first call, and
// once the changes have outgrown the map.
func (l *mapLog) save(changed, whole any) error {
	if l.room <= 0 {
		return l.replace(whole)
	}
	data, err := json.Marshal(changed)
	if err != nil {
		return err
	}
	l.room -= len(data)
	return writeInPlace(l.path, os.O_APPEND, appendLogEntry(nil, data), l.durable)
}

func (l *mapLog) replace(whole any) error {
	const minRoom = 1 << 20
	data, err := json.Marshal(whole)
	if err == nil {
		err = WriteFile(l.path, appendLogEntry(nil, data))
	}
	if err == nil {
		l.room = max(len(data), minRoom)
	}
	return err
}
