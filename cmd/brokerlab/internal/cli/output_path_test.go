package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCheckOutputPathNamesTheProblemAndChangesNothing(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	existing := filepath.Join(dir, "old.json")
	if err := os.WriteFile(existing, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		"":                                 "",
		existing:                           "",
		filepath.Join(dir, "new.json"):     "",
		dir:                                "is a directory",
		filepath.Join(dir, "no", "a.json"): "the directory " + filepath.Join(dir, "no") + " does not exist",
		filepath.Join(existing, "a.json"):  "not a directory",
	} {
		err := CheckOutputPath("--save", path)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), "--save "+path+": "+want) {
			t.Errorf("CheckOutputPath(%q) = %v, want %q", path, err, want)
		}
	}
	entries, _ := os.ReadDir(dir)
	if text, _ := os.ReadFile(existing); len(entries) != 1 || string(text) != "old" {
		t.Errorf("after the checks the directory has %v and the file %q, want both unchanged", entries, text)
	}
}
