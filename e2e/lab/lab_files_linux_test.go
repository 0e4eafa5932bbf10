package lab

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func TestAFullDiskLeavesAllTheOldFilesOfALab(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	dir := t.TempDir()
	for name, count := range map[string]int{"old.csv": 1500, "new.csv": 1600} {
		var acls strings.Builder
		acls.WriteString(oneACL)
		for i := range count {
			fmt.Fprintf(&acls, "User:app%d,Topic,LITERAL,t%[1]d,Read,Allow,*\n", i)
		}
		harness.WriteFile(t, dir, name, acls.String())
	}
	// The disk has room for one and a half copies of the old files, which is enough for the new ACLs alone.
	got := harness.Run(t, "", "unshare", "-m", "sh", "-ec", `cd "$1"; mkdir old disk
		"$0" lab init --acls old.csv -o old/lab.yaml
		mount -t tmpfs -o size=$(($(du -sk old | cut -f1) * 3 / 2))k tmpfs disk
		cp old/* disk
		test -s disk/lab.acls.jsonl
		"$0" lab init --acls new.csv -o disk/lab.yaml --force || test $? = 2
		diff -rq old disk`, harness.BinaryPath(t), dir)
	got.Expect(t, 0, "no space left on device")
}

func TestAHugeLabFileIsRefusedWithoutBeingRead(t *testing.T) {
	t.Parallel()
	const size, memory = 8 << 30, "--data=1073741824"
	dir := t.TempDir()
	harness.Must(t, os.Truncate(harness.WriteFile(t, dir, "dump.yaml", ""), size))
	for _, args := range []string{
		"lab validate " + dir, "run " + dir,
		"lab validate /dev/zero", "run /dev/zero", "check /dev/zero", "lab up /dev/zero", "lab graph /dev/zero",
	} {
		got := harness.Run(t, "", "prlimit", append([]string{memory, harness.BinaryPath(t)}, strings.Fields(args)...)...)
		got.Expect(t, 2, "a lab file has at most")
	}
}
