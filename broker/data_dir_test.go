package broker

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/renameio/v2"

	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
)

func TestTheDirectoryOfARealKafkaIsRefusedUntouched(t *testing.T) {
	dir := t.TempDir()
	meta := "version=1\ncluster.id=MkU3OEVBNTcwNTJENDM2Qg\nnode.id=1\ndirectory.id=3cXLkzYbTHSkmZqzJ0Yw7A\n"
	if err := os.WriteFile(filepath.Join(dir, "meta.properties"), []byte(meta), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir(filepath.Join(dir, "orders-0"), 0o700); err != nil {
		t.Fatal(err)
	}
	_, err := openDataDir(dir, "", 1)
	if err == nil || !strings.Contains(err.Error(), `"orders-0"`) {
		t.Errorf("openDataDir = %v, want a refusal that names orders-0", err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != 2 {
		t.Errorf("the directory holds %v, %v; want the two entries it had", entries, err)
	}
}

func TestBrokerlabDirectoryIsReopened(t *testing.T) {
	dir := t.TempDir()
	for range 2 {
		d, err := openDataDir(dir, "", 1)
		if err != nil {
			t.Fatalf("openDataDir = %v, want nil", err)
		}
		for _, sub := range []string{"data", "metadata"} {
			if err := os.MkdirAll(filepath.Join(dir, sub), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if err := d.unlock(); err != nil {
			t.Fatalf("release = %v, want nil", err)
		}
	}
}

func TestTemporaryFilesOfAKilledStartAreRemoved(t *testing.T) {
	dir := t.TempDir()
	pending, err := renameio.TempFile(dir, filepath.Join(dir, metaFile))
	if err != nil {
		t.Fatal(err)
	}
	if err = pending.Close(); err != nil {
		t.Fatal(err)
	}
	d, err := openDataDir(dir, "", 1)
	if err != nil {
		t.Fatalf("openDataDir = %v, want nil", err)
	}
	if _, err = os.Stat(pending.Name()); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Stat(%s) = %v, want it removed", pending.Name(), err)
	}
	if _, err = openDataDir(dir, "", 1); !errors.Is(err, datadir.ErrInUse) {
		t.Errorf("a second openDataDir = %v, want %v", err, datadir.ErrInUse)
	}
	if err = d.unlock(); err != nil {
		t.Errorf("release = %v, want nil", err)
	}
}

func TestReorderedLogDirectoriesDoNotStartAnEmptyBroker(t *testing.T) {
	a, b := t.TempDir(), t.TempDir()
	for _, c := range []struct {
		dirs      string
		isRefused bool
	}{{a + "," + b, false}, {b + "," + a, true}, {a + "," + b, false}} {
		cfg, err := LoadConfig("", []string{"listeners=PLAINTEXT://127.0.0.1:0", "log.dirs=" + c.dirs}, true)
		if err != nil {
			t.Fatal(err)
		}
		broker, err := New(cfg)
		if err == nil {
			err = broker.Shutdown(t.Context())
		}
		if (err != nil) != c.isRefused {
			t.Errorf("New with log.dirs=%s = %v, want an error: %t", c.dirs, err, c.isRefused)
		}
	}
}
