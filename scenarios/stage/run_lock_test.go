package stage

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestWaitForRunLockCanBeCanceled(t *testing.T) {
	t.Setenv(WaitVariable, "")
	t.Setenv("TMPDIR", t.TempDir())
	release, _, err := acquireRunLock(t.Context(), nil, os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	defer release() //nolint:errcheck // nothing was written to the lock file
	ctx, cancel := context.WithCancel(t.Context())
	if _, _, err := acquireRunLock(ctx, cancel, os.Stderr); !errors.Is(err, context.Canceled) {
		t.Errorf("acquireRunLock = %v, want that it was canceled", err)
	}
}

func TestTheCommandOfAnotherRunIsShownWithoutFlags(t *testing.T) {
	for command, want := range map[string]string{
		"/usr/bin/brokerlab run acl limits":                         "brokerlab run acl limits",
		"brokerlab run --set ssl.key.password=s3.yaml a/storm.yaml": "brokerlab run … storm.yaml",
		"suite.test -password secret":                               "suite.test …",
		"brokerlab run \x1b[2J.yaml":                                "brokerlab run …",
	} {
		if got := commandWithoutFlags(strings.Fields(command)); got != want {
			t.Errorf("commandWithoutFlags(%q) = %q, want %q", command, got, want)
		}
	}
}

func TestARunInAnotherPIDNamespaceIsNamedByItsAnnouncement(t *testing.T) {
	lock, err := os.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	unknown := describeLockHolder(lock) // no visible process has locked it
	withdraw := announceLockHolder(lock)
	if got := describeLockHolder(lock); !strings.HasPrefix(got, filepath.Base(os.Args[0])) {
		t.Errorf("the holder = %q, want this program", got)
	}
	withdraw()
	if got := describeLockHolder(lock); got != unknown {
		t.Errorf("the holder after its end = %q, want %q", got, unknown)
	}
}
