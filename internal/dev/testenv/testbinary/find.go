package testbinary

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/selfstart"
)

// built caches the result of the build in [Find].
var built struct { //nolint:gochecknoglobals // one build per test process
	once sync.Once
	path string
	err  error
}

// Find returns the path of the binary that runs labs: that of BROKERLAB_BINARY, or else this program. A test binary
// cannot run labs, so there Find builds brokerlab, once.
func Find(ctx context.Context) (string, error) {
	selfstart.Guard()
	if path := os.Getenv(variable); path != "" {
		return resolve(path)
	}
	if !testing.Testing() {
		self, err := os.Executable()
		if err != nil {
			return "", fmt.Errorf("find this binary: %w", err)
		}
		return self, nil
	}
	built.once.Do(func() {
		notice := time.AfterFunc(5*time.Second, func() {
			fmt.Fprintf(os.Stderr, "building brokerlab, which can take minutes the first time (or set %s)\n", variable)
		})
		defer notice.Stop()
		built.path, built.err = build(ctx)
	})
	return built.path, built.err
}

// resolve returns the absolute path of a program, because the processes of a lab start in other directories.
func resolve(program string) (string, error) {
	path, err := exec.LookPath(program)
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil {
		hint := ""
		if strings.Contains(program, "/") && !filepath.IsAbs(program) {
			hint = " (go test runs in the package's directory, so use an absolute path)"
		}
		return "", fmt.Errorf("%s: %w%s", variable, err, hint)
	}
	Watch(path)
	return path, nil
}
