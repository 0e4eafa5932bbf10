package kit

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Binary returns the path of the brokerlab binary under test. That is BROKERLAB_BINARY if it is set. Otherwise Binary
// builds brokerlab in dir.
func Binary(dir string) (string, error) {
	if path := os.Getenv("BROKERLAB_BINARY"); path != "" {
		return filepath.Abs(path)
	}
	path := filepath.Join(dir, "brokerlab")
	build := exec.CommandContext(context.Background(), "go", "build", "-o", path, "github.com/brokerlab/brokerlab/cmd/brokerlab") //nolint:gosec // the only variable argument is a path in the test's own directory
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build brokerlab: %w\n%s", err, out)
	}
	return path, nil
}
