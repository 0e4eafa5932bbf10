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

func TestImplementsRunsTheSpecsOfAKIPOnKafka(t *testing.T) {
	countSkipped := func(args ...string) int {
		got := run(t, append([]string{"brokerlab", "run", "--list", "--format=json", "--target=kafka", "kip-1015"}, args...)...)
		if got.code != 0 {
			t.Fatalf("run --list %v = %+v, want status 0", args, got)
		}
		return strings.Count(got.out, `"skips"`)
	}
	if without, with := countSkipped(), countSkipped("--implements=kip-1015"); without != 11 || with != 3 {
		t.Errorf("%d specs are skipped without --implements and %d with it, want 11 and 3", without, with)
	}
	for _, args := range [][]string{
		{"--implements=kip-1015"},
		{"--target=kafka", "--implements=kip-1324"},
		{"--target=kafka", "--implements=kip-1329"},
		{"--target=kafka", "--implements="},
	} {
		if got := run(t, append([]string{"brokerlab", "run", "--list"}, args...)...); got.code != 2 {
			t.Errorf("run --list %v = %+v, want status 2", args, got)
		}
	}
}
