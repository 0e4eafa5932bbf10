package kernel

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/brokerlab/brokerlab/bpf/sockacct"
)

// ErrPartialHierarchy says that BPF programs cannot be attached to the root of the cgroup2 hierarchy, and so miss the sockets of
// processes in other cgroups.
var ErrPartialHierarchy = errors.New("only a part of the cgroup hierarchy is mounted")

func partial(dir string) error { return fmt.Errorf("%w at %s", ErrPartialHierarchy, dir) }

// Load loads a counter and returns the cgroups that it sees, nil for all. It refuses a counter that would not even see the sockets
// of this process.
func Load(o sockacct.Options) (*sockacct.Counter, *Subtree, error) {
	c, err := sockacct.Load(o)
	if err != nil || sockacct.IsRootCgroup(c.Cgroup()) {
		return c, nil, err
	}
	s := &Subtree{dir: c.Cgroup(), ids: map[uint64]bool{}}
	if !slices.ContainsFunc(s.scan(), hasThisProcess) {
		return nil, nil, errors.Join(fmt.Errorf("%w, and this process is outside it", partial(s.dir)), c.Close())
	}
	return c, s, nil
}

func hasThisProcess(cgroup string) bool {
	pids, err := os.ReadFile(filepath.Join(cgroup, "cgroup.procs"))
	return err == nil && slices.Contains(strings.Fields(string(pids)), strconv.Itoa(os.Getpid()))
}

// Subtree is a cgroup other than the root, with those below it. Safe for concurrent use.
type Subtree struct {
	dir string

	mu  sync.Mutex
	ids map[uint64]bool // all that were ever seen: the kernel does not reuse one
}

// Has reports whether the cgroup with this ID is in the subtree. A nil Subtree is the whole hierarchy.
func (s *Subtree) Has(id uint64) bool {
	if s == nil {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.ids[id] {
		s.scan()
	}
	return s.ids[id]
}

// Err describes the subtree as a missing feature, with how to get the whole hierarchy.
func (s *Subtree) Err() error { return Explain(Cgroup2, partial(s.dir)) }

// scan notes the IDs of the cgroups, which are their inode numbers, and returns their directories. One that cannot be read is left
// out, so that its sockets count as unseen.
func (s *Subtree) scan() (dirs []string) {
	_ = filepath.WalkDir(s.dir, func(path string, d fs.DirEntry, _ error) error {
		var st syscall.Stat_t
		if d != nil && d.IsDir() && syscall.Stat(path, &st) == nil {
			s.ids[st.Ino] = true
			dirs = append(dirs, path)
		}
		return nil
	})
	return dirs
}
