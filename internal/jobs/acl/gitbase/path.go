package gitbase

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

const maxLinks = 40 // followed in one path

var errOutside = errors.New("a symbolic link is absolute or leads out of the repository: name its target instead")

// absolute does not clean the path, because ".." after a link is the parent of the link's target.
func absolute(path string) (string, error) {
	if filepath.IsAbs(path) {
		return path, nil
	}
	directory, err := os.Getwd()
	if err != nil {
		return "", err
	}
	return directory + "/" + path, nil
}

// below returns path relative to a directory, and whether it is that directory or inside it.
func below(directory, path string) (string, bool) {
	name, err := filepath.Rel(directory, path)
	return name, err == nil && filepath.IsLocal(name)
}

// Resolve follows the links in an absolute path, which need not exist. It calls targetOf for each path on the way, which
// returns "" for anything but a link.
func Resolve(path string, targetOf func(path string) (string, error)) (string, error) {
	resolved := "/"
	links := 0
	for rest := path; rest != ""; {
		var name string
		name, rest, _ = strings.Cut(rest, "/")
		next := filepath.Join(resolved, name)
		target, err := targetOf(next)
		if err != nil {
			return "", err
		}
		if target == "" {
			resolved = next
			continue
		}
		links++
		if links > maxLinks {
			return "", fmt.Errorf("%s has too many levels of symbolic links", path)
		}
		if filepath.IsAbs(target) {
			resolved = "/"
		}
		rest = target + "/" + rest
	}
	return resolved, nil
}

func linkOnDisk(path string) (string, error) {
	target, _ := os.Readlink(path) // what is no link has no target
	return target, nil
}

// locate returns the entry that an absolute path leads to. Links inside the repository are those of the revision.
// With the links of the work tree, a link that was pointed at other ACLs would compare as unchanged.
func (r revision) locate(ctx context.Context, path string) (entry, error) {
	resolved, err := Resolve(path, func(path string) (string, error) { return r.linkTarget(ctx, path) })
	if err != nil {
		return entry{}, err
	}
	name, inside := below(r.top, resolved)
	if !inside {
		return entry{}, errOutside
	}
	return r.lookup(ctx, name)
}

func (r revision) linkTarget(ctx context.Context, path string) (string, error) {
	name, inside := below(r.top, path)
	if !inside {
		return linkOnDisk(path)
	}
	found, err := r.lookup(ctx, name)
	switch {
	case err != nil:
		return "", err
	case found.mode == modeSubmodule:
		return "", inSubmodule(name)
	case found.mode == modeLink:
		return r.output(ctx, "cat-file", "blob", found.id)
	}
	return "", nil
}

func inSubmodule(name string) error {
	return fmt.Errorf("%q is a submodule: check it out, and compare it with a revision of its own", name)
}
