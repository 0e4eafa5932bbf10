package stage

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/onsi/ginkgo/v2"
)

// BinaryVariable is the environment variable with the path of the brokerlab binary that runs brokers and lab owner
// processes.
const BinaryVariable = "BROKERLAB_BINARY"

// binaryPackage is the import path of the brokerlab command.
const binaryPackage = "github.com/brokerlab/brokerlab/cmd/brokerlab"

// builtBinary caches the brokerlab binary that a test process builds, because a test binary cannot run brokers itself.
var builtBinary struct { //nolint:gochecknoglobals // one build per test process
	once sync.Once
	path string
	err  error
}

// Binary returns the path of the brokerlab binary. That is the value of [BinaryVariable] if it is set. Otherwise it is
// this process's executable, except under `go test`, where Binary builds brokerlab once per process.
func Binary(ctx context.Context) (string, error) {
	if path := os.Getenv(BinaryVariable); path != "" {
		return path, nil
	}
	self, err := os.Executable()
	if err != nil {
		return "", fmt.Errorf("find this binary: %w", err)
	}
	if !strings.HasSuffix(self, ".test") {
		return self, nil
	}
	builtBinary.once.Do(func() { builtBinary.path, builtBinary.err = buildBinary(ctx) })
	return builtBinary.path, builtBinary.err
}

// buildBinary compiles brokerlab into the user's cache directory and returns its path.
func buildBinary(ctx context.Context) (string, error) {
	dir, err := binaryCacheDir()
	if err != nil {
		return "", fmt.Errorf("build brokerlab: %w", err)
	}
	tempPath := filepath.Join(dir, fmt.Sprintf("new-%d", os.Getpid()))
	// Building by import path makes a test in another module build the version that its go.mod requires.
	cmd := exec.CommandContext(ctx, "go", "build", "-o", tempPath, binaryPackage) //nolint:gosec // tempPath is generated above, and is not user input
	cmd.Stdout, cmd.Stderr = ginkgo.GinkgoWriter, ginkgo.GinkgoWriter
	if err = cmd.Run(); err != nil {
		return "", fmt.Errorf("build brokerlab: %w", err)
	}
	// The file is named after its hash, so concurrent test processes share identical builds and never overwrite a
	// different build.
	content, err := os.ReadFile(tempPath)
	if err != nil {
		return "", fmt.Errorf("build brokerlab: %w", err)
	}
	path := filepath.Join(dir, fmt.Sprintf("brokerlab-%x", sha256.Sum256(content)))
	if err := os.Rename(tempPath, path); err != nil { //nolint:gosec // both paths are generated above, and are not user input
		return "", fmt.Errorf("build brokerlab: %w", err)
	}
	return path, nil
}

// binaryCacheDir returns the directory for built binaries, and creates it if necessary. The directory is private to the
// user, because the binaries run as root. Builds older than 24 hours are removed.
func binaryCacheDir() (string, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "brokerlab-scenarios")
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return dir, os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return "", err
	}
	for _, e := range entries {
		if info, statErr := e.Info(); statErr == nil && time.Since(info.ModTime()) > 24*time.Hour {
			_ = os.Remove(filepath.Join(dir, e.Name())) // another test process may have removed it first
		}
	}
	return dir, nil
}
