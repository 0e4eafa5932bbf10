package templab

import (
	"errors"
	"fmt"
	"io/fs"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/netlab"
)

func TestAShortageIsToldFromTheCauseOfAnErrorAndNotFromItsWords(t *testing.T) {
	at := func(path string, errno unix.Errno) error {
		return fmt.Errorf("bring up: %w", &fs.PathError{Op: "open", Path: path, Err: errno})
	}
	for err, want := range map[error]machine.Kind{
		at("/sys/fs/cgroup/brokerlab", unix.EROFS):       machine.ReadOnly,
		at("/proc/sys/net/ipv4/ip_forward", unix.EACCES): machine.ReadOnly,
		at("/run/brokerlab/a", unix.ENOSPC):              machine.Memory,
		at("/proc/thread-self/ns/net", unix.ENOSPC):      machine.Namespaces,
		unix.EMFILE: machine.Descriptors,
		fmt.Errorf("%w: Too many open files", netlab.ErrNodeExited): machine.Descriptors,
		at("/home/a/key.pem", unix.EACCES):                          "",
		netlab.ErrNodeExited:                                        "",
		errors.New("node cgroup: permission denied"):                "",
	} {
		var got machine.Kind
		if shortage := Shortage(err); shortage != nil {
			got = shortage.Kind
		}
		if got != want {
			t.Errorf("Shortage(%v) has the kind %q, want %q", err, got, want)
		}
	}
}
