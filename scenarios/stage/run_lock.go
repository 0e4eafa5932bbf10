package stage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/rootless"
	"github.com/brokerlab/brokerlab/internal/lab/templab"
	"github.com/brokerlab/brokerlab/internal/spec/labfeed"
	"github.com/brokerlab/brokerlab/netlab"
)

// WaitVariable is the environment variable that sets how long [Prepare] waits for another run. See [CheckWait] for its
// values.
const WaitVariable = "BROKERLAB_WAIT"

const (
	noWait = time.Duration(-1)
	// reminderInterval is the time between two "still waiting" messages.
	reminderInterval = 10 * time.Second
)

// CheckWait returns an error unless text is a valid value of [WaitVariable]: "forever", which is the default; a
// duration, after which the wait fails; or "no", to run at the same time as the other run.
func CheckWait(text string) error {
	_, err := parseWait(text)
	return err
}

// parseWait converts a value of [WaitVariable] to the longest time to wait. It returns noWait for "no".
func parseWait(text string) (time.Duration, error) {
	switch text {
	case "forever":
		return math.MaxInt64, nil
	case "no":
		return noWait, nil
	}
	if limit, err := time.ParseDuration(text); err == nil && limit >= 0 {
		return limit, nil
	}
	return 0, fmt.Errorf("invalid value %.100q: want forever, no, or a duration such as 5m", text)
}

// Prepare readies this machine for a run. It takes the run lock, and removes the labs that killed runs
// left behind ([Sweep]). It skips that removal if [WaitVariable] lets the run go ahead without the lock. It does
// nothing if this process lacks the privileges for labs.
//
// The returned function removes the labs that this process's specs left behind, except those kept on purpose, and
// releases the lock.
func Prepare(ctx context.Context, waiting func()) (release func() error, err error) {
	return prepare(ctx, waiting, os.Stderr)
}

// prepare implements [Prepare]. The messages about another run go to out.
func prepare(ctx context.Context, waiting func(), out io.Writer) (release func() error, err error) {
	if netlab.Privileges() != nil {
		return func() error { return nil }, nil //nolint:nilerr // not an error: each spec is skipped, and reports the reason
	}
	unlock, locked, err := acquireRunLock(ctx, waiting, out)
	if err != nil {
		return nil, err
	}
	if locked {
		if err := Sweep(ctx); err != nil {
			return nil, errors.Join(err, unlock())
		}
	}
	return func() error { return errors.Join(removeOwnLabs(ctx), unlock()) }, nil
}

// removeOwnLabs removes the labs that this process's specs left behind. A second Ctrl-C makes Ginkgo skip a spec's
// clean-ups.
func removeOwnLabs(ctx context.Context) error {
	return specLabs.Remove(context.WithoutCancel(ctx), func(pid int) bool { return pid == os.Getpid() })
}

// specLabs is the kind, and so the name prefix, of the temporary labs that specs create.
const specLabs templab.Kind = "spec"

// Sweep removes the labs of specs whose process was killed before it could clean up. Labs that were kept on purpose
// stay. [Prepare] calls it after taking the run lock.
func Sweep(ctx context.Context) error { return specLabs.Remove(ctx, templab.Exited) }

// acquireRunLock takes the run lock, which lets only one of a user's processes run scenarios at a time. Without it, the
// suites that `go test ./...` starts in parallel would disturb each other's measurements. locked is false if the run
// goes ahead without the lock, because [WaitVariable] is "no".
//
// While it waits, it prints to out which process holds the lock, and for how long it has waited. If the waiting
// callback is not nil, it is called once when the wait begins.
func acquireRunLock(ctx context.Context, waiting func(), out io.Writer) (release func() error, locked bool, err error) {
	limit, err := parseWait(cmp.Or(os.Getenv(WaitVariable), "forever"))
	if err != nil {
		return nil, false, fmt.Errorf("%s: %w", WaitVariable, err)
	}
	f, err := openLock()
	if err != nil {
		return nil, false, fmt.Errorf("lock out other runs: %w", err)
	}
	locked, err = tryLock(f)
	switch {
	case locked || err != nil: // nothing to wait for
	case limit == noWait:
		fmt.Fprintf(
			out,
			"brokerlab: warning: sharing the CPUs with another run, which can change the timing of both: %s\n",
			describeLockHolder(f),
		)
	default:
		err = awaitLock(ctx, f, limit, waiting, out)
		locked = err == nil
	}
	if err != nil {
		return nil, false, errors.Join(err, f.Close())
	}
	if !locked {
		return f.Close, false, nil
	}
	withdraw := announceLockHolder(f)
	return func() error {
		withdraw()
		return f.Close()
	}, true, nil
}

// openLock opens the file on which the run lock is taken. In a user namespace it opens the temporary directory itself,
// so that no file is left behind. Without a writable one, it opens the root directory.
func openLock() (*os.File, error) {
	if unix.Access(os.TempDir(), unix.W_OK) != nil {
		return os.Open("/")
	}
	if rootless.Inside() {
		return os.Open(os.TempDir())
	}
	path := filepath.Join(os.TempDir(), fmt.Sprintf("brokerlab-stage-%d.lock", os.Getuid()))
	return os.OpenFile(path, os.O_CREATE|os.O_RDWR|unix.O_NOFOLLOW, 0o600)
}

// tryLock tries to take an exclusive lock on f without blocking. A lock that is already held is not an error.
func tryLock(f *os.File) (locked bool, err error) {
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if err != nil && !errors.Is(err, unix.EWOULDBLOCK) && !errors.Is(err, unix.EINTR) {
		return false, fmt.Errorf("lock out other runs: %w", err)
	}
	return err == nil, nil
}

// awaitLock polls until it has locked f, the time limit passes or ctx ends. It shows the wait on out and on
// the web page of `brokerlab run --ui`. If the waiting callback is not nil, it is called once at the start.
func awaitLock(ctx context.Context, f *os.File, limit time.Duration, waiting func(), out io.Writer) error {
	defer labfeed.SetWaiting("")
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	start := time.Now()
	holder := describeLockHolder(f)
	fmt.Fprintf(out, "waiting for another run on this machine to finish: %s\n", holder)
	if waiting != nil {
		waiting()
	}
	lastShown := time.Duration(-1)  // the waiting time that the web page shows; negative until it shows any
	lastPrinted := time.Duration(0) // the waiting time in the last message on out
	for time.Since(start) < limit {
		if waited := time.Since(start).Truncate(time.Second); waited > lastShown {
			lastShown = waited
			holder = describeLockHolder(f) // another waiting run may have taken the lock meanwhile
			labfeed.SetWaiting(fmt.Sprintf("Waiting for another run on this machine to finish: %s. Waited %v.",
				holder, waited))
		}
		if lastShown >= lastPrinted+reminderInterval {
			lastPrinted = lastShown
			fmt.Fprintf(out, "still waiting after %v: %s\n", lastShown, holder)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("wait for another run: %w", context.Cause(ctx))
		}
		locked, err := tryLock(f)
		if locked {
			fmt.Fprintf(out, "starting after a wait of %v\n", time.Since(start).Round(time.Second))
		}
		if locked || err != nil {
			return err
		}
	}
	return fmt.Errorf("another run on this machine did not finish within %v: %s", limit, holder)
}
