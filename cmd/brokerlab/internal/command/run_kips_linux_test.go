package command

import (
	"os"
	"strings"
	"testing"
)

func TestRunSelectsAKIPEvenIfADirectoryHasItsName(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"kip-1015", "KIP-1015"} {
		if err := os.MkdirAll(name, 0o700); err != nil {
			t.Fatal(err)
		}
		got := run(t, "brokerlab", "run", "--list", name)
		if got.code != 0 || !strings.HasPrefix(got.out, "limits ") {
			t.Errorf("run --list %s = %+v, want specs of the suite limits", name, got)
		}
	}
}

func TestRunNamesTheKIPsAfterAnUnknownOne(t *testing.T) {
	const want = `unknown KIP "kip-9": use kip-1015, kip-1276, kip-1324, kip-1329`
	if got := run(t, "brokerlab", "run", "kip-9"); got.code != 2 || !strings.Contains(got.errout, want) {
		t.Errorf("run kip-9 = %+v, want status 2 and %q", got, want)
	}
}
