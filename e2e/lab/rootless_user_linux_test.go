package lab

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// ordinaryUser is a user ID without an account or privileges. The test's end checks that it has left nothing outside its home.
type ordinaryUser struct {
	id   string
	dir  string // has bin, home, kafka and tmp
	home string
	// setUp is a shell script that root runs before each command, with private mounts.
	setUp string
}

// userCount gives each test its own user ID, because a test finds its leftovers by that ID.
var userCount atomic.Int64

// newOrdinaryUser prepares a user ID without privileges, with a home directory and a copy of brokerlab. It skips t if
// such a user cannot create user namespaces. When t ends, it checks that the user has left nothing behind.
func newOrdinaryUser(t *testing.T) *ordinaryUser {
	t.Helper()
	harness.NeedRoot(t)
	dir, err := os.MkdirTemp("/tmp", "brokerlab-user-") //nolint:usetesting // t.TempDir does not fit, because only root can enter it
	harness.Must(t, err)
	t.Cleanup(func() { harness.Must(t, os.RemoveAll(dir)) })
	harness.Must(t, os.Chmod(dir, 0o755))
	const unusedIDs, idsPerProcess = 1_500_000_000, 100
	id := unusedIDs + os.Getpid()*idsPerProcess + int(userCount.Add(1)%idsPerProcess)
	u := &ordinaryUser{id: strconv.Itoa(id), dir: dir, home: filepath.Join(dir, "home")}
	harness.MustRun(t, "", "install", "-D", harness.BinaryPath(t), filepath.Join(dir, "bin", "brokerlab"))
	harness.MustRun(t, "", "install", "-d", "-o", u.id, u.home)
	harness.MustRun(t, "", "install", "-d", "-m", "1777", filepath.Join(dir, "tmp"))
	if out, err := u.command("unshare", "-Urnpf", "--mount-proc", "true").CombinedOutput(); err != nil {
		t.Skipf("needs user namespaces for ordinary users: %v: %s", err, out)
	}
	t.Cleanup(func() { u.checkNothingLeft(t) })
	return u
}

// installPackage replaces the user's brokerlab with that of the .deb.
func (u *ordinaryUser) installPackage(t *testing.T) {
	t.Helper()
	harness.MustRun(t, "", "install", harness.PackagedBinary(t), filepath.Join(u.dir, "bin", "brokerlab"))
}

// installKafka copies a release to where the user can read it.
func (u *ordinaryUser) installKafka(t *testing.T) {
	t.Helper()
	harness.NeedKafka(t, "4.4.0")
	releases := filepath.Join(u.dir, "kafka")
	harness.Must(t, os.Mkdir(releases, 0o755))
	release := strings.TrimSpace(harness.MustRun(t, "", harness.BinaryPath(t), "kafka", "path", "4.4.0"))
	harness.MustRun(t, "", "cp", "-RL", "--no-preserve=mode", release, filepath.Join(releases, "4.4.0"))
}

// command returns a command that becomes the user's program, in a process group of its own.
func (u *ordinaryUser) command(args ...string) *exec.Cmd {
	setUp := []string{"-m", "sh", "-ec", u.setUp + "\n" + `exec "$@"`, "sh"}
	become := []string{"setpriv", "--reuid", u.id, "--regid", u.id, "--clear-groups"}
	cmd := exec.Command("unshare", slices.Concat(setUp, become, args)...)
	cmd.Dir = u.home
	cmd.Env = []string{"HOME=" + u.home, "PATH=" + u.dir + "/bin:" + os.Getenv("PATH"), "BROKERLAB_KAFKA_DIR=" + u.dir + "/kafka"}
	cmd.Env = append(cmd.Env, "TMPDIR="+u.dir+"/tmp")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return cmd
}

// shell runs a command line, which must exit with this status.
func (u *ordinaryUser) shell(t *testing.T, status int, line string) harness.Result {
	t.Helper()
	var stdout, stderr strings.Builder
	cmd := u.command("sh", "-ec", line)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); cmd.ProcessState.ExitCode() != status {
		t.Fatalf("%s = %v, want exit status %d\n%s%s", line, err, status, &stdout, &stderr)
	}
	return harness.Result{Stdout: stdout.String(), Stderr: stderr.String(), Code: status}
}

// writeScenario writes s.yaml.
func (u *ordinaryUser) writeScenario(t *testing.T, text string) {
	t.Helper()
	harness.Must(t, os.Chmod(harness.WriteFile(t, u.home, "s.yaml", text), 0o644))
}

// decode reads a JSON file in the home directory, which must belong to the user.
func (u *ordinaryUser) decode(t *testing.T, name string, document any) {
	t.Helper()
	file := filepath.Join(u.home, name)
	if owner := harness.MustRun(t, "", "stat", "--printf", "%u:%g", file); owner != u.id+":"+u.id {
		t.Errorf("owner of %s = %s, want %s", name, owner, u.id)
	}
	harness.Must(t, json.Unmarshal([]byte(harness.ReadFile(t, file)), document))
}

// processes returns the status files of the user's processes that have not exited.
func (u *ordinaryUser) processes() []string {
	all, _ := filepath.Glob("/proc/[0-9]*/status")
	return slices.DeleteFunc(all, func(file string) bool {
		status, _ := os.ReadFile(file)
		isUsers := strings.Contains(string(status), fmt.Sprintf("\nUid:\t%s\t", u.id))
		return !isUsers || strings.Contains(string(status), "\nState:\tZ")
	})
}

// checkNothingLeft looks for processes and files. The user's mounts cannot outlive the last process of their namespace.
func (u *ordinaryUser) checkNothingLeft(t *testing.T) {
	t.Helper()
	kit.Eventually(t, "the user's processes have exited", func() bool { return len(u.processes()) == 0 })
	found := harness.Run(t, "", "find", "/tmp", "/var/tmp", "/run", "/dev/shm", u.dir+"/tmp", "-maxdepth", "2", "-uid", u.id)
	if found.Stdout != u.home+"\n" {
		t.Errorf("the user's files = %q, want only %s", found.Stdout, u.home)
	}
}
