package kafkaagent

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

func wantNoAttach(t *testing.T, e *echo) {
	t.Helper()
	e.isUntouched(t)
	if threadsNamed(e.pid, "Attach Listener") != 0 {
		t.Error("the JVM was attached to")
	}
}

func TestAJVMThatIsShortOfDescriptorsIsNeitherAttachedToNorListed(t *testing.T) {
	e := startLookalike(t)
	leave := func(free int) {
		var limit unix.Rlimit
		check(t, unix.Prlimit(e.pid, unix.RLIMIT_NOFILE, nil, &limit))
		limit.Cur = uint64(openFiles(e.pid, "") + free)
		check(t, unix.Prlimit(e.pid, unix.RLIMIT_NOFILE, &limit, nil))
	}
	leave(descriptorsToLoad - 10)
	wantRefusal(t, e.pid, Options{Attach: true}, FewDescriptors)
	if _, err := Diagnose(t.Context(), e.pid, "VM.flags"); err == nil {
		t.Error("Diagnose succeeded, want a refusal")
	}
	wantNoAttach(t, e)

	leave(descriptorsToLoad + 10)
	a := connect(t, e.pid, Options{Attach: true})
	leave(descriptorsToList + 10)
	wantListError(t, connect(t, e.pid, Options{Attach: true}), ErrUnsupported)
	leave(5)
	_, err := a.List(t.Context())
	if refused, ok := errors.AsType[*RefusedError](err); !ok || refused.Reason != FewDescriptors {
		t.Errorf("List = %v, want a refusal for %s", err, FewDescriptors)
	}
}

func TestAJVMThatCannotStartAThreadIsRefused(t *testing.T) {
	testenv.NeedRoot(t)
	t.Run("ulimit", func(t *testing.T) {
		cmd := echoJVM(t)
		cmd.Args, cmd.Dir = append(cmd.Args, "kafka"), "/"
		user := &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
		cmd.SysProcAttr = user
		e := startEcho(t, cmd)
		testenv.Eventually(t, "the network thread", func() bool { return threadsNamed(e.pid, "data-pl") == 1 })
		limit := exec.Command("prlimit", "--pid", strconv.Itoa(e.pid), fmt.Sprint("--nproc=", threadsNamed(e.pid, "")))
		limit.SysProcAttr = user
		check(t, limit.Run())
		wantRefusal(t, e.pid, Options{Attach: true}, FewThreads)
		wantNoAttach(t, e)
	})
	t.Run("the parent cgroup", func(t *testing.T) {
		root := "/sys/fs/cgroup/pids"
		if _, err := os.Stat(root); err != nil {
			root = filepath.Dir(root)
		}
		parent := fmt.Sprintf("%s/kafkaagent-%d", root, os.Getpid())
		t.Cleanup(func() { _, _ = os.Remove(parent+"/jvm"), os.Remove(parent) })
		_ = os.MkdirAll(parent+"/jvm", 0o755)
		if _, err := os.Stat(parent + "/pids.max"); err != nil {
			t.Skip("needs a writable pids cgroup controller")
		}
		e := startLookalike(t)
		check(t, os.WriteFile(parent+"/jvm/cgroup.procs", []byte(strconv.Itoa(e.pid)), 0))
		check(t, os.WriteFile(parent+"/pids.max", must(os.ReadFile(parent+"/pids.current")), 0))
		wantRefusal(t, e.pid, Options{Attach: true}, FewThreads)
		wantNoAttach(t, e)
	})
}

func TestJavaBefore11IsRefusedByItsVersion(t *testing.T) {
	p := must(openProcess(os.Getpid()))
	defer p.dir.Close()
	for _, c := range []struct {
		release, libjvm string
		modular         bool
		want            string // "" for no refusal
	}{
		{"1.8.0_412", "jre/lib/amd64/server", false, "runs Java 1.8.0_412: the agent needs Java 11"},
		{"10.0.2", "lib/server", true, "runs Java 10.0.2"},
		{"", "jre/lib/amd64/server", false, "runs Java 8 or older"},
		{"11", "lib/server", true, ""},
		{"", "lib/server", true, ""},
	} {
		home := t.TempDir()
		check(t, os.WriteFile(home+"/release", fmt.Appendf(nil, "OS_NAME=\"Linux\"\nJAVA_VERSION=%q\n", c.release), 0o600))
		err := p.checkJavaVersion(filepath.Join(home, c.libjvm, "libjvm.so"), c.modular)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("checkJavaVersion(%+v) = %v", c, err)
		}
	}
}

// startContainer starts a lookalike as PID 1 and user 1000, with a tmpfs as /tmp and a working directory that it cannot write to.
// With userNamespace, the host's root is not mapped.
func startContainer(t *testing.T, tmpOptions string, userNamespace bool) *echo {
	t.Helper()
	testenv.NeedRoot(t)
	testenv.NeedPrograms(t, "setpriv")
	echoJVM(t)
	const script = `set -e; mount --bind "$0" /mnt; mount -t tmpfs -o "$1" none /tmp; mount -t proc none /proc; mount -o remount,bind,ro /mnt; cd /mnt
		exec setpriv --reuid 1000 --regid 1000 --clear-groups java -Xmx32m -XX:-UsePerfData -XX:TieredStopAtLevel=1 Echo kafka`
	cmd := exec.Command("sh", "-c", script, shared, tmpOptions)
	cmd.Dir, cmd.SysProcAttr = "/", &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS}
	if a := cmd.SysProcAttr; userNamespace {
		ids := []syscall.SysProcIDMap{{HostID: 200000, Size: 65536}}
		a.Cloneflags |= syscall.CLONE_NEWUSER
		a.UidMappings, a.GidMappings, a.GidMappingsEnableSetgroups, a.Credential = ids, ids, true, &syscall.Credential{}
	}
	e := startEcho(t, cmd)
	testenv.Eventually(t, "the network thread", func() bool { return threadsNamed(e.pid, "data-pl") == 1 })
	return e
}

func TestAContainerWithAUserNamespaceIsListed(t *testing.T) {
	testenv.NeedPrograms(t, "jattach")
	e := startContainer(t, "mode=1777", true)
	wantRefusal(t, e.pid, Options{Attach: true, Tool: "jcmd"}, NoTool)
	wantListError(t, connect(t, e.pid, Options{Attach: true}), ErrUnsupported)
	e.isUntouched(t)
}

func TestJcmdLeavesOnlyTheAttachSocketInAContainer(t *testing.T) {
	testenv.NeedPrograms(t, "jcmd")
	e := startContainer(t, "mode=1777", false)
	wantListError(t, connect(t, e.pid, Options{Attach: true, Tool: "jcmd"}), ErrUnsupported)
	if files := must(os.ReadDir(fmt.Sprintf("/proc/%d/root/tmp", e.pid))); len(files) != 1 || files[0].Name() != ".java_pid1" {
		t.Errorf("/tmp has %v", files)
	}
}

func TestAnUnwritableOrFullTmpIsRefusedBeforeAttaching(t *testing.T) {
	for _, options := range []string{"mode=755", "size=512k"} {
		e := startContainer(t, options, false)
		wantRefusal(t, e.pid, Options{Attach: true}, UnwritableTmp)
		wantNoAttach(t, e)
	}
}
