package gitbase

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// ignored returns [Base.Ignored] for a path of the repository. base has the revision's entries below that path.
func (r repository) ignored(ctx context.Context, path string, base []entry, missing bool) ([]string, error) {
	inBase := map[string]bool{".": true}
	for _, e := range base {
		inBase[e.path] = true
	}
	var names []string
	// git lists an ignored directory as a whole, but the revision may have some of its files.
	collect := func(file string, d fs.DirEntry, err error) error {
		name, _ := below(filepath.Join(r.top, path), file)
		if inBase[name] {
			return nil
		}
		names = append(names, name)
		if err == nil && d.IsDir() {
			return fs.SkipDir
		}
		return err
	}
	// There is no pathspec, because git fails on one inside an ignored directory.
	args := []string{"ls-files", "-z", "--others", "--ignored", "--exclude-standard", "--directory"}
	err := r.records(ctx, args, func(listed string) error {
		_, coversPath := below(listed, path)
		_, insidePath := below(path, listed)
		switch {
		case coversPath && missing:
			return errors.New("git ignores it, and the revision lacks it: name files that are committed")
		case coversPath:
			return filepath.WalkDir(filepath.Join(r.top, path), collect)
		case insidePath:
			return filepath.WalkDir(filepath.Join(r.top, listed), collect)
		}
		return nil
	})
	slices.Sort(names)
	return slices.Compact(names), err
}

// submodules returns [Base.Submodules] for a path of the repository. base has the revision's entries below that path.
func (r revision) submodules(path string, base []entry, index []indexEntry) ([]Submodule, error) {
	names := map[string]bool{}
	for _, e := range base {
		if e.mode == modeSubmodule {
			names[e.path] = true
		}
	}
	for i := range index {
		name, isBelow := below(path, index[i].path)
		switch {
		case !isBelow, index[i].mode != modeSubmodule:
		case name == ".":
			return nil, inSubmodule(path)
		default:
			names[name] = true
		}
	}
	var all []Submodule
	for _, name := range slices.Sorted(maps.Keys(names)) {
		all = append(all, Submodule{Path: name, Changed: r.changed[filepath.Join(path, name)]})
	}
	return all, nil
}

// checkSparse refuses a path of the repository of which a sparse checkout has left files out. They would seem deleted.
func (r repository) checkSparse(path string, index []indexEntry) error {
	for i := range index {
		e := &index[i]
		if _, isBelow := below(path, e.path); !isBelow || !e.isSkipped {
			continue
		}
		if _, err := os.Lstat(filepath.Join(r.top, e.path)); err != nil {
			return fmt.Errorf("the sparse checkout lacks %q: add it with git sparse-checkout, "+
				"or name a directory that is checked out whole", e.path)
		}
	}
	return nil
}
