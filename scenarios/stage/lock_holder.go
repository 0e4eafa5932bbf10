package stage

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// describeLockHolder returns the PID and command of the process that has locked a file, or a text saying that the
// process is not visible. It reads them from /proc, so it needs no cooperation from that process.
func describeLockHolder(lock *os.File) string {
	const unknown = "its process is not visible from here"
	var lockStat unix.Stat_t
	locks, err := os.ReadFile("/proc/locks")
	if err != nil || unix.Fstat(int(lock.Fd()), &lockStat) != nil {
		return unknown
	}
	// On some file systems the device in /proc/locks differs from the one that stat returns. So this matches only the
	// inode, and then checks that the process has the file open.
	lockEntry := regexp.MustCompile(fmt.Sprintf(`(?m)^\d+: FLOCK +ADVISORY +WRITE +(\d+) +\w+:\w+:%d `, lockStat.Ino))
	for _, match := range lockEntry.FindAllStringSubmatch(string(locks), -1) {
		pid := match[1]
		descriptors, _ := filepath.Glob("/proc/" + pid + "/fd/*") // Glob fails only for a malformed pattern
		hasFile := slices.ContainsFunc(descriptors, func(path string) bool {
			var opened unix.Stat_t
			return unix.Stat(path, &opened) == nil && opened.Dev == lockStat.Dev && opened.Ino == lockStat.Ino
		})
		cmdline, err := os.ReadFile("/proc/" + pid + "/cmdline") //nolint:gosec // pid has only digits
		if err == nil && hasFile {
			args := strings.Split(strings.TrimSuffix(string(cmdline), "\x00"), "\x00")
			return fmt.Sprintf("PID %s (%s)", pid, commandWithoutFlags(args))
		}
	}
	return unknown
}

// commandWithoutFlags shortens a command line for display. It keeps the program's name, the plain words before the
// first flag, and the names of YAML files. It replaces all other arguments with "…", because the value of a flag such
// as --set may be a secret.
func commandWithoutFlags(args []string) string {
	const maxLength = 60
	plainWord := regexp.MustCompile(`^[\pL\pN_./][\pL\pN_./-]*$`)
	scenarioFile := regexp.MustCompile(`\.ya?ml$`)
	var shown []string
	beforeFlags := true
	for i, arg := range args {
		if i == 0 {
			arg = filepath.Base(arg)
		}
		isWord := plainWord.MatchString(arg)
		beforeFlags = beforeFlags && isWord
		if beforeFlags || (isWord && scenarioFile.MatchString(arg)) {
			shown = append(shown, filepath.Base(arg))
		} else {
			shown = append(shown, "…")
		}
	}
	return textfmt.Truncate(strings.Join(slices.Compact(shown), " "), maxLength)
}
