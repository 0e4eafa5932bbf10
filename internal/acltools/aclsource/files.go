package aclsource

import (
	"errors"
	"io"
	"os"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/aclfile"
)

// Entry is an ACL and its place. File is "" and Line is 0 for the ACLs of a cluster.
type Entry struct {
	aclfile.Entry

	File string // as it was given; "-" is standard input
}

// Bindings returns the ACLs of entries.
func Bindings(entries []Entry) []acl.Binding {
	all := make([]acl.Binding, len(entries))
	for i := range entries {
		all[i] = entries[i].Binding
	}
	return all
}

// ReadFiles reads ACL files in order. The path "-" is stdin, and the format "" is detected for each file. The error joins the
// problems of all files.
func ReadFiles(paths []string, format string, stdin io.Reader) (entries []Entry, warnings []string, err error) {
	return readFiles(paths, format, stdin, &aclfile.KafkaUsers{})
}

// readFiles also adds the files' KafkaUsers to users.
func readFiles(paths []string, format string, stdin io.Reader, users *aclfile.KafkaUsers) (entries []Entry, warnings []string, err error) {
	var f aclfile.Format
	if format != "" {
		if f, err = aclfile.ParseInputFormat(format); err != nil {
			return nil, nil, err
		}
	}
	var errs []error
	for _, path := range paths {
		file, err := readFile(path, f, stdin)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		users.Add(file.KafkaUsers)
		warnings = append(warnings, file.Warnings...)
		for _, e := range file.Entries {
			entries = append(entries, Entry{Entry: e, File: path})
		}
	}
	if len(errs) > 0 {
		return nil, nil, errors.Join(errs...)
	}
	return entries, warnings, nil
}

func readFile(path string, format aclfile.Format, stdin io.Reader) (*aclfile.File, error) {
	if path == "-" {
		if stdin == nil {
			return nil, errors.New("ACLs cannot be read from standard input here: give a file")
		}
		return aclfile.Load(stdin, "standard input", format)
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // it is only read
	return aclfile.Load(file, path, format)
}
