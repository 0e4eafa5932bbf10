package stage

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// describeLockHolder returns the PID and command of the process that has locked a file. It reads them from /proc, so
// the other process may be any release of brokerlab.
func describeLockHolder(lock *os.File) string {
	const unknown = "its process is not visible from here"
	var file unix.Stat_t
	locks, err := os.ReadFile("/proc/locks")
	if err != nil || unix.Fstat(int(lock.Fd()), &file) != nil {
		return unknown
	}
	// On some file systems the device in /proc/locks differs from the one that stat returns. So this matches only the
	// inode, and then checks that the process has the file open.
	entry := regexp.MustCompile(fmt.Sprintf(`(?m)^\d+: FLOCK +ADVISORY +WRITE +(\d+) +\w+:\w+:%d `, file.Ino))
	for _, match := range entry.FindAllStringSubmatch(string(locks), -1) {
		pid := match[1]
		descriptors, _ := filepath.Glob("/proc/" + pid + "/fd/*") // the pattern is valid
		hasFile := slices.ContainsFunc(descriptors, func(path string) bool {
			var other unix.Stat_t
			return unix.Stat(path, &other) == nil && other.Dev == file.Dev && other.Ino == file.Ino
		})
		if args, err := os.ReadFile("/proc/" + pid + "/cmdline"); err == nil && hasFile { //nolint:gosec // pid has only digits
			return fmt.Sprintf("PID %s (%s)",
				pid, commandWithoutFlags(strings.Split(strings.TrimSuffix(string(args), "\x00"), "\x00")))
		}
	}
	return unknown
}

// commandWithoutFlags returns a command's name, its words before the first flag, and its scenario files. The value of a
// flag, such as --set, may be a secret.
func commandWithoutFlags(args []string) string {
	const maxLength = 60
	word, scenario := regexp.MustCompile(`^[\pL\pN_./][\pL\pN_./-]*$`), regexp.MustCompile(`\.ya?ml$`)
	var shown []string
	leading := true
	for i, arg := range args {
		if i == 0 {
			arg = filepath.Base(arg)
		}
		isWord := word.MatchString(arg)
		if leading = leading && isWord; leading || isWord && scenario.MatchString(arg) {
			shown = append(shown, filepath.Base(arg))
		} else {
			shown = append(shown, "…")
		}
	}
	return textfmt.Truncate(strings.Join(slices.Compact(shown), " "), maxLength)
}
