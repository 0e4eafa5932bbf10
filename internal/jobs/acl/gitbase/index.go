package gitbase

import (
	"bytes"
	"context"
	"crypto/sha1" //nolint:gosec // git names its objects by it
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// indexEntry is a file, link or submodule of git's index.
type indexEntry struct {
	entry

	isSkipped bool   // a sparse checkout may leave it out of the work tree
	stat      string // what git recorded when the file last had the entry's content; see [statText]
}

// indexRecord matches an entry of ls-files -z -t --stage --debug.
var indexRecord = regexp.MustCompile(`(?s)(\w) (\d+) (\w+) \d\t([^\x00]+)\x00` +
	`(?: +ctime: (\S+)\n +mtime: (\S+)\n[^\x00]*?size: (\d+)[^\n]*\n)?`)

// index returns the entries of git's index.
func (r repository) index(ctx context.Context) ([]indexEntry, error) {
	text, err := r.output(ctx, "ls-files", "-z", "-t", "--stage", "--debug")
	var entries []indexEntry
	for _, match := range indexRecord.FindAllStringSubmatch(text, -1) {
		entries = append(entries, indexEntry{
			entry:     entry{mode: match[2], id: match[3], path: match[4]},
			isSkipped: match[1] == "S",
			stat:      strings.Join(match[5:], " "),
		})
	}
	return entries, err
}

// statText formats a file's times and size as they are in [indexEntry.stat].
func statText(stat *unix.Stat_t) string {
	return fmt.Sprintf("%d:%d %d:%d %d", stat.Ctim.Sec, stat.Ctim.Nsec, stat.Mtim.Sec, stat.Mtim.Nsec, stat.Size)
}

// workTree compares the files of a repository with its index. git status would run the repository's filters for that.
type workTree struct {
	repository

	indexTime   int64 // when the index was written, in nanoseconds
	hasFileMode bool  // core.fileMode: the file system keeps execute bits
}

func (r repository) workTree(ctx context.Context) (workTree, error) {
	w := workTree{repository: r}
	fileMode, err := r.output(ctx, "config", "--type=bool", "--default=true", "core.fileMode")
	if err != nil {
		return w, err
	}
	w.hasFileMode = strings.TrimSpace(fileMode) == "true"
	directory, err := r.output(ctx, "rev-parse", "--absolute-git-dir")
	if info, failed := os.Stat(filepath.Join(strings.TrimSuffix(directory, "\n"), "index")); failed == nil {
		w.indexTime = info.ModTime().UnixNano()
	}
	return w, err
}

// differs reports whether the work tree's file is not that of the index.
func (w workTree) differs(ctx context.Context, e *indexEntry) bool {
	name := filepath.Join(w.top, e.path)
	if e.mode == modeSubmodule {
		if !hasRepository(name) {
			return false
		}
		head, err := repository{name}.objectID(ctx, "HEAD")
		return err != nil || head != e.id
	}
	info, err := os.Lstat(name)
	if err != nil {
		return !e.isSkipped
	}
	if !w.hasMode(info.Mode(), e.mode) {
		return true
	}
	var stat unix.Stat_t
	isUntouched := unix.Lstat(name, &stat) == nil && statText(&stat) == e.stat
	switch {
	case isUntouched && stat.Mtim.Nano() < w.indexTime, blobID(name, info, len(e.id)) == e.id:
		return false
	case !isUntouched:
		return true
	}
	// The file is as new as the index, so it may have been written again in the same tick of the clock. But if git recorded
	// another size than that of the object, it is a filter that gives the file other bytes.
	size, err := w.output(ctx, "cat-file", "-s", e.id)
	return err != nil || strings.TrimSpace(size) == strconv.FormatInt(info.Size(), 10)
}

// IsExecutable reports whether a file exists and has the execute bit that git records, which is its owner's.
func IsExecutable(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode()&0o100 != 0
}

// hasMode reports whether a file has the type and the execute bit of a mode of git.
func (w workTree) hasMode(file fs.FileMode, mode string) bool {
	if mode == modeLink {
		return file&fs.ModeSymlink != 0
	}
	isExecutable := file&0o100 != 0
	return file.IsRegular() && (!w.hasFileMode || isExecutable == (mode == modeExecutable))
}

// blobID returns the ID that a file or link has as an object without filters, or "" if it cannot be read. digits is the
// length of the repository's IDs.
func blobID(name string, info fs.FileInfo, digits int) string {
	sum := sha256.New()
	if digits == 2*sha1.Size {
		sum = sha1.New() //nolint:gosec // see the import
	}
	fmt.Fprintf(sum, "blob %d\x00", info.Size())
	if target, err := os.Readlink(name); err == nil {
		fmt.Fprint(sum, target)
	} else if copyFrom(sum, name) != nil {
		return ""
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// SameBytes reports whether two files can be read and have the same content.
func SameBytes(a, b string) bool {
	first := sha256.New()
	second := sha256.New()
	return copyFrom(first, a) == nil && copyFrom(second, b) == nil && bytes.Equal(first.Sum(nil), second.Sum(nil))
}

func copyFrom(to io.Writer, name string) error {
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // the file is only read
	_, err = io.Copy(to, file)
	return err
}

// changedPaths returns the paths of the whole repository that differ between the revision and the work tree. Files that
// git ignores do not count.
func (r revision) changedPaths(ctx context.Context, index []indexEntry) (map[string]bool, error) {
	changed := map[string]bool{}
	add := func(name string) error {
		changed[strings.TrimSuffix(name, "/")] = true // another repository is listed as a directory
		return nil
	}
	staged := []string{"diff-index", "-z", "--cached", "--name-only", "--no-renames", "--ignore-submodules=none", r.tree}
	untracked := []string{"ls-files", "-z", "--others", "--exclude-standard"}
	for _, args := range [][]string{staged, untracked} {
		if err := r.records(ctx, args, add); err != nil {
			return nil, err
		}
	}
	w, err := r.workTree(ctx)
	if err != nil {
		return nil, err
	}
	for i := range index {
		if w.differs(ctx, &index[i]) {
			changed[index[i].path] = true
		}
	}
	return changed, ctx.Err()
}
