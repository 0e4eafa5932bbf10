package command

import (
	"os"

	"golang.org/x/sys/unix"
)

// replaceUnusableTempDir puts temporary files in shared memory if /tmp is missing or read-only, as in many containers.
func replaceUnusableTempDir() {
	const shared = "/dev/shm"
	isUsable := func(dir string) bool { return unix.Access(dir, unix.W_OK) == nil }
	if os.Getenv("TMPDIR") == "" && !isUsable(os.TempDir()) && isUsable(shared) {
		_ = os.Setenv("TMPDIR", shared) // the name and the value are valid
	}
}
