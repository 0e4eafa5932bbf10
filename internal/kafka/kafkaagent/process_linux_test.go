package kafkaagent

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// shared is a directory that all users can read, for the whole run.
var shared string

func TestMain(m *testing.M) {
	syscall.Umask(0o022) // the JVMs of other users read the files that the tests and javac write
	var err error
	if shared, err = os.MkdirTemp("", "kafkaagent"); err == nil {
		err = errors.Join(os.Chmod(shared, 0o755), os.WriteFile(filepath.Join(shared, "agent.jar"), Jar(), 0o644))
	}
	if err != nil {
		panic(err)
	}
	status := m.Run()
	_ = os.RemoveAll(shared)
	os.Exit(status)
}

func javaagent() string { return "-javaagent:" + filepath.Join(shared, "agent.jar") }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func run(t *testing.T, command ...string) string {
	t.Helper()
	out, err := exec.Command(command[0], command[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", command, err, out)
	}
	return string(out)
}

// echo is a process that echoes lines.
type echo struct {
	*exec.Cmd
	pid int
	in  io.WriteCloser
	out *bufio.Reader
}

func startEcho(t *testing.T, cmd *exec.Cmd) *echo {
	t.Helper()
	e := &echo{Cmd: cmd, in: must(cmd.StdinPipe()), out: bufio.NewReader(must(cmd.StdoutPipe()))}
	check(t, cmd.Start())
	e.pid = cmd.Process.Pid
	t.Cleanup(func() {
		e.in.Close()
		_ = cmd.Wait()
	})
	e.isUntouched(t)
	return e
}

func (e *echo) ask(t *testing.T, question string) string {
	t.Helper()
	fmt.Fprintln(e.in, question)
	answer, err := e.out.ReadString('\n')
	check(t, err)
	return strings.TrimSpace(answer)
}

// isUntouched fails if the process has ended or has printed a thread dump.
func (e *echo) isUntouched(t *testing.T) {
	t.Helper()
	if got := e.ask(t, "alive"); got != "alive" {
		t.Fatalf("the process printed %q", got)
	}
}

var compileEcho = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("javac", "-J-XX:TieredStopAtLevel=1", "--release", "11", "-d", shared, "testdata/Echo.java").CombinedOutput()
})

// echoJVM is the command of a JVM that is not Kafka.
func echoJVM(t *testing.T, options ...string) *exec.Cmd {
	t.Helper()
	testenv.NeedPrograms(t, "java", "javac")
	if out, err := compileEcho(); err != nil {
		t.Fatalf("javac: %v\n%s", err, out)
	}
	return exec.Command("java", append(options, "-Xmx32m", "-XX:-UsePerfData", "-XX:TieredStopAtLevel=1", "-cp", shared, "Echo")...)
}

// startLookalike starts a JVM that passes the checks, and that the agent finds to be an unsupported Kafka.
func startLookalike(t *testing.T, options ...string) *echo {
	t.Helper()
	cmd := echoJVM(t, options...)
	cmd.Args = append(cmd.Args, "kafka")
	e := startEcho(t, cmd)
	testenv.Eventually(t, "the network thread", func() bool { return threadsNamed(e.pid, "data-pl") == 1 })
	return e
}

func threadsNamed(pid int, prefix string) (n int) {
	for _, file := range must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/comm", pid))) {
		if name, err := os.ReadFile(file); err == nil && strings.HasPrefix(string(name), prefix) {
			n++
		}
	}
	return n
}

func openFiles(pid int, containing string) (n int) {
	for _, fd := range must(filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))) {
		if target, err := os.Readlink(fd); err == nil && strings.Contains(target, containing) {
			n++
		}
	}
	return n
}

func connect(t *testing.T, pid int, o Options) *Agent {
	t.Helper()
	if o.Timeout == 0 {
		o.Timeout = testenv.Timeout
	}
	a, err := Connect(t.Context(), pid, o)
	check(t, err)
	t.Cleanup(func() { a.Close() })
	return a
}

func wantRefusal(t *testing.T, pid int, o Options, want Reason) {
	t.Helper()
	_, err := Connect(t.Context(), pid, o)
	if refused, ok := errors.AsType[*RefusedError](err); !ok || refused.Reason != want {
		t.Fatalf("Connect = %v, want a refusal for %s", err, want)
	}
}

func wantListError(t *testing.T, a *Agent, want error) {
	t.Helper()
	if _, err := a.List(t.Context()); !errors.Is(err, want) {
		t.Errorf("List = %v, want %v", err, want)
	}
}

// stop stops a process until the returned function is called or the test ends.
func stop(t *testing.T, e *echo) (resume func()) {
	t.Helper()
	check(t, e.Process.Signal(syscall.SIGSTOP))
	resume = func() { _ = e.Process.Signal(syscall.SIGCONT) }
	t.Cleanup(resume)
	testenv.Eventually(t, "all threads stopped", func() bool {
		for _, file := range must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", e.pid))) {
			if stat, err := os.ReadFile(file); err == nil && !strings.Contains(string(stat), ") T ") {
				return false
			}
		}
		return true
	})
	return resume
}

func TestUnsafeProcessesAreRefusedAndStayAlive(t *testing.T) {
	const disable = "-XX:+DisableAttachMechanism"
	dir := t.TempDir()
	for name, text := range map[string]string{"args": "# options\r\n\"" + disable + "\"\r\n", "flags": "+DisableAttachMechanism\n", "options": disable} {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	check(t, os.Symlink(filepath.Join(dir, "options"), filepath.Join(dir, "link")))
	for name, c := range map[string]struct {
		option, variable string
		want             Reason
	}{
		"a JVM that is not Kafka": {want: NotKafka},
		"-Xrs":                    {option: "-Xrs", want: NoSignalHandler},
		"attach disabled":         {option: disable, want: AttachDisabled},
		"dynamic loading off":     {option: "-XX:-EnableDynamicAgentLoading", want: DynamicLoadingOff},
		"JAVA_TOOL_OPTIONS":       {variable: "JAVA_TOOL_OPTIONS=" + disable, want: AttachDisabled},
		"JDK_JAVA_OPTIONS":        {variable: "JDK_JAVA_OPTIONS=@args", want: AttachDisabled},
		"_JAVA_OPTIONS":           {option: "-XX:-DisableAttachMechanism", variable: "_JAVA_OPTIONS=" + disable, want: AttachDisabled},
		"argument file":           {option: "@args", want: AttachDisabled},
		"flags file":              {option: "-XX:Flags=flags", want: AttachDisabled},
		"options file":            {option: "-XX:VMOptionsFile=" + dir + "/link", want: AttachDisabled},
	} {
		t.Run(name, func(t *testing.T) {
			cmd := echoJVM(t, strings.Fields(c.option)...)
			cmd.Dir, cmd.Env = dir, append(os.Environ(), strings.Fields(c.variable)...)
			e := startEcho(t, cmd)
			wantRefusal(t, e.pid, Options{Attach: true}, c.want)
			e.isUntouched(t)
		})
	}
	t.Run("not a JVM", func(t *testing.T) {
		e := startEcho(t, exec.Command("cat"))
		wantRefusal(t, e.pid, Options{Attach: true}, NotJVM)
		e.isUntouched(t)
	})
	t.Run("a deleted argument file", func(t *testing.T) {
		e := startLookalike(t, "@"+dir+"/args")
		check(t, os.Remove(dir+"/args"))
		wantRefusal(t, e.pid, Options{Attach: true}, OptionsUnknown)
		e.isUntouched(t)
	})
}

func TestAJVMThatCouldBeAttachedToIsLeftAlone(t *testing.T) {
	e := startLookalike(t)
	t.Run("without Attach", func(t *testing.T) { wantRefusal(t, e.pid, Options{}, NotLoaded) })
	t.Run("by the ID of a thread", func(t *testing.T) {
		p := must(openProcess(e.pid))
		defer p.dir.Close()
		wantRefusal(t, threadWithPrefix(must(p.threads()), "data-pl"), Options{Attach: true}, NoProcess)
	})
	t.Run("without the tool", func(t *testing.T) {
		t.Setenv("PATH", t.TempDir())
		wantRefusal(t, e.pid, Options{Attach: true, Tool: "jattach"}, NoTool)
	})
	t.Run("with a link in place of its attach socket", func(t *testing.T) {
		socket := fmt.Sprintf("/tmp/.java_pid%d", e.pid)
		check(t, os.Symlink(filepath.Join(t.TempDir(), "elsewhere"), socket))
		defer os.Remove(socket) //nolint:errcheck // a failed clean-up does not affect the test
		wantRefusal(t, e.pid, Options{Attach: true}, UnsafeTmpDirectory)
	})
	t.Run("while it is stopped", func(t *testing.T) {
		stop(t, e)
		wantRefusal(t, e.pid, Options{Attach: true}, Stopped)
	})
	e.isUntouched(t)
	if threadsNamed(e.pid, "Attach Listener") != 0 {
		t.Error("the JVM was attached to")
	}
}

func TestOptionFilesMustBeRegularAndUnchanged(t *testing.T) {
	p := must(openProcess(os.Getpid()))
	defer p.dir.Close()
	dir, later := t.TempDir(), time.Now().Add(time.Hour)
	check(t, errors.Join(os.WriteFile(dir+"/file", []byte("-Xrs"), 0o600), syscall.Mkfifo(dir+"/fifo", 0o600),
		os.WriteFile(dir+"/large", make([]byte, maxOptionsFile+1), 0o600)))
	if text, err := p.readUnchanged(dir+"/file", later); text != "-Xrs" || err != nil {
		t.Errorf("readUnchanged = %q, %v", text, err)
	}
	for name, since := range map[string]time.Time{"file": time.Now().Add(-time.Hour), "fifo": later, "large": later} {
		if _, err := p.readUnchanged(dir+"/"+name, since); err == nil {
			t.Errorf("%s was read", name)
		}
	}
}

func TestOnlyRegularFilesInTmpAreOpenedAndNoneIsOverwritten(t *testing.T) {
	dir := t.TempDir()
	tmp := &tmpDir{dir: must(os.Open(dir)), owner: &process{uid: os.Geteuid()}}
	defer tmp.dir.Close()
	check(t, errors.Join(tmp.create(t.Context(), "file", []byte("text")), tmp.create(t.Context(), "twice", nil), os.Link(dir+"/twice", dir+"/hard"),
		os.Symlink("file", dir+"/link"), syscall.Mkfifo(dir+"/fifo", 0o600)))
	for _, name := range []string{"link", "fifo", "hard"} {
		if _, err := tmp.open(name); err == nil {
			t.Errorf("%s was opened", name)
		}
		if tmp.create(t.Context(), name, nil) == nil {
			t.Errorf("%s was overwritten", name)
		}
	}
	must(tmp.open("file")).Close()
	tmp.owner.uid++
	if _, err := tmp.open("file"); err == nil {
		t.Error("another user's file was opened")
	}
}

func TestAMissingShellOrCatIsNotBlamedOnTmp(t *testing.T) {
	dir := t.TempDir()
	tmp := &tmpDir{dir: must(os.Open(dir)), owner: &process{}}
	defer tmp.dir.Close()
	noShell, noCat := tmp.writeCommand(t.Context(), "file"), tmp.writeCommand(t.Context(), "file")
	noShell.Path, noCat.Env = dir+"/sh", []string{"PATH=" + dir}
	for want, cmd := range map[string]*exec.Cmd{"/sh: no such file": noShell, "no cat": noCat} {
		cmd.SysProcAttr = nil // as the test's user
		if err := runWriter(cmd, nil); !errors.Is(err, errNoWriter) || !strings.Contains(err.Error(), want) {
			t.Errorf("runWriter = %v, want %q", err, want)
		}
	}
	if files := must(os.ReadDir(dir)); len(files) > 0 {
		t.Errorf("the directory has %v", files)
	}
}
