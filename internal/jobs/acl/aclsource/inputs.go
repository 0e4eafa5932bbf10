package aclsource

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/brokerlab/brokerlab/internal/base/filenames"
	"github.com/brokerlab/brokerlab/internal/base/textfile"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclfile"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/filekind"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/pathrefs"
	"github.com/brokerlab/brokerlab/internal/kafka/kubefile"
)

// This file finds the files of a setup, and loads their text.

// Limits of one directory tree.
const (
	maxTreeEntries = kubefile.MaxEntries
	maxTreeBytes   = 2 * aclfile.MaxBytes
)

// loadInputs loads the files and walks the directories.
func (r *reader) loadInputs() error {
	for _, pattern := range r.options.Exclude {
		if pattern == "" || !doublestar.ValidatePattern(pattern) {
			return fmt.Errorf("--exclude: invalid pattern %q (examples: old, '*.tf', 'env/*/test')", pattern)
		}
	}
	var errs []error
	for _, name := range r.options.Files {
		if isDirectory(name) {
			r.hasDirectory = true
			errs = append(errs, r.walk(name))
			continue
		}
		in := &input{path: name, location: realPath(name)}
		in.text, in.err = readText(name, r.options.Stdin)
		in.kind = r.kindOfNamed(in)
		r.inputs = append(r.inputs, in)
	}
	return errors.Join(errs...)
}

// kindOfNamed returns the kind of a file that the user has named. It is never skipped.
func (r *reader) kindOfNamed(in *input) filekind.Kind {
	kind := filekind.OfContent(in.path, in.text)
	onlySettings := kind == filekind.Settings && len(r.options.Files) < 2
	if kind == filekind.Unknown || onlySettings {
		return filekind.ACLs
	}
	return kind
}

// tree is a directory that is being walked.
type tree struct {
	*reader

	dir, root string          // as it was given, and without links
	seen      map[string]bool // the real paths of the files that will be read
	entries   int
	size      int
}

// walk adds the files below a directory, in lexical order.
func (r *reader) walk(dir string) error {
	t := &tree{reader: r, dir: dir, root: realPath(dir), seen: map[string]bool{}}
	return filepath.WalkDir(dir+string(filepath.Separator), t.visit)
}

func (t *tree) visit(name string, entry fs.DirEntry, err error) error {
	t.entries++
	if err != nil || t.entries == 1 {
		return err
	}
	if t.entries > maxTreeEntries || t.size > maxTreeBytes {
		return fmt.Errorf("%s has more than %d files or %d MiB of text: name a smaller directory, or use --exclude",
			t.dir, maxTreeEntries, maxTreeBytes>>20)
	}
	relPath, _ := filepath.Rel(t.dir, name) // name is below dir
	in := &input{path: name, location: realPath(name), root: t.root, relPath: relPath, leftOut: t.options.leftOut}
	if why := t.whyLeftOut(relPath); why != "" {
		t.Skipped = append(t.Skipped, File{name, why})
		if entry.IsDir() {
			return fs.SkipDir
		}
		return nil
	}
	if entry.IsDir() {
		return nil
	}
	if t.seen[in.location] { // a link, or its target: the file is read once, but both paths may be applied
		in.special = true
		in.text = []byte(strings.TrimPrefix(in.location, t.root))
	} else {
		in.load()
		t.seen[in.location] = in.isParsed()
	}
	t.size += len(in.text)
	t.inputs = append(t.inputs, in)
	return nil
}

// whyLeftOut says why a file or directory is not looked at, or returns "".
func (t *tree) whyLeftOut(relPath string) string {
	switch {
	case path.Base(relPath) == ".git":
		return gitDirectory
	case t.options.excludes(t.dir, relPath):
		return "--exclude"
	}
	return t.options.leftOut[relPath]
}

// excludes reports whether --exclude matches a path below dir, as messages show it on either side of a change.
func (o *Options) excludes(dir, relPath string) bool {
	return pathrefs.Excludes(o.Exclude, append([]string{dir}, o.comparedFiles...), relPath)
}

// load sets the kind and the text of a file in a directory. Documents and binary files get no text.
func (in *input) load() {
	in.hidden = filenames.IsInHiddenDirectory(in.relPath)
	info, err := os.Stat(in.location)
	isFile := err == nil && info.Mode().IsRegular() && in.isInside(in.location)
	if !isFile {
		target, _ := os.Readlink(in.path) // a pipe or a device has none
		in.text = []byte(target)
		in.special = true
	}
	if filekind.IsDocument(in.relPath) {
		in.kind = filekind.Document
	} else if isFile {
		in.err = in.loadText(info.Size())
	}
}

// loadText sets in.kind from the file's first [filekind.HeadBytes] bytes, and stores the file's text in in.text. It
// reads the whole file in two cases: if files of that kind are parsed, or if the file is text, longer than the head and
// not hidden. If that second read fails, loadText returns the error only for a file with ACLs. Any other long file then
// becomes [filekind.Unknown].
func (in *input) loadText(size int64) error {
	file, err := os.Open(in.path)
	if err != nil {
		return err
	}
	defer file.Close() //nolint:errcheck // the file is only read
	content, err := io.ReadAll(io.LimitReader(file, filekind.HeadBytes))
	if err != nil {
		return err
	}
	head := []byte(textfile.Text(content))
	in.kind = filekind.Of(in.relPath, head)
	isText := !filekind.IsBinary(head)
	if isText && size <= filekind.HeadBytes {
		in.text = head
	}
	isLong := isText && size > filekind.HeadBytes && !in.hidden
	if !isLong && !in.isParsed() {
		return nil
	}
	fullText, err := readText(in.path, nil)
	switch {
	case err == nil:
		in.text = fullText
		if isLong && !in.isParsed() {
			in.kind = filekind.Of(in.relPath, fullText)
		}
	case in.kind == filekind.ACLs, filekind.HasACLs(head):
		return err
	case isLong:
		in.kind = filekind.Unknown
	}
	return nil
}

// readText reads and decodes a file of at most [aclfile.MaxBytes] bytes. The name "-" selects stdin.
func readText(name string, stdin io.Reader) ([]byte, error) {
	if name == "-" {
		if stdin == nil {
			return nil, errors.New("ACLs cannot be read from standard input here: give a file")
		}
		return textfile.ReadText(stdin, "standard input", aclfile.MaxBytes)
	}
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // the file is only read
	return textfile.ReadText(file, name, aclfile.MaxBytes)
}

func isDirectory(name string) bool {
	info, err := os.Stat(name)
	return name != "-" && err == nil && info.IsDir()
}

// realPath is an absolute path without links, as far as the file exists.
func realPath(name string) string {
	name, _ = filepath.Abs(name) // fails only without a working directory
	if target, err := filepath.EvalSymlinks(name); err == nil {
		return target
	}
	return filepath.Join(realPath(filepath.Dir(name)), filepath.Base(name))
}
