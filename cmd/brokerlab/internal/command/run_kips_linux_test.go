package command

import (
	"os"
	"strings"
	"testing"
)

func TestRunSelectsAKIPUnlessADirectoryHasItsName(t *testing.T) {
	t.Chdir(t.TempDir())
	expectSpecs := func(selection string) {
		got := run(t, "brokerlab", "run", "--list", selection)
		if got.code != 0 || !strings.HasPrefix(got.out, "limits ") {
			t.Errorf("run --list %s = %+v, want specs of the suite limits", selection, got)
		}
	}
	expectSpecs("kip-1015")
	expectSpecs("KIP-1015")

	if err := os.Mkdir("kip-1015", 0o700); err != nil {
		t.Fatal(err)
	}
	if got := run(t, "brokerlab", "run", "--list", "kip-1015"); got.code != 2 {
		t.Errorf("run --list of an empty directory = %+v, want status 2", got)
	}
	expectSpecs("--focus=kip-1015")
}

func TestRunNamesTheKIPsAfterAnUnknownOne(t *testing.T) {
	const want = `unknown KIP "kip-9": use kip-1015, kip-1276, kip-1324, kip-1329`
	if got := run(t, "brokerlab", "run", "kip-9"); got.code != 2 || !strings.Contains(got.errout, want) {
		t.Errorf("run kip-9 = %+v, want status 2 and %q", got, want)
	}
}
