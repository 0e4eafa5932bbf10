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

// holder names the process that has locked a file. It asks the kernel, so the other process may be of any release.
func holder(lock *os.File) string {
	const unknown = "its process is not visible from here"
	var file unix.Stat_t
	locks, err := os.ReadFile("/proc/locks")
	if err != nil || unix.Fstat(int(lock.Fd()), &file) != nil {
		return unknown
	}
	// On some file systems the device in /proc/locks is not that of stat, so the process's open files decide.
	entry := regexp.MustCompile(fmt.Sprintf(`(?m)^\d+: FLOCK +ADVISORY +WRITE +(\d+) +\w+:\w+:%d `, file.Ino))
	for _, match := range entry.FindAllStringSubmatch(string(locks), -1) {
		pid := match[1]
		open, _ := filepath.Glob("/proc/" + pid + "/fd/*") // the pattern is valid
		hasFile := slices.ContainsFunc(open, func(path string) bool {
			var other unix.Stat_t
			return unix.Stat(path, &other) == nil && other.Dev == file.Dev && other.Ino == file.Ino
		})
		if args, err := os.ReadFile("/proc/" + pid + "/cmdline"); err == nil && hasFile { //nolint:gosec // pid has only digits
			return fmt.Sprintf("PID %s (%s)", pid, commandWithoutFlags(strings.Split(strings.TrimSuffix(string(args), "\x00"), "\x00")))
		}
	}
	return unknown
}

// commandWithoutFlags returns a command's name, its words before the first flag, and its scenario files. The value of a flag, such
// as --set, may be a secret.
func commandWithoutFlags(args []string) string {
	const most = 60
	word, scenario := regexp.MustCompile(`^[\pL\pN_./][\pL\pN_./-]*$`), regexp.MustCompile(`\.ya?ml$`)
	var shown []string
	leading := true
	for i, arg := range args {
		if i == 0 {
			arg = filepath.Base(arg)
		}
		plain := word.MatchString(arg)
		if leading = leading && plain; leading || plain && scenario.MatchString(arg) {
			shown = append(shown, filepath.Base(arg))
		} else {
			shown = append(shown, "…")
		}
	}
	return textfmt.Truncate(strings.Join(slices.Compact(shown), " "), most)
}
