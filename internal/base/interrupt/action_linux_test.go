package interrupt

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// sayHandled prints the signals of this package for which the kernel would call a handler.
func sayHandled() {
	status, _ := os.ReadFile("/proc/self/status")
	_, line, _ := strings.Cut(string(status), "SigCgt:")
	var mask uint64
	if _, err := fmt.Sscanf(line, "%x", &mask); err != nil {
		say(err.Error())
	}
	var handled []syscall.Signal
	for _, number := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP} {
		if mask&(1<<(number-1)) != 0 {
			handled = append(handled, number)
		}
	}
	say(fmt.Sprint(handled))
}

func TestTheKernelEndsTheProcessWhileNoCodeWaitsForASignal(t *testing.T) {
	t.Parallel()
	expectChild(t, "[][][]", "exit status 0", func() {
		Manage()
		sayHandled()
		_, release := Postpone()
		release()
		sayHandled()
		Shield(func() {})
		sayHandled()
	})
}

func TestASignalEndsTheFirstProcessOfAContainer(t *testing.T) {
	t.Parallel()
	if os.Getenv(childVariable) != "" {
		Manage()
		terminate()
		<-time.After(time.Minute)
		say("went on")
		return
	}
	testenv.NeedRoot(t)
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), childVariable+"=1")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	printed, err := cmd.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); !exited || len(printed) > 0 {
		t.Errorf("the process printed %q and ended with %v, want nothing and a failure", printed, err)
	}
}
