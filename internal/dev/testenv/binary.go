package testenv

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv/testbinary"
)

// Binary returns the absolute path of the brokerlab under test. That is BROKERLAB_BINARY if it is set. Otherwise Binary
// builds brokerlab without cgo, as it is released. When the binary or its sources change, `go test` runs the package
// again.
func Binary(tb testing.TB) string {
	tb.Helper()
	var err error
	path := os.Getenv("BROKERLAB_BINARY")
	if path == "" {
		path, err = testbinary.Build(tb.Context(), "CGO_ENABLED=0")
	} else {
		testbinary.Watch(path)
		path, err = filepath.Abs(path)
	}
	if err != nil {
		tb.Fatal(err)
	}
	return path
}
