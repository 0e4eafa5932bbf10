package kafkahome

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

const serverJar = "kafka_2.13-3.9.1/libs/kafka_2.13-3.9.1.jar"

// buildArchive returns a .tgz with these files, each of which contains its own name. "NAME -> TARGET" adds a symbolic
// link.
func buildArchive(t *testing.T, names ...string) []byte {
	t.Helper()
	var packed bytes.Buffer
	zipped := gzip.NewWriter(&packed)
	entries := tar.NewWriter(zipped)
	var err error
	for _, name := range names {
		if link, target, ok := strings.Cut(name, " -> "); ok {
			header := &tar.Header{Name: link, Typeflag: tar.TypeSymlink, Linkname: target}
			err = errors.Join(err, entries.WriteHeader(header))
			continue
		}
		// The mode is setuid and world-writable, which unpacking must ignore.
		header := &tar.Header{Name: name, Mode: 0o4777, Size: int64(len(name))}
		err = errors.Join(err, entries.WriteHeader(header))
		_, writeErr := entries.Write([]byte(name))
		err = errors.Join(err, writeErr)
	}
	if err = errors.Join(err, entries.Close(), zipped.Close()); err != nil {
		t.Fatal(err)
	}
	return packed.Bytes()
}

func writeArchive(t *testing.T, name string, content []byte) string {
	t.Helper()
	if err := os.WriteFile(name, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func TestOnlyTheJarsOfAnArchiveAreUnpackedAndOnlyOnce(t *testing.T) {
	dir := t.TempDir()
	t.Setenv(Variable, dir)
	file := writeArchive(t, filepath.Join(t.TempDir(), "kafka.tgz"),
		buildArchive(t, "kafka_2.13-3.9.1/bin/start.sh", "kafka_2.13-3.9.1/logs -> elsewhere", "kafka_2.13-3.9.1/libs/._a.jar", "./"+serverJar))
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			if h, err := Open(file); err != nil || h.Version != "3.9.1" {
				t.Errorf("Open = %+v, %v, want 3.9.1", h, err)
			}
		})
	}
	all.Wait()
	h, err := Open(file)
	if err != nil {
		t.Fatal(err)
	}
	wantOnlyEntry(t, filepath.Join(dir, unpackedDir), filepath.Base(h.Folder))
	wantOnlyEntry(t, h.Folder, "libs")
	wantOnlyEntry(t, filepath.Join(h.Folder, "libs"), filepath.Base(serverJar))
	info, err := os.Stat(filepath.Join(h.Folder, "libs", filepath.Base(serverJar)))
	if err != nil || info.Mode()&^0o644 != 0 {
		t.Errorf("the jar is %v, %v, want a mode of at most 0644", info, err)
	}
	if listed, err := List(); err != nil || len(listed) != 0 {
		t.Errorf("List = %v, %v, want no fetched release", listed, err)
	}
}

func TestAnArchiveThatWasReplacedIsUnpackedAgain(t *testing.T) {
	t.Setenv(Variable, t.TempDir())
	file := filepath.Join(t.TempDir(), "kafka.tgz")
	for _, version := range []string{"3.9.1", "4.4.0"} {
		writeArchive(t, file, buildArchive(t, "libs/kafka_2.13-"+version+".jar"))
		if h, err := Open(file); err != nil || h.Version != version {
			t.Errorf("Open = %+v, %v, want %s", h, err, version)
		}
	}
}

func TestInvalidArchiveIsRefusedAndLeavesNoFiles(t *testing.T) {
	whole := buildArchive(t, serverJar)
	wrongSum := bytes.Clone(whole)
	wrongSum[len(wrongSum)-6]++
	for name, c := range map[string]struct {
		content []byte
		want    string
	}{
		"empty":          {nil, "gzip"},
		"an error page":  {[]byte("<html>404 Not Found</html>"), "gzip"},
		"cut off":        {whole[:len(whole)/2], "incomplete"},
		"wrong checksum": {wrongSum, "damaged"},
		"the source":     {buildArchive(t, "kafka-3.9.1-src/build.gradle"), "binary"},
		"too old":        {buildArchive(t, "k/libs/kafka_2.13-3.6.2.jar"), "too old"},
		"two releases":   {buildArchive(t, serverJar, "other/libs/kafka_2.13-4.4.0.jar"), "both"},
		"a parent":       {buildArchive(t, serverJar, "../libs/a.jar"), "outside"},
		"a linked jar":   {buildArchive(t, serverJar, "kafka_2.13-3.9.1/libs/a.jar -> ../b.jar"), "regular"},
		"a jar twice":    {buildArchive(t, serverJar, serverJar), "exists"},
	} {
		dir := t.TempDir()
		t.Setenv(Variable, dir)
		h, err := Open(writeArchive(t, filepath.Join(t.TempDir(), "kafka.tgz"), c.content))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: Open = %+v, %v, want an error with %q", name, h, err, c.want)
		}
		if left, _ := filepath.Glob(filepath.Join(dir, "*", "*")); len(left) > 0 {
			t.Errorf("%s: Open left %v", name, left)
		}
	}
}
