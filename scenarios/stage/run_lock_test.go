package stage

import (
	"context"
	"errors"
	"strings"
	"testing"
)

func TestWaitForRunLockCanBeCanceled(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	release, err := TakeTurn(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer release() //nolint:errcheck // nothing was written to the lock file
	ctx, cancel := context.WithCancel(t.Context())
	if _, err := TakeTurn(ctx, cancel); !errors.Is(err, context.Canceled) {
		t.Errorf("TakeTurn = %v, want that it was canceled", err)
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
