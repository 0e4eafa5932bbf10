package kafkaagent

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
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

func requestPrefix(p *process) string {
	return fmt.Sprintf("/tmp/.%s-%s-%s-", readyThread, p.namespace, p.innerPID)
}

func wantNoFiles(t *testing.T, a *Agent) {
	t.Helper()
	if files := must(filepath.Glob(requestPrefix(a.process) + "*")); len(files) > 0 {
		t.Errorf("files are left: %v", files)
	}
}

func TestConcurrentCallersLoadTheAgentOnce(t *testing.T) {
	for _, tool := range []string{"jattach", "jcmd"} {
		t.Run(tool, func(t *testing.T) {
			testenv.NeedPrograms(t, tool)
			e := startLookalike(t)
			var callers sync.WaitGroup
			for range 8 {
				callers.Go(func() {
					a, err := Connect(t.Context(), e.pid, Options{Attach: true, Tool: tool})
					if err != nil {
						t.Error(err)
						return
					}
					defer a.Close()
					wantListError(t, a, ErrUnsupported)
				})
			}
			callers.Wait()
			wantNoFiles(t, connect(t, e.pid, Options{}))
			if threads, jars := threadsNamed(e.pid, readyThread), openFiles(e.pid, ".jar (deleted)"); threads != 1 || jars != 1 {
				t.Errorf("the JVM has %d agent threads and %d deleted jars open, want 1 and 1", threads, jars)
			}
			if got := e.ask(t, "is java.lang open?"); got != "false" {
				t.Errorf("java.lang is open to the application: %s", got)
			}
		})
	}
}

func TestTheJcmdOfAnotherUsersJVMRunsAsThatUser(t *testing.T) {
	testenv.NeedRoot(t)
	cmd := echoJVM(t)
	cmd.Args, cmd.Dir = append(cmd.Args, "kafka"), "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	e := startEcho(t, cmd)
	testenv.Eventually(t, "the network thread", func() bool { return threadsNamed(e.pid, "data-pl") == 1 })
	t.Setenv("PATH", t.TempDir())
	a := connect(t, e.pid, Options{Attach: true})
	wantListError(t, a, ErrUnsupported)
	if loader := must(a.process.toolCommand(t.Context(), "", nil, nil)); loader.SysProcAttr.Credential.Uid != nobody {
		t.Errorf("%s runs as user %d", loader.Path, loader.SysProcAttr.Credential.Uid)
	}
}

// systemd's PrivateTmp gives a service a mount namespace, but no PID namespace.
func TestAJVMWithAPrivateTmpNeedsJattach(t *testing.T) {
	testenv.NeedRoot(t)
	testenv.NeedPrograms(t, "jattach", "unshare")
	const script = `set -e; mount --bind "$0" /mnt; mount -t tmpfs none /tmp; cd /tmp; exec java -Xmx32m -cp /mnt Echo kafka`
	echoJVM(t)
	e := startEcho(t, exec.Command("unshare", "--mount", "sh", "-c", script, shared))
	testenv.Eventually(t, "the network thread", func() bool { return threadsNamed(e.pid, "data-pl") == 1 })
	wantRefusal(t, e.pid, Options{Attach: true, Tool: "jcmd"}, NoTool)
	wantListError(t, connect(t, e.pid, Options{Attach: true}), ErrUnsupported)
	e.isUntouched(t)
}

func TestJavaagentNeedsNoAttachAndLetsTheJVMExit(t *testing.T) {
	e := startEcho(t, echoJVM(t, javaagent(), javaagent(), "-XX:+DisableAttachMechanism", "-Xrs"))
	testenv.Eventually(t, "the agent's thread", func() bool { return threadsNamed(e.pid, readyThread) == 1 })
	a := connect(t, e.pid, Options{})
	wantListError(t, a, ErrNotServing)

	e.in.Close()
	testenv.Eventually(t, "the JVM's exit", a.process.exited)
	wantListError(t, a, ErrExited)
	check(t, e.Wait())
	wantListError(t, a, ErrExited)
	wantRefusal(t, e.pid, Options{Attach: true}, NoProcess)
	wantNoFiles(t, a)
	check(t, a.Close())
	wantListError(t, a, fs.ErrClosed)
}

func TestStoppedJVMTimesOutAndRespondsLater(t *testing.T) {
	e := startLookalike(t, javaagent())
	a, impatient := connect(t, e.pid, Options{}), connect(t, e.pid, Options{Timeout: 50 * time.Millisecond})
	resume := stop(t, e)
	wantListError(t, impatient, ErrTimeout)
	resume()
	wantListError(t, a, ErrUnsupported)
	wantNoFiles(t, a)
}

func TestTheAgentLoadsBesideAnotherVersion(t *testing.T) {
	var older bytes.Buffer
	from, to := must(zip.NewReader(bytes.NewReader(Jar()), int64(len(Jar())))), zip.NewWriter(&older)
	rename := strings.NewReplacer("brokerlab/"+version, "brokerlab/v0", "brokerlab."+version, "brokerlab.v0", readyThread, "brokerlab-v0")
	for _, f := range from.File {
		must(rename.WriteString(must(to.Create(rename.Replace(f.Name))), string(must(fs.ReadFile(from, f.Name)))))
	}
	file := filepath.Join(t.TempDir(), "older.jar")
	check(t, errors.Join(to.Close(), os.WriteFile(file, older.Bytes(), 0o600)))

	e := startLookalike(t, "-javaagent:"+file)
	testenv.Eventually(t, "the older agent", func() bool { return threadsNamed(e.pid, "brokerlab-v0") == 1 })
	if _, err := Connect(t.Context(), e.pid, Options{}); err == nil || !strings.Contains(err.Error(), "another brokerlab version") {
		t.Errorf("Connect without Attach = %v", err)
	}
	wantListError(t, connect(t, e.pid, Options{Attach: true}), ErrUnsupported)
}

func TestResponsesArePrivateAndOtherUsersGetNone(t *testing.T) {
	testenv.NeedRoot(t)
	e := startLookalike(t, javaagent())
	a := connect(t, e.pid, Options{})
	prefix := requestPrefix(a.process)
	t.Cleanup(func() {
		for _, file := range must(filepath.Glob(prefix + "*")) {
			check(t, os.Remove(file))
		}
	})
	for name, uid := range map[string]int{"own": 0, "other": nobody} {
		check(t, errors.Join(os.WriteFile(prefix+name, nil, 0o600), os.Chown(prefix+name, uid, -1), os.Rename(prefix+name, prefix+name+".request")))
	}
	wantListError(t, a, ErrUnsupported) // requests are answered in order
	if mode := must(os.Stat(prefix + "own.request.response")).Mode(); mode != 0o600 {
		t.Errorf("a response has mode %v", mode)
	}
	if _, err := os.Stat(prefix + "other.request.response"); err == nil {
		t.Error("another user's request was answered")
	}
}

func TestTheResponseOfAKilledListerIsRemoved(t *testing.T) {
	testenv.Long(t, "waits 30 s")
	e := startLookalike(t, javaagent())
	a := connect(t, e.pid, Options{})
	request := requestPrefix(a.process) + "killed.request"
	check(t, os.WriteFile(request, nil, 0o600))
	wantListError(t, a, ErrUnsupported)
	must(os.Stat(request + ".response"))
	testenv.Eventually(t, "no file", func() bool { return len(must(filepath.Glob(request+"*"))) == 0 })
}
