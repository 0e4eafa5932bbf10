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
	"path/filepath"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/internal/wire"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// kfake ends the process if a response has a string that is too long for the protocol, so it must not load one. Earlier
// releases stored such lists and member IDs. A legal name can grow too: JSON replaces each byte that is not UTF-8 with
// a character of three bytes.

// longString locates a stored string that is too long.
type longString struct {
	name string // the latest value of a key "name", which in topicsFile is the topic
	key  string // empty unless text is the value of a key
	text string
}

// shortenLongStrings rewrites the files that have a string of more than [wire.MaxStringLength] bytes, and keeps a copy
// of each.
func (d *Dir) shortenLongStrings(log *slog.Logger) error {
	var errs []error
	for _, name := range []string{topicsFile, sessionFile, GroupConfigsFile} {
		errs = append(errs, shortenJSONFile(d.file(name), log))
	}
	for _, name := range []string{groupsFile, pidsFile} {
		errs = append(errs, shortenStateLog(d.file(name), log))
	}
	return errors.Join(errs...)
}

func shortenJSONFile(file string, log *slog.Logger) error {
	raw, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if shortened, found := shortenJSON(raw); len(found) > 0 {
		return writeShortened(file, shortened, found, log)
	}
	return nil
}

func shortenStateLog(file string, log *slog.Logger) error {
	entries, _, err := readStateLog(file)
	if err != nil {
		return err
	}
	var all []longString
	for i, entry := range entries {
		if shortened, found := shortenJSON(entry); len(found) > 0 {
			entries[i] = shortened
			all = append(all, found...)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return writeShortened(file, encodeStateLog(entries), all, log)
}

// writeShortened copies a file, warns of each long string, and only then replaces the file with content.
func writeShortened(file string, content []byte, found []longString, log *slog.Logger) error {
	original, err := keepOriginal(file)
	if err != nil {
		return fmt.Errorf("copy %s before shortening its strings: %w", file, err)
	}
	name := filepath.Base(file)
	for _, s := range found {
		var topic slog.Attr // handlers omit an empty attribute
		if name == topicsFile {
			topic = slog.String("topic", s.name)
		}
		log.Warn("shortening a stored string that is too long for the Kafka protocol",
			slog.String("file", name), topic, slog.String("key", fmt.Sprintf("%.64s", s.key)),
			slog.String("prefix", fmt.Sprintf("%.64s", s.text)), slog.Int("bytes", len(s.text)),
			slog.String("copy", original))
	}
	return WriteFile(file, content)
}

// keepOriginal durably copies a file to the first free name such as topics.original-1.json, and returns that path. The
// directory's lock keeps the name free. The extension stays last, for [TempFileTarget].
func keepOriginal(file string) (string, error) {
	raw, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	extension := filepath.Ext(file)
	for n := 1; ; n++ {
		path := fmt.Sprintf("%s.original-%d%s", strings.TrimSuffix(file, extension), n, extension)
		_, err = os.Lstat(path)
		if errors.Is(err, fs.ErrNotExist) {
			return path, WriteFile(path, raw)
		}
		if err != nil {
			return "", err
		}
	}
}

// shortenJSON shortens the keys and strings of a document that are too long, and keeps all its other bytes. It stops at
// a syntax error, which is for the file's reader to handle.
func shortenJSON(raw []byte) (shortened []byte, found []longString) {
	const base64Key = "assignment" // holds bytes, which may be longer than a string
	if len(raw) <= wire.MaxStringLength {
		return nil, nil
	}
	decoder := json.NewDecoder(bytes.NewReader(raw))
	copied := 0    // the bytes of raw that are accounted for in shortened
	previous := "" // the previous token, if it is a string
	name := ""
	for {
		before := int(decoder.InputOffset())
		token, err := decoder.Token()
		if err != nil {
			return append(shortened, raw[copied:]...), found
		}
		text, _ := token.(string)
		key := previous
		previous = text
		if text == "" {
			continue
		}
		start := before + bytes.IndexByte(raw[before:], '"')
		if isValueOfKey := bytes.ContainsRune(raw[before:start], ':'); !isValueOfKey {
			key = ""
		}
		if key == "name" {
			name = text
		}
		if len(text) <= wire.MaxStringLength || key == base64Key {
			continue
		}
		found = append(found, longString{name: name, key: key, text: text})
		quoted, _ := json.Marshal(shortenValue(key, text)) //nolint:errchkjson // a string always encodes
		shortened = append(shortened, raw[copied:start]...)
		shortened = append(shortened, quoted...)
		copied = int(decoder.InputOffset())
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
