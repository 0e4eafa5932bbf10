package datadir

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/internal/wire"
	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
)

// kfake ends the process if a response has a string that is too long for the protocol, so it must not load one. Earlier
// releases stored such lists and member IDs. A legal name can grow too: JSON replaces each byte that is not UTF-8 with
// a character of three bytes.

// shortenLongStrings rewrites the files that have a string of more than [wire.MaxStringLength] bytes.
func (d *Dir) shortenLongStrings(log *slog.Logger) error {
	var errs []error
	for _, name := range []string{topicsFile, sessionFile, GroupConfigsFile} {
		errs = append(errs, shortenJSONFile(d.file(name), log.With(slog.String("file", name))))
	}
	for _, name := range []string{groupsFile, pidsFile} {
		errs = append(errs, shortenStateLog(d.file(name), log.With(slog.String("file", name))))
	}
	return errors.Join(errs...)
}

func shortenJSONFile(file string, log *slog.Logger) error {
	raw, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if shortened, changed := shortenJSON(raw, log); changed {
		return WriteFile(file, shortened)
	}
	return nil
}

func shortenStateLog(file string, log *slog.Logger) error {
	entries, _, _, err := readStateLog(file)
	if err != nil {
		return err
	}
	anyChanged := false
	for i, entry := range entries {
		if shortened, changed := shortenJSON(entry, log); changed {
			entries[i] = shortened
			anyChanged = true
		}
	}
	if !anyChanged {
		return nil
	}
	var content []byte
	for _, entry := range entries {
		content = appendLogEntry(content, entry)
	}
	return WriteFile(file, content)
}

// shortenJSON shortens the keys and strings of a document that are too long, and keeps all its other bytes. It stops at
// a syntax error, which is for the file's reader to handle.
func shortenJSON(raw []byte, log *slog.Logger) (shortened []byte, changed bool) {
	const base64Key = "assignment" // holds bytes, which may be longer than a string
	if len(raw) <= wire.MaxStringLength {
		return nil, false
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	copied := 0    // the bytes of raw that are accounted for in shortened
	previous := "" // the previous token, if it is a string
	for {
		before := int(decoder.InputOffset())
		token, err := decoder.Token()
		if err != nil {
			return append(shortened, raw[copied:]...), changed
		}
		text, _ := token.(string)
		key := previous
		previous = text
		if len(text) <= wire.MaxStringLength {
			continue
		}
		start := before + bytes.IndexByte(raw[before:], '"')
		if isValueOfKey := bytes.ContainsRune(raw[before:start], ':'); !isValueOfKey {
			key = ""
		}
		if key == base64Key {
			continue
		}
		log.Warn("shortened a stored string that is too long for the Kafka protocol",
			slog.String("key", fmt.Sprintf("%.64s", key)), slog.Int("bytes", len(text)))
		quoted, _ := json.Marshal(shortenValue(key, text)) //nolint:errchkjson // a string always encodes
		shortened = append(shortened, raw[copied:start]...)
		shortened = append(shortened, quoted...)
		copied = int(decoder.InputOffset())
		changed = true
	}
}

// shortenValue shortens the value of a JSON key. A list config stays a valid list. Any other string ends with its hash,
// so that equal names stay equal in all files, and different names stay different.
func shortenValue(key, value string) string {
	isList := func(c kafkaconfig.ResourceConfig) bool { return c.Name == key && c.Type == kafkaconfig.List }
	if slices.ContainsFunc(kafkaconfig.Topic(), isList) {
		return wire.ShortenList(value)
	}
	suffix := fmt.Sprintf("-%x", sha256.Sum256([]byte(value)))
	return strings.ToValidUTF8(value[:wire.MaxStringLength-len(suffix)], "") + suffix
}
