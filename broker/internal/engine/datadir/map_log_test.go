package datadir

import (
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

func TestAMapLogAppendsChangesAndStaysSmall(t *testing.T) {
	t.Parallel()
	l := mapLog{path: filepath.Join(t.TempDir(), "map.log")}
	want := map[string]string{}
	var last os.FileInfo
	replacements := 0
	for i := range 300 {
		changed := map[string]string{strconv.Itoa(i % 7): strconv.Itoa(i) + strings.Repeat("x", 10_000)}
		maps.Copy(want, changed)
		if err := l.save(changed, want); err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(l.path)
		if err != nil {
			t.Fatal(err)
		}
		if !os.SameFile(info, last) {
			replacements++
		}
		last = info
	}
	if replacements != 3 {
		t.Errorf("3 MB of changes replaced the file %d times, want 3", replacements)
	}
	if err := writeInPlace(l.path, os.O_APPEND, []byte("the start of an entry"), false); err != nil {
		t.Fatal(err)
	}
	var got map[string]string
	if err := l.read(&got); err != nil || !maps.Equal(got, want) {
		t.Errorf("read() = %d keys, %v; want the last value of each of %d keys", len(got), err, len(want))
	}
}
