package harness

import (
	"os"
	"path/filepath"
	"testing"
)

// WriteFile writes text to the file name in dir, and returns its path.
func WriteFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	p := filepath.Join(dir, name)
	if err := os.WriteFile(p, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return p
}

// Must ends t with a failure unless err is nil.
func Must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ReadFile returns the content of a file, or fails t.
func ReadFile(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// inRepository returns the path of a file of the repository, for a test that runs in e2e or in a directory of it.
func inRepository(name string) string {
	if _, err := os.Stat("../go.mod"); err == nil {
		return filepath.Join("..", name)
	}
	return filepath.Join("..", "..", name)
}
