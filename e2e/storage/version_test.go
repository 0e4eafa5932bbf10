package storage

import (
	"context"
	endian "encoding/binary"
	"hash/crc32"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// contents returns every file and directory below dir.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := map[string]string{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		var raw []byte
		if err == nil && !d.IsDir() {
			raw, err = os.ReadFile(filepath.Join(dir, path))
		}
		all[path] = string(raw)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

// laterVersion gives a file the format version 99.
func laterVersion(name string, raw []byte) []byte {
	switch filepath.Ext(name) {
	case ".idx":
		raw[0] = 99
	case ".log": // an entry has its length, checksum and version first
		raw[8] = 99
		endian.LittleEndian.PutUint32(raw[4:], crc32.Checksum(raw[8:8+endian.LittleEndian.Uint32(raw)], crc32.MakeTable(crc32.Castagnoli)))
	default:
		raw = regexp.MustCompile(`(version"?[:=])1`).ReplaceAll(raw, []byte("${1}99"))
	}
	return raw
}

func TestADataDirectoryOfAnUnknownVersionIsRejectedAndLeftUnchanged(t *testing.T) {
	for _, file := range []string{
		"meta.properties", "metadata/meta.json", "data/meta.json", "data/topics.json", "data/seq_windows.json",
		"data/groups.log", "data/pids.log", "data/partitions/plain-0/snapshot.json", "data/partitions/plain-0/0.idx",
	} {
		t.Run(file, func(t *testing.T) {
			dir := t.TempDir()
			if err := extract("testdata/a2757bf/broker-stopped.tar.zst", dir); err != nil {
				t.Fatal(err)
			}

			before := contents(t, dir)
			later := laterVersion(file, []byte(before[file]))
			before[file] = string(later)
			if err := os.WriteFile(filepath.Join(dir, file), later, 0o600); err != nil {
				t.Fatal(err)
			}
			binary := kit.Binary(t)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			broker := exec.CommandContext(ctx, binary, "broker", "--set", "listeners=PLAINTEXT://127.0.0.1:0", "--set", "log.dirs="+dir)
			out, _ := broker.CombinedOutput()
			if broker.ProcessState.ExitCode() != 2 || !strings.Contains(string(out), file) || !strings.Contains(string(out), "99") {
				t.Errorf("the broker ended with %v, want status 2 and the file and version named:\n%s", broker.ProcessState, out)
			}
			if diff := cmp.Diff(before, contents(t, dir)); diff != "" {
				t.Errorf("the directory was changed:\n%s", diff)
			}
		})
	}
}
