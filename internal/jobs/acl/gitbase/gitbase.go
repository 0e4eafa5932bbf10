// Package gitbase copies a file or a directory out of a git revision, so that it can be compared with the work tree.
// [Open] creates the copy and [Base.Close] removes it. The package never changes the repository. It runs no checkout,
// hook, filter or fetch. So a file that has changed is copied as it was committed, and any other from the work tree, where
// a filter such as that of Git LFS may have given it other bytes.
package gitbase

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/interrupt"
)

// Base is a path as a revision has it.
type Base struct {
	// Path is a private temporary copy. A file is copied with the whole revision, because it may name any other file;
	// if that is too large or was not fetched, only with the files beside it. Symbolic links are copied as they are, and may
	// point out of the copy.
	Path string
	// Missing is true if the revision lacks the path. Path is then an empty directory.
	Missing bool
	// Ignored lists the files and directories of the work tree that git ignores, and that neither the index nor the
	// revision has. They are relative to the path.
	Ignored []string
	// Submodules lists those below the path, in the revision or in the index. They are not copied.
	Submodules []Submodule

	// Top is the root of the work tree, without links. The paths of Tracked and Changed are relative to it.
	Top string
	// Tracked lists the paths of git's index, in the whole repository.
	Tracked []string
	// Changed lists the paths that differ between the revision and the work tree, in the whole repository.
	Changed []string

	ref       string
	revision  revision
	temporary string   // corresponds to the root of the repository
	root      *os.Root // of temporary
	remove    func() error
}

// Submodule is a submodule below the compared path.
type Submodule struct {
	Path string // relative to the compared path
	// Changed is true if the index or the submodule's HEAD has another commit than the revision, or if only one side
	// has the submodule. Uncommitted edits inside the submodule do not count.
	Changed bool
}

// Open copies path as the revision ref has it, from the repository that contains path. The work tree may lack the path.
// It is an error if both sides lack it, or if it is new and git ignores it: there would be nothing to compare.
func Open(ctx context.Context, ref, path string) (*Base, error) {
	if ref == "" || strings.HasPrefix(ref, "-") {
		return nil, fmt.Errorf("invalid git revision %q: it must not be empty or start with a dash (example: origin/main)", ref)
	}
	path, err := absolute(path)
	if err != nil {
		return nil, err
	}
	current, err := Resolve(path, linkOnDisk)
	if err != nil {
		return nil, err
	}
	repo, err := findRepository(current)
	if err != nil {
		return nil, err
	}
	rev, err := repo.revision(ctx, ref)
	if err != nil {
		return nil, err
	}
	base := &Base{ref: ref}
	if base.temporary, base.remove, err = interrupt.MkdirTemp("brokerlab-base-"); err != nil {
		return nil, err
	}
	if err = base.openRoot(); err != nil {
		return nil, errors.Join(err, base.remove())
	}
	if err = base.fill(ctx, rev, path, current); err != nil {
		return nil, errors.Join(fmt.Errorf("read %s at %s: %w", path, ref, err), base.Close())
	}
	return base, nil
}

// Shown replaces the temporary location in a message by REF:path-in-repository.
func (b *Base) Shown(text string) string {
	return strings.NewReplacer(b.temporary+"/", b.ref+":", b.temporary, b.ref+":.").Replace(text)
}

// LeftOut returns the paths that only the work tree can have, each with the reason.
func (b *Base) LeftOut() map[string]string {
	paths := map[string]string{}
	for _, name := range b.Ignored {
		paths[name] = "ignored by git"
	}
	for _, module := range b.Submodules {
		paths[module.Path] = "submodule"
	}
	return paths
}

// CopyCommitted copies the revision's versions of paths that are relative to Top, and returns the root of that copy.
func (b *Base) CopyCommitted(ctx context.Context, names []string) (_ string, err error) {
	const directory, pathsPerCommand = ".git", 500 // no revision has that directory
	for paths := range slices.Chunk(names, pathsPerCommand) {
		entries, failed := b.revision.list(ctx, append([]string{b.revision.tree, "--"}, paths...)...)
		err = errors.Join(err, failed, b.revision.copyEntries(ctx, b.root, directory, entries))
	}
	return filepath.Join(b.temporary, directory), err
}

// Close removes the copy. It is safe to call twice.
func (b *Base) Close() error { return errors.Join(b.root.Close(), b.remove()) }

// openRoot opens the temporary directory. It gives it a path without links, so that [Base.Shown] also finds it after a
// reader resolved it.
func (b *Base) openRoot() error {
	path, err := absolute(b.temporary)
	if err != nil {
		return err
	}
	if b.temporary, err = filepath.EvalSymlinks(path); err != nil {
		return err
	}
	b.root, err = os.OpenRoot(b.temporary)
	return err
}

// fill copies path from the revision into b's temporary directory, and sets b's exported fields. If the revision lacks
// path, the copy is an empty directory. workTreePath is the location of path in the work tree.
func (b *Base) fill(ctx context.Context, rev revision, path, workTreePath string) error {
	found, err := rev.locate(ctx, path)
	if err != nil {
		return err
	}
	var entries []entry
	if found.mode == modeDirectory {
		if entries, err = rev.list(ctx, "-r", "-t", found.id); err != nil {
			return err
		}
	}
	pathInRepo, _ := below(rev.top, workTreePath)
	index, err := b.listChanges(ctx, &rev)
	if err == nil {
		err = rev.checkSparse(pathInRepo, index)
	}
	if err != nil {
		return err
	}
	b.Path = filepath.Join(b.temporary, found.path)
	switch found.mode {
	case modeMissing:
		if _, err = os.Stat(workTreePath); err != nil {
			return fmt.Errorf("neither the revision nor the work tree has it: %w", err)
		}
		b.Missing = true
		err = b.root.MkdirAll(found.path, 0o700)
	case modeDirectory:
		err = rev.copyEntries(ctx, b.root, found.path, entries)
	default:
		err = b.copyFile(ctx, rev, path, found)
	}
	if err != nil {
		return err
	}
	if b.Ignored, err = rev.ignored(ctx, pathInRepo, entries, b.Missing); err != nil {
		return err
	}
	b.Submodules, err = rev.submodules(pathInRepo, entries, index)
	return err
}

// listChanges sets Top, Tracked and Changed, and the changes of rev. It returns git's index.
func (b *Base) listChanges(ctx context.Context, rev *revision) ([]indexEntry, error) {
	index, err := rev.index(ctx)
	if err != nil {
		return nil, err
	}
	b.Top = rev.top
	b.revision = *rev
	for i := range index {
		b.Tracked = append(b.Tracked, index[i].path)
	}
	rev.changed, err = rev.changedPaths(ctx, index)
	b.Changed = slices.Sorted(maps.Keys(rev.changed))
	return index, err
}

// copyFile copies the file found at path, with the files that it may name. If path is a link in the repository, b.Path
// becomes that link: readers take the format from its name, and look for other files beside it.
func (b *Base) copyFile(ctx context.Context, rev revision, path string, found entry) error {
	entries, err := rev.list(ctx, "-r", "-t", rev.tree)
	if errors.Is(err, errTooLarge) || errors.Is(err, errNotFetched) {
		return rev.copyFilesOf(ctx, b.root, filepath.Dir(found.path))
	}
	if err == nil {
		err = rev.copyEntries(ctx, b.root, ".", entries)
	}
	if err != nil {
		return fmt.Errorf("copy the whole revision, because a file may name others: %w", err)
	}
	directory, file := filepath.Split(path)
	parent, err := rev.locate(ctx, directory)
	if errors.Is(err, errOutside) {
		return nil
	}
	if err != nil {
		return err
	}
	name := filepath.Join(parent.path, file)
	if _, err = b.root.Stat(name); err != nil {
		return fmt.Errorf("%w: %w", errOutside, err)
	}
	b.Path = filepath.Join(b.temporary, name)
	return nil
}
