package kit

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
)

const mainPackage = "github.com/brokerlab/brokerlab/cmd/brokerlab"

// Binary is like [FindBinary], but fails tb on an error.
func Binary(tb testing.TB) string {
	tb.Helper()
	path, err := FindBinary()
	if err != nil {
		tb.Fatal(err)
	}
	return path
}

// FindBinary returns the path of the brokerlab under test. That is BROKERLAB_BINARY if it is set. Otherwise the first
// call builds brokerlab. When the binary or its sources change, `go test` runs the package again. Do not call
// FindBinary before m.Run, where `go test` would not notice it.
func FindBinary() (string, error) { return findBinaryOnce() }

var findBinaryOnce = sync.OnceValues(func() (string, error) { //nolint:gochecknoglobals // one build per test process
	if path := os.Getenv("BROKERLAB_BINARY"); path != "" {
		watch(path)
		return filepath.Abs(path)
	}
	return build(context.Background())
})

// sourcesTemplate makes `go list` print the files that a package is built from, unless the package is in the standard
// library or the module cache, which do not change.
const sourcesTemplate = `{{if and .Module (or .Module.Main .Module.Replace)}}{{.Module.GoMod}}
{{range .GoFiles}}{{$.Dir}}/{{.}}
{{end}}{{range .SFiles}}{{$.Dir}}/{{.}}
{{end}}{{range .EmbedFiles}}{{$.Dir}}/{{.}}
{{end}}{{end}}`

// build returns the path of a brokerlab in Go's build cache, and watches its sources. It compiles and links only if
// they have changed. internal/dev/testenv/testbinary does the same for the tests outside e2e.
func build(ctx context.Context) (string, error) {
	goCommand := func(args ...string) (string, error) {
		var stderr strings.Builder
		cmd := exec.CommandContext(ctx, "go", args...) //nolint:gosec // the arguments are constants
		cmd.Env, cmd.Stderr = append(os.Environ(), "CGO_ENABLED=0"), &stderr
		out, err := cmd.Output()
		if err != nil {
			return "", fmt.Errorf("build brokerlab: %w\n%s", err, &stderr)
		}
		return strings.TrimSpace(string(out)), nil
	}
	list, err := goCommand("list", "-deps", "-f", sourcesTemplate, mainPackage)
	if err != nil {
		return "", err
	}
	sources := strings.Split(list, "\n")
	for _, file := range sources {
		watch(file)
		watch(filepath.Dir(file)) // a new file changes only its directory
	}
	// Test processes take turns, so that only one links, and none runs a file that another is still writing. The lock
	// is on the directory of mainPackage, which is listed last. The build also works without it.
	if lock, openErr := os.Open(filepath.Dir(sources[len(sources)-1])); openErr == nil {
		defer lock.Close() //nolint:errcheck // nothing was written
		_ = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX)
	}
	// `go run` keeps its executables in the build cache. A run that has to link prints the path of a temporary copy,
	// which it then deletes. The next run prints the cached path.
	for range 2 {
		path, runErr := goCommand("run", "-exec", "echo", mainPackage)
		if runErr != nil {
			return "", runErr
		}
		if _, err = os.Stat(path); err == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("find brokerlab in Go's build cache: %w; build it and set BROKERLAB_BINARY", err)
}

// watch makes `go test` discard the cached result of this test process when the file at path changes. The cache knows
// only the files that the process itself opens or stats during m.Run, and not those of its children.
func watch(path string) {
	// The cache ignores a path that does not start with the module's directory, so go by way of the working directory.
	dir, _ := os.Getwd()
	resolved, _ := filepath.EvalSymlinks(dir)
	path, _ = filepath.Abs(path)
	_, _ = os.Stat(dir + strings.Repeat("/..", strings.Count(resolved, "/")) + path) //nolint:gosec // the result is not used
}
