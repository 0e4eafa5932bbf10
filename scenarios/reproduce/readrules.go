package reproduce

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/aclfile"
	"github.com/brokerlab/brokerlab/internal/acltools/aclsource"
)

// ReadRules reads a file of rules in any format of [aclfile], which it detects. It refuses a file that it can read only in part.
func ReadRules(path string) ([]acl.Binding, error) {
	entries, err := readEntries(path)
	if err != nil {
		return nil, err
	}
	return aclsource.Bindings(entries), nil
}

func readEntries(path string) ([]aclsource.Entry, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read ACLs: %w", err)
	}
	defer file.Close() //nolint:errcheck // it is only read
	read, err := aclfile.Load(file, path, "")
	if err != nil {
		return nil, err
	}
	if read.Partial {
		return nil, errors.New(strings.Join(read.Warnings, "\n"))
	}
	entries := make([]aclsource.Entry, len(read.Entries))
	for i, e := range read.Entries {
		entries[i] = aclsource.Entry{Entry: e, File: path}
	}
	return entries, nil
}
