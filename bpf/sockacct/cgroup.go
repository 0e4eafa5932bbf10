package sockacct

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// ErrNoCgroup2 says that no cgroup2 hierarchy is mounted.
var ErrNoCgroup2 = errors.New("no cgroup2 hierarchy is mounted: mount one with `mount -t cgroup2 none /sys/fs/cgroup`")

// Cgroup2 returns the directory where the root of the cgroup2 hierarchy is mounted, wherever that is: beside the older
// hierarchies it is often not /sys/fs/cgroup. Where only parts of the hierarchy are mounted, as in a container, it returns the
// top of the cgroup namespace, or else the first part; [IsRootCgroup] tells these from the root.
func Cgroup2() (string, error) {
	f, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		return "", fmt.Errorf("find cgroup2: %w", err)
	}
	defer f.Close() //nolint:errcheck // only read
	var found string
	for lines := bufio.NewScanner(f); lines.Scan(); {
		dir, root, ok := cgroup2Mount(lines.Text())
		if !ok || !isCgroup2(dir) {
			continue
		}
		if IsRootCgroup(dir) {
			return dir, nil
		}
		if found == "" || root == "/" {
			found = dir // a part of the hierarchy is better than none
		}
	}
	if found == "" {
		return "", ErrNoCgroup2
	}
	return found, nil
}

// IsRootCgroup reports whether dir is the root of the whole cgroup2 hierarchy. The top of a cgroup namespace is mounted as "/"
// too, but has the files that only other cgroups have.
func IsRootCgroup(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "cgroup.events"))
	return errors.Is(err, os.ErrNotExist) && isCgroup2(dir)
}

// cgroup2Mount reads a line of mountinfo: where a cgroup2 is mounted, and which of its directories.
func cgroup2Mount(line string) (dir, root string, ok bool) {
	mount, fs, ok := strings.Cut(line, " - ")
	if !ok || !strings.HasPrefix(fs, "cgroup2 ") {
		return "", "", false
	}
	fields := strings.Fields(mount)
	if len(fields) < 5 {
		return "", "", false
	}
	return unescape(fields[4]), unescape(fields[3]), true
}

// unescape undoes how mountinfo writes blanks.
func unescape(s string) string {
	return strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace(s)
}

func isCgroup2(dir string) bool {
	var st unix.Statfs_t
	return unix.Statfs(dir, &st) == nil && int64(st.Type) == unix.CGROUP2_SUPER_MAGIC //nolint:unconvert // its width is the architecture's
}
