// Package examples turns the examples of the source tree into files that work in any directory.
//
// An example is either a YAML file or Python script anywhere below examples/, together with the files that it refers
// to, or a directory that has no YAML file or Python script. All files of an example are written into one directory, so
// the paths by which they refer to each other are rewritten.
package examples

import (
	"bytes"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

const (
	root       = "examples"
	schemaPath = "docs/lab.schema.json"
)

// Example is one example.
type Example struct {
	Name    string   `json:"name"`
	Summary string   `json:"summary"` // the first sentence of its opening comment
	Files   []string `json:"files"`   // base names, the main file first

	contents [][]byte
}

// Content returns the content of the i-th file.
func (e *Example) Content(i int) []byte { return e.contents[i] }

// Commands returns the commands to try the example with: the indented lines of its opening comment.
func (e *Example) Commands() []string {
	var commands []string
	for line := range strings.Lines(string(e.contents[0])) {
		if !strings.HasPrefix(line, "#") {
			break
		}
		if command, ok := strings.CutPrefix(line, "#   "); ok {
			commands = append(commands, strings.TrimSpace(command))
		}
	}
	return commands
}

// List returns the examples of a tree, those of subdirectories last.
func List(tree fs.FS) ([]Example, error) {
	var all []Example
	for directories := []string{root}; len(directories) > 0; directories = directories[1:] {
		entries, err := fs.ReadDir(tree, directories[0])
		if err != nil {
			return nil, err
		}
		var files []string
		for _, entry := range entries {
			if name := path.Join(directories[0], entry.Name()); entry.IsDir() {
				directories = append(directories, name)
			} else {
				files = append(files, name)
			}
		}
		found, err := inDirectory(tree, directories[0], files)
		if err != nil {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// Find returns the example with this name. It also takes the example's path in the source tree.
func Find(tree fs.FS, name string) (*Example, error) {
	all, err := List(tree)
	if err != nil {
		return nil, err
	}
	names := make([]string, len(all))
	for i := range all {
		if names[i] = all[i].Name; names[i] == stem(name) {
			return &all[i], nil
		}
	}
	return nil, fmt.Errorf("unknown example %q: want one of %s", name, strings.Join(names, ", "))
}

func stem(file string) string { return strings.TrimSuffix(path.Base(file), path.Ext(file)) }

func isMain(file string) bool { return path.Ext(file) == ".yaml" || path.Ext(file) == ".py" }

func inDirectory(tree fs.FS, directory string, files []string) ([]Example, error) {
	if len(files) > 0 && !slices.ContainsFunc(files, isMain) {
		e, err := load(tree, path.Base(directory), files)
		return []Example{e}, err
	}
	var all []Example
	for _, file := range files {
		if !isMain(file) {
			continue
		}
		first := []string{file}
		if path.Ext(file) == ".yaml" {
			first = append(first, schemaPath)
		}
		e, err := load(tree, stem(file), first)
		if err != nil {
			return nil, err
		}
		all = append(all, e)
	}
	return all, nil
}

// load reads files and, in turn, the files of the tree that they name.
func load(tree fs.FS, name string, files []string) (Example, error) {
	e := Example{Name: name}
	fileName := regexp.MustCompile(`[\w./-]+\.\w+`)
	for i := 0; i < len(files); i++ {
		text, err := fs.ReadFile(tree, files[i])
		if err != nil {
			return e, err
		}
		if files[i] != schemaPath {
			text = fileName.ReplaceAllFunc(text, func(word []byte) []byte {
				named := locate(tree, files[i], string(word))
				if named == "" || path.Ext(named) == ".yaml" && named != files[0] { // other labs are only mentioned
					return word
				}
				if !slices.Contains(files, named) {
					files = append(files, named)
				}
				return local(word, named)
			})
		}
		e.Files, e.contents = append(e.Files, path.Base(files[i])), append(e.contents, text)
	}
	e.Summary = summary(e.contents[0])
	if e.Summary == "" {
		e.Summary = "Sample files: " + strings.Join(e.Files, ", ")
	}
	return e, nil
}

// locate returns the file of the tree that a word in the file from means, or "". Paths start at that file's directory or at the root.
func locate(tree fs.FS, from, word string) string {
	for _, file := range []string{path.Join(path.Dir(from), word), path.Clean(word)} {
		if info, err := fs.Stat(tree, file); err == nil && !info.IsDir() && !path.IsAbs(word) {
			return file
		}
	}
	return ""
}

// local is how word names a file once that is in the same directory. A program keeps its leading ./ to be found.
func local(word []byte, file string) []byte {
	if word[0] == '.' && file != schemaPath {
		return []byte("./" + path.Base(file))
	}
	return []byte(path.Base(file))
}

// summary returns the first sentence of the comment or docstring that a file begins with.
func summary(text []byte) string {
	var words []string
	for line := range bytes.Lines(text) {
		if bytes.HasPrefix(line, []byte("#!")) || bytes.Contains(line, []byte("yaml-language-server")) {
			continue
		}
		rest := bytes.TrimLeft(line, `#"`)
		if len(rest) == len(line) || len(bytes.TrimSpace(rest)) == 0 {
			break
		}
		words = append(words, strings.Fields(string(rest))...)
	}
	sentence, _, _ := strings.Cut(strings.Join(words, " ")+" ", ". ")
	return strings.TrimSpace(sentence)
}
