package netlab

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// defaultRoot is the default of [Options.Root].
const defaultRoot = "/run/brokerlab"

// labDir is the path of a lab's directory, such as /run/brokerlab/NAME.
type labDir string

func (dir labDir) name() string { return filepath.Base(string(dir)) }
func (dir labDir) root() string { return filepath.Dir(string(dir)) }
func (dir labDir) path(part ...string) string {
	return filepath.Join(append([]string{string(dir)}, part...)...)
}
func (dir labDir) netnsPath(name string) string { return dir.path("netns", name) }

// lockPath returns the path of the lab's lock file. It is next to the lab's directory, because the lock is held while
// that directory is created and removed.
func (dir labDir) lockPath() string { return string(dir) + ".lock" }

// exists reports whether the lab's directory exists.
func (dir labDir) exists() bool {
	_, err := os.Lstat(string(dir))
	return err == nil
}

// labState is the content of state.json. [Up] writes it before it starts the owner, and the owner updates it when a
// node moves or is reconfigured.
type labState struct {
	Lab     *topology.Lab `json:"lab"`    // the lab as built, with later changes
	Asked   *topology.Lab `json:"asked"`  // the lab as passed to Up, which a later Up compares with its own argument
	Binary  string        `json:"binary"` // the program that runs the owner, brokers and engines
	Cgroup  cgroup        `json:"cgroup"`
	Since   time.Time     `json:"since"`
	Skipped []Skipped     `json:"skipped,omitempty"`
	// Creator is the PID of the process that created a temporary lab. It is 0 for other labs.
	Creator int `json:"creator,omitempty"`
	// CreatorNamespace identifies the PID namespace in which Creator is valid.
	CreatorNamespace string `json:"creatorNamespace,omitempty"`
	// Sources is the result of [topology.Lab.ClientSources]. The owner cannot compute it, because Lab is stored
	// without its scenario.
	Sources int `json:"sources,omitempty"`
	// FileLimits has those of the nodes, by name. They are not in Asked, so that a file's lines may move.
	FileLimits map[string]topology.FileLimits `json:"fileLimits,omitempty"`
	// CachedStarts and KafkaRecording are those of [Options].
	CachedStarts   CachedStarts `json:"cachedStarts,omitempty"`
	KafkaRecording string       `json:"kafkaRecording,omitempty"`
}

// Skipped describes an address or prefix of the lab file that was left out because IPv6 is not available.
type Skipped struct {
	Name string `json:"name"` // the name of the node or subnet
	What string `json:"what"` // the address or prefix
	Why  string `json:"why"`
}

func (dir labDir) writeState(s *labState) error { return writeJSON(dir.path("state.json"), s) }

func (dir labDir) readState() (*labState, error) {
	text, err := os.ReadFile(dir.path("state.json"))
	if err != nil {
		return nil, err
	}
	var s labState
	if err := json.Unmarshal(text, &s); err != nil {
		return nil, fmt.Errorf("read %s: %w", dir.path("state.json"), err)
	}
	return &s, nil
}

// writeJSON replaces a file atomically with v as JSON. A reader sees either the old or the new content.
func writeJSON(path string, v any) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", append(text, '\n'), 0o600); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// journalEntry is one line of the lab's journal. It records something that teardown must undo: a cgroup, which exists
// outside the lab's directory, or a mount, which prevents the directory's removal.
type journalEntry struct {
	Do   string `json:"do"` // journalCgroup or journalMount
	Path string `json:"path"`
}

const (
	journalCgroup = "cgroup"
	journalMount  = "mount"
)

// appendJournal adds an entry to the journal. Call it before creating the cgroup or mount. If the process is killed
// during the write, the incomplete line then refers to nothing that exists.
func (dir labDir) appendJournal(entry journalEntry) error {
	line, err := json.Marshal(entry)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(dir.path("journal"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("write journal: %w", err)
	}
	_, err = f.Write(append(line, '\n'))
	err = errors.Join(err, f.Close())
	if err != nil {
		return fmt.Errorf("write journal: %w", err)
	}
	return nil
}

// readJournal returns the journal's entries in order, or nil if there is no journal.
func (dir labDir) readJournal() ([]journalEntry, error) {
	f, err := os.Open(dir.path("journal"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // the file is only read
	var entries []journalEntry
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		var entry journalEntry
		if json.Unmarshal(lines.Bytes(), &entry) != nil {
			continue // an incomplete line, whose cgroup or mount was never created
		}
		entries = append(entries, entry)
	}
	return entries, lines.Err()
}

// lock takes the lock that serializes building and removing the lab. If another caller holds the lock, this method
// calls onWait once, unless onWait is nil, and waits. The lock is released by unlock, or when the process exits. With
// remove set to true, unlock also deletes the lock file, and the root directory if no lab is left there.
func (dir labDir) lock(ctx context.Context, onWait func()) (unlock func(remove bool) error, err error) {
	var f *os.File
	err = pollUntil(ctx, func() (done bool, err error) {
		f, err = dir.tryLock()
		if errors.Is(err, unix.EWOULDBLOCK) {
			if onWait != nil {
				onWait()
				onWait = nil
			}
			return false, nil
		}
		return f != nil, err
	})
	if err != nil {
		return nil, fmt.Errorf("lock lab %s: %w", dir.name(), err)
	}
	return func(remove bool) error {
		var err error
		if remove {
			err = os.Remove(dir.lockPath())
		}
		err = errors.Join(err, f.Close())
		if remove {
			_ = os.Remove(dir.root()) // succeeds only if no other lab is left in the root directory
		}
		return err
	}, nil
}

// tryLock takes the lab's lock without waiting. It returns EWOULDBLOCK if the lock is held. It returns nil, nil if the
// caller should try again, as when the lock file has just been removed.
func (dir labDir) tryLock() (*os.File, error) {
	if err := os.MkdirAll(dir.root(), 0o755); err != nil { //nolint:gosec // other users must be able to reach a lab's client files
		return nil, err
	}
	f, err := os.OpenFile(dir.lockPath(), os.O_CREATE|os.O_RDWR, 0o600)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // the root directory has just been removed with the last lab
	}
	if err != nil {
		return nil, err
	}
	err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if err == nil && isSameFile(f, dir.lockPath()) {
		return f, nil
	}
	if errors.Is(err, unix.EINTR) {
		err = nil
	}
	// If err is nil, flock was interrupted or the previous holder has removed the file, and the caller tries again.
	return nil, errors.Join(err, f.Close())
}

// isSameFile reports whether path still refers to the open file f.
func isSameFile(f *os.File, path string) bool {
	openInfo, errOpen := f.Stat()
	pathInfo, errPath := os.Stat(path)
	return errOpen == nil && errPath == nil && os.SameFile(openInfo, pathInfo)
}

// hasOwner reports whether the lab's owner process is alive, by testing the lock that it holds for as long as it runs.
func (dir labDir) hasOwner() bool {
	f, err := os.Open(dir.path("owner.lock"))
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // opened only to test the lock
	return errors.Is(unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB), unix.EWOULDBLOCK)
}

// lockAsOwner takes the lock that [labDir.hasOwner] tests. The lock is held until the returned file is closed.
func (dir labDir) lockAsOwner() (*os.File, error) {
	f, err := os.OpenFile(dir.path("owner.lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return nil, errors.Join(fmt.Errorf("lab %s already has an owner process: %w", dir.name(), err), f.Close())
	}
	return f, nil
}

// listLabDirs returns the directories of the labs below root, sorted. It includes labs of which only the lock file is
// left.
func listLabDirs(root string) ([]labDir, error) {
	entries, err := os.ReadDir(root)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var dirs []labDir
	for _, e := range entries {
		dirs = append(dirs, labDir(filepath.Join(root, strings.TrimSuffix(e.Name(), ".lock"))))
	}
	slices.Sort(dirs)
	return slices.Compact(dirs), nil
}
