package gitbase

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Limits of one copy.
const (
	maxEntries   = 50_000
	maxBytes     = 512 << 20
	maxPathBytes = 4096 // of a path or of a link's target
)

// Modes of entries, as git prints them.
const (
	modeMissing    = ""
	modeDirectory  = "040000"
	modeExecutable = "100755"
	modeLink       = "120000"
	modeSubmodule  = "160000"
)

var (
	errNotFetched = errors.New("the clone lacks objects of the revision, and brokerlab does not fetch them: " +
		"in a partial clone, check the revision out once, or clone without --filter " +
		"(in actions/checkout, without filter and sparse-checkout)")
	errTooLarge = fmt.Errorf("it exceeds the limit of %d files and directories or %d MiB: name a smaller directory",
		maxEntries, maxBytes>>20)
)

// entry is a file, directory, link or submodule of a tree.
type entry struct {
	mode, id, path string
	size           int64
}

func (e entry) isBlob() bool { return e.mode != modeDirectory && e.mode != modeSubmodule }

// parseEntry reads a record of ls-tree --long: "MODE TYPE ID SIZE\tPATH".
func parseEntry(record string) (entry, error) {
	head, path, _ := strings.Cut(record, "\t")
	fields := strings.Fields(head)
	validPath := filepath.IsLocal(path) && path == filepath.Clean(path) && len(path) <= maxPathBytes
	if len(fields) != 4 || !validPath {
		return entry{}, fmt.Errorf("invalid path %.200q in the revision", path)
	}
	e := entry{mode: fields[0], id: fields[2], path: path}
	if !e.isBlob() {
		return e, nil
	}
	var err error
	if e.size, err = strconv.ParseInt(fields[3], 10, 64); err != nil {
		return entry{}, errNotFetched
	}
	if e.mode == modeLink && e.size > maxPathBytes {
		return entry{}, fmt.Errorf("the target of the symbolic link %q is too long", path)
	}
	return e, nil
}

// list runs ls-tree, and stops it at the limits.
func (r repository) list(ctx context.Context, args ...string) ([]entry, error) {
	var entries []entry
	var size int64
	err := r.records(ctx, slices.Concat([]string{"ls-tree", "-z", "--long"}, args), func(record string) error {
		e, err := parseEntry(record)
		if err != nil {
			return err
		}
		if len(entries) == maxEntries || e.size > maxBytes-size {
			return errTooLarge
		}
		entries = append(entries, e)
		size += e.size
		return nil
	})
	return entries, err
}

// lookup returns the entry at a path of the repository. It follows no links.
func (r revision) lookup(ctx context.Context, name string) (entry, error) {
	if name == "." {
		return entry{mode: modeDirectory, id: r.tree, path: name}, nil
	}
	entries, err := r.list(ctx, r.tree, "--", name)
	if err != nil || len(entries) == 0 {
		return entry{mode: modeMissing, path: name}, err
	}
	return entries[0], nil
}

// copyFilesOf writes the files of one directory of the revision to root, without its subdirectories.
func (r revision) copyFilesOf(ctx context.Context, root *os.Root, name string) error {
	directory, err := r.lookup(ctx, name)
	if err != nil {
		return err
	}
	entries, err := r.list(ctx, directory.id)
	if err != nil {
		return err
	}
	return r.copyEntries(ctx, root, name, entries)
}

// copyEntries writes the entries of a directory to root. It creates all directories first and replaces nothing. So it
// never writes through a link, even if the tree has a name twice or the file system ignores case.
func (r revision) copyEntries(ctx context.Context, root *os.Root, directory string, entries []entry) error {
	if err := root.MkdirAll(directory, 0o700); err != nil {
		return err
	}
	var blobs []entry
	var ids strings.Builder
	for _, e := range entries {
		e.path = filepath.Join(directory, e.path)
		if err := root.MkdirAll(filepath.Dir(e.path), 0o700); err != nil {
			return err
		}
		if e.isBlob() {
			blobs = append(blobs, e)
			fmt.Fprintln(&ids, e.id)
		}
	}
	return r.run(ctx, []string{"cat-file", "--batch", "--buffer"}, ids.String(), func(out *bufio.Reader) error {
		for _, blob := range blobs {
			if err := r.copyBlob(root, blob, out); err != nil {
				return fmt.Errorf("copy %q: %w", blob.path, err)
			}
		}
		return nil
	})
}

// copyBlob consumes one response of cat-file --batch: a header line, the content and a newline.
func (r revision) copyBlob(root *os.Root, blob entry, from *bufio.Reader) error {
	header, err := from.ReadString('\n')
	if err != nil {
		return err
	}
	if header != fmt.Sprintf("%s blob %d\n", blob.id, blob.size) {
		return fmt.Errorf("unexpected response of git: %q", header)
	}
	unread := 1 // the newline
	checkedOut := filepath.Join(r.top, blob.path)
	info, statErr := os.Lstat(checkedOut)
	isCopyable := statErr == nil && info.Mode().IsRegular() && info.Size() <= maxBytes
	switch {
	case blob.mode == modeLink:
		err = writeLink(root, blob, from)
	case isCopyable && !r.changed[blob.path]:
		unread += int(blob.size)
		err = writeFile(root, blob.path, info.Mode()&0o100 != 0, func(to io.Writer) error { return copyFrom(to, checkedOut) })
	default:
		err = writeFile(root, blob.path, blob.mode == modeExecutable, func(to io.Writer) error {
			_, failed := io.CopyN(to, from, blob.size)
			return failed
		})
	}
	if err != nil {
		return err
	}
	_, err = from.Discard(unread)
	return err
}

func writeLink(root *os.Root, blob entry, from io.Reader) error {
	target := make([]byte, blob.size)
	if _, err := io.ReadFull(from, target); err != nil {
		return err
	}
	return root.Symlink(string(target), blob.path)
}

func writeFile(root *os.Root, name string, isExecutable bool, write func(io.Writer) error) error {
	permissions := fs.FileMode(0o600)
	if isExecutable {
		permissions = 0o700
	}
	file, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, permissions)
	if err != nil {
		return err
	}
	return errors.Join(write(file), file.Close())
}
