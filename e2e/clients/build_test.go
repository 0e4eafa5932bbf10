package clients

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// unavailableError reports that a client cannot be built or installed on this machine. Its tests are skipped with that
// reason.
type unavailableError struct{ reason string }

func (e unavailableError) Error() string { return e.reason }

// buildEnv holds the directories and the results of building the client programs.
type buildEnv struct {
	// dir holds the built programs and the certificates. It is removed after the run.
	dir string
	// cacheDir is build/clients in the source tree. It keeps the Python virtual environment and the Node modules
	// between runs.
	cacheDir string
	// sourceDir is the directory with the programs' sources.
	sourceDir string

	// brokerBinary is the path of the brokerlab under test. pki has the certificates that its brokers and clients use.
	brokerBinary string
	pki          kit.PKI

	// builds has the build result of each client that this run tests, by name.
	builds map[string]buildResult

	goOnce sync.Once
	goErr  error

	registryOnce sync.Once
	registryErr  error
}

// buildResult holds a client's command line, or the error that prevented its build.
type buildResult struct {
	command []string
	err     error
}

// command returns the command line of a client, or the error that prevented its build. For a client that this run
// leaves out, it returns an unavailableError.
func (env *buildEnv) command(c client) ([]string, error) {
	b, ok := env.builds[c.name]
	if !ok {
		return nil, unavailableError{c.skipReason()}
	}
	return slices.Clone(b.command), b.err
}

// repoRoot returns the root of the source tree.
func repoRoot() string {
	dir, err := filepath.Abs("../..")
	if err != nil {
		panic(err)
	}
	return dir
}

// runBuild runs a command of a build and returns its output. Only the timeout of go test limits it, since the time of a build depends on
// the caches.
func runBuild(dir string, environment []string, command ...string) (string, error) {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir, cmd.Env, cmd.WaitDelay = dir, append(os.Environ(), environment...), time.Second
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Run(); err != nil {
		return out.String(), fmt.Errorf("%s: %w\n%s", strings.Join(command, " "), err, out.String())
	}
	return out.String(), nil
}

// requireCommands returns an unavailableError unless all of the commands are in PATH.
func requireCommands(commands ...string) error {
	for _, c := range commands {
		if _, err := exec.LookPath(c); err != nil {
			return unavailableError{c + " is not installed"}
		}
	}
	return nil
}

// goProgram returns a function that builds programs/go/<name>. That is a separate module, so that its dependencies do
// not become brokerlab's. The arguments are appended to the program's command line.
func goProgram(name string, arguments ...string) func(*buildEnv) ([]string, error) {
	return func(env *buildEnv) ([]string, error) {
		if err := requireCommands("go"); err != nil {
			return nil, err
		}
		module := filepath.Join(env.sourceDir, "go")
		env.goOnce.Do(func() {
			out, err := runBuild(module, nil, "go", "mod", "download")
			if err != nil {
				env.goErr = unavailableError{"cannot download its Go modules: " + lastLine(out)}
			}
		})
		if env.goErr != nil {
			return nil, env.goErr
		}
		binary := filepath.Join(env.dir, name)
		if _, err := runBuild(module, []string{"CGO_ENABLED=0"}, "go", "build", "-o", binary, "./"+name); err != nil {
			return nil, err
		}
		return append([]string{binary}, arguments...), nil
	}
}

// kafkaVersion is the release of Apache Kafka whose clients and tools are tested.
const kafkaVersion = "4.4.0"

// kafkaLibs returns the directory with the jars of kafkaVersion, which `make kafka` fetches. It returns an
// unavailableError if they are missing.
func kafkaLibs() (string, error) {
	kafka, err := kit.FindKafka(kafkaVersion)
	if err != nil {
		return "", unavailableError{err.Error()}
	}
	return kafka.Libs, nil
}

// javaCommand returns the start of a java command line, with options for a fast start and a small heap.
func javaCommand() []string {
	return []string{"java", "-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Xshare:auto"}
}

// javaProgram compiles programs/java against the jars of kafkaVersion.
func javaProgram(env *buildEnv) ([]string, error) {
	if err := requireCommands("javac", "java"); err != nil {
		return nil, err
	}
	libs, err := kafkaLibs()
	if err != nil {
		return nil, err
	}
	classes := filepath.Join(env.dir, "java")
	if _, err := runBuild(filepath.Join(env.sourceDir, "java"), nil, "javac", "-d", classes, "-cp", libs+"/*", "Client.java"); err != nil {
		return nil, err
	}
	logConfig := filepath.Join(env.sourceDir, "java", "log4j2.properties")
	return append(javaCommand(), "-Dlog4j2.configurationFile="+logConfig, "-cp", classes+":"+libs+"/*", "Client"), nil
}

// kafkaToolsProgram builds the program that runs Kafka's command-line tools.
func kafkaToolsProgram(env *buildEnv) ([]string, error) {
	if err := requireCommands("java"); err != nil {
		return nil, err
	}
	libs, err := kafkaLibs()
	if err != nil {
		return nil, err
	}
	// Run one tool against a port without a broker, to record the classes that it loads in a class data sharing
	// archive. The archive makes the JVMs of later tools start faster.
	archive, config := filepath.Join(env.dir, "tools.jsa"), filepath.Join(env.dir, "tools.properties")
	if err := os.WriteFile(config, []byte("default.api.timeout.ms=500\nrequest.timeout.ms=400\n"), 0o600); err != nil {
		return nil, err
	}
	command := append(javaCommand(), "-XX:ArchiveClassesAtExit="+archive, "-Xlog:disable", "-cp", libs+"/*", "org.apache.kafka.tools.TopicCommand",
		"--bootstrap-server", "127.0.0.1:1", "--command-config", config, "--list")
	if out, err := runBuild(env.dir, nil, command...); err == nil {
		return nil, fmt.Errorf("kafka-topics found a broker on port 1: %s", out)
	}
	return goProgram("tools", libs, archive)(env)
}

// kcatProgram builds the program that runs kcat.
func kcatProgram(env *buildEnv) ([]string, error) {
	if requireCommands("kcat") != nil {
		return nil, unavailableError{"kcat is not installed: make deps installs it"}
	}
	return goProgram("kcat")(env)
}

// lastLine returns the last line of a failed tool's output, which usually has the reason.
func lastLine(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return strings.TrimSpace(lines[len(lines)-1])
}

// unavailableReason reports whether err is an unavailableError, and returns its reason.
func unavailableReason(err error) (string, bool) {
	u, ok := errors.AsType[unavailableError](err)
	return u.reason, ok
}
