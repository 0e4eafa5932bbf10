package datadir

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func wantFileContent(t *testing.T, file string, want []byte) {
	t.Helper()
	if got, err := os.ReadFile(file); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s has %d bytes, %v, want the original %d", file, len(got), err, len(want))
	}
}

func TestShorteningKeepsAndNamesEveryOriginal(t *testing.T) {
	type warning struct{ Topic, Key, Copy string }
	d := &Dir{path: t.TempDir()}
	long := strings.Repeat("x", 40_000)
	topics := func(name string) []byte {
		return fmt.Appendf(nil, `{"topics":[{"name":"a"},{"name":%q,"configs":{"k":%q}},{"name":"z"}]}`, name, long)
	}
	groups := appendLogEntry(nil, fmt.Appendf(nil, `{"group":%q}`, long))
	steps := []struct {
		file    string
		content []byte
		want    warning
	}{
		{topicsFile, topics("t"), warning{"t", "k", d.file("topics.original-1.json")}},
		{topicsFile, topics("name"), warning{"name", "k", d.file("topics.original-2.json")}},
		{groupsFile, groups, warning{"", "group", d.file("groups.original-1.log")}},
	}
	for _, step := range steps {
		if err := WriteFile(d.file(step.file), step.content); err != nil {
			t.Fatal(err)
		}
		var logged bytes.Buffer
		for range 2 { // the second start finds nothing
			if err := d.shortenLongStrings(slog.New(slog.NewJSONHandler(&logged, nil))); err != nil {
				t.Fatal(err)
			}
		}
		var got warning
		if err := json.Unmarshal(logged.Bytes(), &got); err != nil || got != step.want {
			t.Errorf("logged %s, want one warning with %+v", &logged, step.want)
		}
	}
	for _, step := range steps {
		wantFileContent(t, step.want.Copy, step.content)
	}
}

func TestAFileThatCannotBeCopiedIsNotShortened(t *testing.T) {
	// With this name, the file can be replaced, but the copy's temporary file would exceed NAME_MAX.
	file := filepath.Join(t.TempDir(), strings.Repeat("f", 230)+".json")
	content := fmt.Appendf(nil, "%q", strings.Repeat("x", 40_000))
	if err := WriteFile(file, content); err != nil {
		t.Fatal(err)
	}
	if shortenJSONFile(file, slog.New(slog.DiscardHandler)) == nil {
		t.Error("shortenJSONFile succeeded without a copy")
	}
	wantFileContent(t, file, content)
}
