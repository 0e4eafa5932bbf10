package gitbase

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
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
func (r repository) submodules(ctx context.Context, path string, base []entry) ([]Submodule, error) {
	before := map[string]string{}
	for _, e := range base {
		if e.mode == modeSubmodule {
			before[e.path] = e.id
		}
	}
	staged, err := r.stagedSubmodules(ctx, path)
	if err != nil {
		return nil, err
	}
	both := maps.Clone(before)
	maps.Copy(both, staged)
	var all []Submodule
	for _, name := range slices.Sorted(maps.Keys(both)) {
		changed := before[name] != staged[name]
		checkout := repository{filepath.Join(r.top, path, name)}
		if !changed && hasRepository(checkout.top) {
			head, err := checkout.objectID(ctx, "HEAD")
			changed = err != nil || head != before[name]
		}
		all = append(all, Submodule{Path: name, Changed: changed})
	}
	return all, nil
}

// stagedSubmodules returns the commit of each submodule that the index has below path.
func (r repository) stagedSubmodules(ctx context.Context, path string) (map[string]string, error) {
	commits := map[string]string{}
	err := r.records(ctx, []string{"ls-files", "-z", "--stage", "--", path}, func(record string) error {
		head, listed, _ := strings.Cut(record, "\t") // "MODE ID STAGE\tPATH"
		commit, isSubmodule := strings.CutPrefix(head, modeSubmodule+" ")
		if !isSubmodule {
			return nil
		}
		if listed == path {
			return inSubmodule(path)
		}
		name, _ := below(path, listed)
		commits[name] = strings.TrimSuffix(commit, " 0") // a merge conflict keeps its stage, and so equals no commit
		return nil
	})
	return commits, err
}
