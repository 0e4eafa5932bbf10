package datadir

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/renameio/v2"
)

func TestRemoveTempFilesRemovesOnlyTheFilesOfWriteFile(t *testing.T) {
	dir := t.TempDir()
	pending, err := renameio.NewPendingFile(filepath.Join(dir, topicsFile), renameio.WithTempDir(dir))
	if err != nil {
		t.Fatal(err)
	}
	defer pending.Close()
	users := []string{".meta.properties.bak1", ".topics.json20260101", ".snapshot.202601011200", topicsFile}
	for _, name := range users {
		if err = os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	RemoveTempFiles(dir)
	if _, err = os.Stat(pending.Name()); err == nil {
		t.Errorf("%s was not removed", pending.Name())
	}
	for _, name := range users {
		if _, err = os.Stat(filepath.Join(dir, name)); err != nil {
			t.Error(err)
		}
	}
}
