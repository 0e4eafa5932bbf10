//go:build linux

package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// inputs has a digest of each thing that can decide the result of a job, by a name for messages.
//
// Go's test cache cannot take its place. That cache misses the files and variables that a child process reads, files
// outside the module, and the installation of something that a test skipped for.
type inputs map[string]string

// changed returns the sorted names of the inputs that differ from those of an earlier run.
func (in inputs) changed(earlier inputs) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(in)), func(name string) bool { return in[name] == earlier[name] })
}

// readInputs returns the present inputs of a job. It compiles the job's package.
func readInputs(ctx context.Context, j job) (inputs, error) {
	files, err := treeFiles(ctx, j)
	if err != nil {
		return nil, err
	}
	list := []string{"env", "GOVERSION"}
	if j.pkg != "" {
		list = []string{"list", "-export", "-deps", "-test", "-f", "{{.BuildID}}", j.pkg}
	}
	code, err := output(ctx, cmp.Or(os.Getenv("GO"), "go"), list...)
	if err != nil {
		return nil, err
	}
	kernel, err := os.ReadFile("/proc/version")
	if err != nil {
		return nil, err
	}
	return inputs{
		"its code":     digest(code),
		"its command":  digest(j.command...),
		"the tree":     contents(files...),
		"the binary":   contents(os.Getenv("BROKERLAB_BINARY")),
		"the kernel":   digest(string(kernel)),
		"a variable":   digest(variables()...),
		"Java":         java(ctx),
		"another tool": tools(ctx),
		// Only libs counts, because brokerlab writes a cache for the JVM beside it.
		"Kafka":            installed(filepath.Join(os.Getenv("BROKERLAB_KAFKA_DIR"), "*", "libs", "*")),
		"a client library": installed("build/clients/jars/*.jar", "build/clients/venv", "build/clients/node_modules"),
	}, nil
}

// treeFiles returns the files of the checkout that a job or its child processes may read. For a package, that leaves out
// the code of tests, of which the compiler knows the relevant part, and the manual, unless its tests name a page.
func treeFiles(ctx context.Context, j job) ([]string, error) {
	list, err := output(ctx, "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	if err != nil {
		return nil, err
	}
	files := slices.Sorted(strings.SplitSeq(strings.TrimSuffix(list, "\x00"), "\x00"))
	if j.pkg == "" {
		return files, nil
	}
	var (
		testCode = regexp.MustCompile(`_test\.go$|^e2e/internal/.*\.go$`)
		testData = regexp.MustCompile(`^examples/|(^|/)testdata/`)
		page     = regexp.MustCompile(`^docs/|^[^/]+\.md$`)
		pageName = regexp.MustCompile(`(?m)^\s*[^/\s].*(\bdocs\b|\.md\b)`) // in a line that is no comment
	)
	readsPages := slices.ContainsFunc(files, func(file string) bool {
		if filepath.Dir(file) != filepath.Clean(j.pkg) || !testCode.MatchString(file) {
			return false
		}
		text, _ := os.ReadFile(file) // git also lists deleted files
		return pageName.Match(text)
	})
	return slices.DeleteFunc(files, func(file string) bool {
		isTestCode := testCode.MatchString(file) && !testData.MatchString(file)
		return isTestCode || page.MatchString(file) && !readsPages
	}), nil
}

// variables returns the sorted entries of the environment that configure tests, Go programs, JVMs or Kafka.
func variables() []string {
	relevant := regexp.MustCompile(`^(BROKERLAB_|KAFKA_|GINKGO_|FUZZ|_?JAVA_|JDK_|CLASSPATH=|GO[A-Z0-9]*=|CGO_|TMPDIR=)`)
	return slices.DeleteFunc(slices.Sorted(slices.Values(os.Environ())), func(entry string) bool { return !relevant.MatchString(entry) })
}

// untrackedVariable returns the name of a variable that may point to an input which [readInputs] does not know, such as
// a running Kafka or a build of it, or "" if none is set.
func untrackedVariable() string {
	tracked := []string{"BINARY", "KAFKA_DIR", "LONG", "SOAK", "SEED", "CASES", "SCALE", "KERNEL_OFF", "WAIT"}
	for _, entry := range variables() {
		name, value, _ := strings.Cut(entry, "=")
		if suffix, isOurs := strings.CutPrefix(name, "BROKERLAB_"); isOurs && value != "" && !slices.Contains(tracked, suffix) {
			return name
		}
	}
	return ""
}

// java returns a digest of each JVM that tests may choose: those of PATH, JAVA_HOME and /usr/lib/jvm.
func java(ctx context.Context) string {
	homes := []string{"/usr/lib/jvm/*"}
	if home := os.Getenv("JAVA_HOME"); home != "" {
		homes = append(homes, home)
	}
	if program := findProgram("java"); program != "" {
		homes = append(homes, filepath.Dir(filepath.Dir(program)))
	}
	var patterns []string
	for _, home := range homes {
		patterns = append(patterns, home+"/bin/java", home+"/lib/modules", home+"/conf/security/java.security")
	}
	return digest(installed(patterns...), version(ctx, "java", "-fullversion"))
}

// tools returns a digest of the other programs that tests run.
func tools(ctx context.Context) string {
	var paths []string
	for _, name := range []string{
		"bash", "chromium", "chromium-browser", "curl", "git", "google-chrome", "haproxy", "ip", "jattach", "jq", "kcat", "mvn",
		"node", "openssl", "podman", "python3",
	} {
		paths = append(paths, findProgram(name))
	}
	return digest(installed(paths...), version(ctx, "kcat", "-V"), version(ctx, "node", "--version"))
}

// findProgram returns the file that a name in PATH leads to, or "".
func findProgram(name string) string {
	path, err := exec.LookPath(name)
	if err != nil {
		return ""
	}
	path, _ = filepath.EvalSymlinks(path)
	return path
}

// version returns what a program prints about its version, or "" if it is missing. That covers its shared libraries, and
// the real program behind a version manager's script.
func version(ctx context.Context, program, flag string) string {
	text, _ := exec.CommandContext(ctx, program, flag).CombinedOutput() //nolint:gosec // the arguments are constants
	return string(text)
}

// installed returns a digest of the names, sizes and times of all files at or below the glob patterns. Installations
// are too large to read for each package.
func installed(patterns ...string) string {
	var entries []string
	for _, pattern := range patterns {
		roots, _ := filepath.Glob(pattern)
		for _, root := range roots {
			_ = filepath.WalkDir(root, func(path string, _ fs.DirEntry, _ error) error { //nolint:gosec // it only lists files
				if filepath.Base(path) == "__pycache__" { // Python writes it during the tests
					return fs.SkipDir
				}
				if info, err := os.Stat(path); err == nil && !info.IsDir() {
					entries = append(entries, fmt.Sprintf("%s %d %d", path, info.Size(), info.ModTime().UnixNano()))
				}
				return nil
			})
		}
	}
	return digest(entries...)
}

// contents returns a digest of the names, permissions and content of files. A file that cannot be read counts with its
// error.
func contents(files ...string) string {
	var entries []string
	for _, file := range files {
		content, readErr := os.ReadFile(file) //nolint:gosec // the names come from git and the Makefile
		info, statErr := os.Stat(file)        //nolint:gosec // as above
		if err := errors.Join(readErr, statErr); err != nil {
			entries = append(entries, err.Error())
			continue
		}
		entries = append(entries, fmt.Sprintf("%s %v %x", file, info.Mode(), sha256.Sum256(content)))
	}
	return digest(entries...)
}

func digest(texts ...string) string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(strings.Join(texts, "\x00"))))
}

// output runs a program, and returns its standard output.
func output(ctx context.Context, program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...) //nolint:gosec // runs go, git and the scripts of the checkout
	cmd.Stderr = &stderr
	text, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, strings.TrimSpace(stderr.String()))
	}
	return string(text), nil
}
