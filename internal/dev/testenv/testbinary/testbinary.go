// Package testbinary builds brokerlab for tests, and keeps `go test` from reusing a result after brokerlab or an
// input of its lab has changed. It serves testenv.Binary, kit.Binary, stage.Binary and labtest.
package testbinary

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
)

// variable is the environment variable with the path of a brokerlab binary.
const variable = "BROKERLAB_BINARY"

// mainPackage is an import path, so that a test in another module builds the version that its go.mod requires.
const mainPackage = "github.com/brokerlab/brokerlab/cmd/brokerlab"

// sourcesTemplate makes `go list` print the files that a package is built from, unless the package is in the standard
// library or the module cache, which do not change.
const sourcesTemplate = `{{if and .Module (or .Module.Main .Module.Replace)}}{{.Module.GoMod}}
{{range .GoFiles}}{{$.Dir}}/{{.}}
{{end}}{{range .SFiles}}{{$.Dir}}/{{.}}
{{end}}{{range .EmbedFiles}}{{$.Dir}}/{{.}}
{{end}}{{end}}`

// remedies says how a test in another module gets a binary.
const remedies = "Either set BROKERLAB_BINARY to the path of a brokerlab binary, or run the test with Go in a module that " +
	"has it as a tool:\n  go mod edit -tool " + mainPackage + " && go mod tidy"

// UnderTest returns the absolute path of the brokerlab that this module's own tests run. That is BROKERLAB_BINARY if it
// is set. Otherwise the first call builds brokerlab without cgo, as it is released. When the binary or its sources
// change, `go test` runs the package again. Do not call UnderTest before m.Run, where `go test` would not notice it.
func UnderTest() (string, error) {
	path := os.Getenv(variable)
	if path == "" {
		return buildWithoutCgo()
	}
	Watch(path)
	return filepath.Abs(path)
}

var buildWithoutCgo = sync.OnceValues(func() (string, error) { //nolint:gochecknoglobals // one build per test process
	return build(context.Background(), "CGO_ENABLED=0")
})

// build returns the path of a brokerlab in Go's build cache, and calls [Watch] for its sources. It compiles and links
// only if they have changed. env holds additional variables for the go command.
func build(ctx context.Context, env ...string) (string, error) {
	goCommand := func(args ...string) (string, error) {
		var stderr strings.Builder
		cmd := exec.CommandContext(ctx, "go", args...) //nolint:gosec // the arguments are constants
		cmd.Env, cmd.Stderr = append(os.Environ(), env...), &stderr
		out, err := cmd.Output()
		if err != nil {
			return "", fmt.Errorf("build brokerlab: %w\n%s\n%s", err, withoutSumAdvice(stderr.String()), remedies)
		}
		return strings.TrimSpace(string(out)), nil
	}
	list, err := goCommand("list", "-deps", "-f", sourcesTemplate, mainPackage)
	if err != nil {
		return "", err
	}
	sources := strings.Split(list, "\n")
	for _, file := range sources {
		Watch(file)
		Watch(filepath.Dir(file)) // a new file changes only its directory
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

// withoutSumAdvice shortens the output of a go command that lacks go.sum entries. It would advise "go get" of internal
// packages, which does not help.
func withoutSumAdvice(output string) string {
	if strings.Contains(output, "missing go.sum entry") {
		return "go.sum lacks the modules that only the binary needs."
	}
	return strings.TrimSpace(output)
}

// WatchInputs is like [Watch], for the files and environment variables that a child process reads.
func WatchInputs(files, variables []string) {
	for _, file := range files {
		Watch(file)
	}
	for _, name := range variables {
		_ = os.Getenv(name) // the cache notes the name
	}
}

// Watch makes `go test` discard the cached result of this test process when the file at path changes. The cache knows
// only the files that the process itself opens or stats during m.Run, and not those of its children.
func Watch(path string) {
	// The cache ignores a path that does not start with the module's directory, so go by way of the working directory.
	dir, _ := os.Getwd()
	resolved, _ := filepath.EvalSymlinks(dir)
	path, _ = filepath.Abs(path)
	_, _ = os.Stat(dir + strings.Repeat("/..", strings.Count(resolved, "/")) + path) //nolint:gosec // the file is not opened
}
