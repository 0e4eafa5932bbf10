package reproduce

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/interrupt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclfile"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// File is a lab file or one of its side files.
type File struct {
	Name    string // a base name: all files of a lab are in the same directory
	Content []byte
}

// The limits up to which a lab is written as one file. The size is half of what package topology accepts, which leaves
// room for edits.
const (
	maxInlineBytes = 256 << 10
	maxInlineRows  = 2000
)

// Files returns the lab file, under the given name, and then its side files. A large lab keeps its ACLs, users and
// expectations in JSON-lines files that are named after the lab file. Files also loads the files as a test, and
// returns an error if they cannot be used.
func (s *Setup) Files(name string) ([]File, error) {
	files := []File{{Name: name}}
	if len(s.Expect)+len(s.Rules)+len(s.Omitted) <= maxInlineRows {
		files[0].Content = s.YAML()
	}
	if n := len(files[0].Content); n == 0 || n > maxInlineBytes {
		sideFiles, err := s.sideFiles(strings.TrimSuffix(name, filepath.Ext(name)))
		if err != nil {
			return nil, err
		}
		sideFileNames := map[string]string{}
		for _, f := range sideFiles {
			files = append(files, f.File)
			sideFileNames[f.key] = f.Name
		}
		files[0].Content = s.yaml(sideFileNames)
	}
	if err := readBack(files); err != nil {
		return nil, fmt.Errorf("the lab file for this input cannot be used:\n%w", err)
	}
	return files, nil
}

// sideFile is a side file, and the key under which the lab file refers to it.
type sideFile struct {
	File

	key string
}

// sideFiles returns the JSON-lines files for the ACLs, users and expectations. Their names begin with base. Empty files
// are left out.
func (s *Setup) sideFiles(base string) ([]sideFile, error) {
	var files []sideFile
	var errs []error
	add := func(key, suffix string, write func(*bytes.Buffer) error) {
		var b bytes.Buffer
		errs = append(errs, write(&b))
		if b.Len() > 0 {
			files = append(files, sideFile{File{base + suffix + ".jsonl", b.Bytes()}, key})
		}
	}
	acls := func(bindings []acl.Binding) func(*bytes.Buffer) error {
		return func(b *bytes.Buffer) error { return aclfile.Write(b, aclfile.JSONLines, bindings) }
	}
	add("acl-file", ".acls", acls(s.Rules))
	add("omitted-acl-file", ".omitted", acls(s.Omitted))
	add("user-file", ".users", s.writeUserLines)
	add("expect-file", ".expect", s.writeExpectLines)
	return files, errors.Join(errs...)
}

func (s *Setup) writeUserLines(b *bytes.Buffer) error {
	type line struct {
		Name  string `json:"name"`
		DN    string `json:"dn,omitempty"`
		Login string `json:"login,omitempty"`
	}
	e := json.NewEncoder(b)
	for _, u := range s.Users {
		if err := e.Encode(line{u.Name, u.DN, u.Login}); err != nil {
			return err
		}
	}
	return nil
}

func (s *Setup) writeExpectLines(b *bytes.Buffer) error {
	e := json.NewEncoder(b)
	for i := range s.Expect {
		r := &s.Expect[i]
		line := topology.FileExpectation{
			Principal: r.Principal, From: r.From.String(), Resource: resourceText(r.Type, r.Name), Listener: r.Listener,
			Operations: map[string]topology.Text{},
		}
		for _, c := range r.Cells {
			line.Operations[c.Operation.String()] = topology.Text(decisionText(c.Allow))
		}
		if err := e.Encode(line); err != nil {
			return err
		}
	}
	return nil
}

// readBack writes the files to a temporary directory, and loads them as "brokerlab check" does. It also checks that
// every expected principal can log in.
func readBack(files []File) (err error) {
	dir, remove, err := interrupt.MkdirTemp("brokerlab-init-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	for _, f := range files {
		err = os.WriteFile(filepath.Join(dir, f.Name), f.Content, 0o600)
		if err != nil {
			return err
		}
	}
	lab, err := topology.Load(filepath.Join(dir, files[0].Name))
	if err != nil {
		return err
	}
	book, err := Open(lab)
	if err != nil {
		return err
	}
	return book.LogIns(lab.Users)
}
