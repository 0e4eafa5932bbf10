package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// formatVersion is the format version of both kfake's files and this package's files.
const formatVersion = 1

// unknownVersion returns the error for a file that has the unsupported format version v.
func unknownVersion(file string, v int) error {
	return fmt.Errorf("%s has format version %d, but this release of brokerlab reads only version %d: "+
		"use the release that wrote it; nothing was changed", file, v, formatVersion)
}

// CheckVersion returns an error if a JSON file, a state log or a segment index in a kfake directory declares an unknown
// format version, or if a log or index cannot be read. It changes nothing.
func CheckVersion(dir string) error {
	root := os.DirFS(dir)
	for _, c := range []struct {
		pattern string
		check   func(file string) error
	}{
		{metaFile, checkJSON}, // checked first, because with another version the other files may not even parse
		{"*.json", checkJSON},
		{transactionsDir + "/*.json", checkJSON},
		{"partitions/*/" + snapshotFile, checkJSON},
		{"partitions/*/*" + indexSuffix, checkIndex},
		{"*.log", func(file string) error { _, _, err := readStateLog(file); return err }},
	} {
		names, err := fs.Glob(root, c.pattern)
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := c.check(filepath.Join(dir, name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkJSON checks the "version" field of a JSON file, if there is one. A file that cannot be read or parsed passes,
// because a kill can leave some files in that state. The code that loads such a file decides whether to fail.
func checkJSON(file string) error {
	var header struct {
		Version *int `json:"version"`
	}
	if ReadJSON(file, &header) == nil && header.Version != nil && *header.Version != formatVersion {
		return unknownVersion(file, *header.Version)
	}
	return nil
}

// checkIndex checks the version in the first entry of a segment index. It accepts 0, because a power failure can leave
// zeros.
func checkIndex(file string) error {
	f, err := os.Open(file)
	if err != nil {
		return err
	}
	var first [1]byte
	if n, _ := f.Read(first[:]); n == 1 && first[0] > formatVersion {
		err = unknownVersion(file, int(first[0]))
	}
	return errors.Join(err, f.Close())
}
