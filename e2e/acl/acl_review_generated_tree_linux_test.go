package acl

import (
	"fmt"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// repoFile is a regular file, or a symbolic link if link is set.
type repoFile struct {
	text       string
	link       string
	executable bool
}

func (f repoFile) String() string {
	switch {
	case f.link != "":
		return "(a link to " + f.link + ")\n"
	case f.executable:
		return "(executable)\n" + f.text
	default:
		return f.text
	}
}

// repoTree is one version of a repository, by path. Its edits panic if they would do nothing, because the generator
// would then call an unchanged repository harmful.
type repoTree map[string]repoFile

func (t repoTree) get(name string) repoFile {
	file, ok := t[name]
	if !ok {
		panic("the generator has no file " + name)
	}
	return file
}

// write sets the text of a file, and keeps its mode. A new shell script is executable.
func (t repoTree) write(name, text string) {
	file, exists := t[name]
	if !exists {
		file.executable = strings.HasPrefix(text, "#!")
	}
	file.text = text
	t[name] = file
}

func (t repoTree) replace(name, old, replacement string) {
	text := t.get(name).text
	if !strings.Contains(text, old) {
		panic(fmt.Sprintf("the generated %s lacks %q", name, old))
	}
	t.write(name, strings.Replace(text, old, replacement, 1))
}

func (t repoTree) appendTo(name, text string) { t.write(name, t.get(name).text+text) }

func (t repoTree) move(from, to string) {
	t[to] = t.get(from)
	delete(t, from)
}

func (t repoTree) link(name, target string) {
	t[name] = repoFile{link: relativePath(path.Dir(name), target)}
}

// changedPaths returns the paths at which two versions differ, in order.
func (t repoTree) changedPaths(other repoTree) []string {
	all := maps.Clone(t)
	maps.Copy(all, other)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool { return t[name] == other[name] })
}

// describeFrom prints the files that differ from an older version.
func (t repoTree) describeFrom(old repoTree) string {
	var text strings.Builder
	for _, name := range t.changedPaths(old) {
		if file, exists := t[name]; exists {
			fmt.Fprintf(&text, "==> %s\n%s", name, file)
		} else {
			fmt.Fprintf(&text, "==> %s is gone\n", name)
		}
	}
	return text.String()
}

// checkOut turns a directory that holds the old version into this one.
func (t repoTree) checkOut(dir string, old repoTree) error {
	for _, name := range t.changedPaths(old) {
		target := filepath.Join(dir, name)
		if _, existed := old[name]; existed {
			if err := os.Remove(target); err != nil {
				return err
			}
		}
		if file, exists := t[name]; exists {
			if err := file.create(target); err != nil {
				return err
			}
		}
	}
	return nil
}

func (f repoFile) create(name string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return err
	}
	switch {
	case f.link != "":
		return os.Symlink(f.link, name)
	case f.executable:
		return os.WriteFile(name, []byte(f.text), 0o755)
	default:
		return os.WriteFile(name, []byte(f.text), 0o644)
	}
}

// relativePath returns how a file in dir names target. Both are paths in the repository.
func relativePath(dir, target string) string {
	relative, err := filepath.Rel(dir, target)
	if err != nil {
		panic(err)
	}
	return relative
}
