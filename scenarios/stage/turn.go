package stage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/labconfig/templab"
	"github.com/brokerlab/brokerlab/internal/observe/labfeed"
	"github.com/brokerlab/brokerlab/internal/rootless"
	"github.com/brokerlab/brokerlab/netlab"
)

// WaitVariable is the environment variable that says how long [TakeTurn] waits for another run: see [CheckWait].
const WaitVariable = "BROKERLAB_WAIT"

const (
	noWait = time.Duration(-1)
	// remindEvery is the time between two lines about a wait.
	remindEvery = 10 * time.Second
)

// CheckWait returns an error unless text is a value of [WaitVariable]: "forever", which is the default; a duration, after which the
// wait is an error; or "no", to run at the same time as the other run.
func CheckWait(text string) error {
	_, err := parseWait(text)
	return err
}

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

// Prepare is to be called before a run: it takes the turn ([TakeTurn]) and removes what killed runs left ([Sweep]). Beside another
// run it removes nothing, and without the privileges for labs there is nothing to prepare. release gives the turn up, and removes
// labs that specs of this process left.
func Prepare(ctx context.Context, waiting func()) (release func() error, err error) {
	if netlab.Privileges() != nil {
		return func() error { return nil }, nil //nolint:nilerr // each spec tells why it is skipped
	}
	giveUp, alone, err := takeTurn(ctx, waiting)
	if err != nil {
		return nil, err
	}
	if alone {
		if err := Sweep(ctx); err != nil {
			return nil, errors.Join(err, giveUp())
		}
	}
	return func() error {
		// A second interrupt ends a spec without its clean-up.
		err := specLabs.Remove(context.WithoutCancel(ctx), func(pid int) bool { return pid == os.Getpid() })
		return errors.Join(err, giveUp())
	}, nil
}

const specLabs templab.Kind = "spec"

// Sweep removes labs of specs whose process was killed before it could. Those that were left standing on purpose stay. It is
// called when the turn is taken.
func Sweep(ctx context.Context) error { return specLabs.Remove(ctx, templab.Exited) }

// TakeTurn waits until no other process of this user runs scenarios, and returns what gives the turn up: suites that run
// at the same time, as `go test ./...` has it, would measure each other. While it waits, it writes the other process and the time
// waited to standard error. waiting (unless nil) is called once when the wait begins. [WaitVariable] limits or skips the wait.
func TakeTurn(ctx context.Context, waiting func()) (release func() error, err error) {
	release, _, err = takeTurn(ctx, waiting)
	return release, err
}

// takeTurn also reports whether this process has the lock.
func takeTurn(ctx context.Context, waiting func()) (release func() error, alone bool, err error) {
	limit, err := parseWait(cmp.Or(os.Getenv(WaitVariable), "forever"))
	if err != nil {
		return nil, false, fmt.Errorf("%s: %w", WaitVariable, err)
	}
	f, err := openLock()
	if err != nil {
		return nil, false, fmt.Errorf("lock out other runs: %w", err)
	}
	alone, err = tryLock(f)
	switch {
	case alone || err != nil:
	case limit == noWait:
		fmt.Fprintf(os.Stderr, "brokerlab: warning: sharing the CPUs with another run, which can change the timing of both: %s\n", holder(f))
	default:
		alone, err = true, awaitLock(ctx, f, limit, waiting)
	}
	if err != nil {
		return nil, false, errors.Join(err, f.Close())
	}
	return f.Close, alone, nil
}

// openLock opens what runs lock. Those in user namespaces lock the temporary directory itself, and so leave no file.
func openLock() (*os.File, error) {
	if rootless.Inside() {
		return os.Open(os.TempDir())
	}
	path := filepath.Join(os.TempDir(), fmt.Sprintf("brokerlab-stage-%d.lock", os.Getuid()))
	return os.OpenFile(path, os.O_CREATE|os.O_RDWR|unix.O_NOFOLLOW, 0o600)
}

func tryLock(f *os.File) (locked bool, err error) {
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if err != nil && !errors.Is(err, unix.EWOULDBLOCK) && !errors.Is(err, unix.EINTR) {
		return false, fmt.Errorf("lock out other runs: %w", err)
	}
	return err == nil, nil
}

// awaitLock waits for the lock, and shows the wait on standard error and on the page of the run.
func awaitLock(ctx context.Context, f *os.File, limit time.Duration, waiting func()) error {
	defer labfeed.SetWaiting("")
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	began, other := time.Now(), holder(f)
	fmt.Fprintf(os.Stderr, "waiting for another run on this machine to finish: %s\n", other)
	if waiting != nil {
		waiting()
	}
	shown, printed := time.Duration(-1), time.Duration(0)
	for time.Since(began) < limit {
		if waited := time.Since(began).Truncate(time.Second); waited > shown {
			shown, other = waited, holder(f) // a third run may have got the lock
			labfeed.SetWaiting(fmt.Sprintf("Waiting for another run on this machine to finish: %s. Waited %v.", other, waited))
		}
		if shown >= printed+remindEvery {
			printed = shown
			fmt.Fprintf(os.Stderr, "still waiting after %v: %s\n", shown, other)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("wait for another run: %w", context.Cause(ctx))
		}
		locked, err := tryLock(f)
		if locked {
			fmt.Fprintf(os.Stderr, "starting after a wait of %v\n", time.Since(began).Round(time.Second))
		}
		if locked || err != nil {
			return err
		}
	}
	return fmt.Errorf("another run on this machine did not finish within %v: %s", limit, other)
}
