package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"strings"
)

// A snapshot identifies the committed files and the binary under test at one moment. Docs are the Markdown files
// outside testdata. The hashes are "" outside a git checkout.
type snapshot struct {
	clean   bool   // the work tree equals the commit
	docs    string // hash of the docs
	code    string // of all other files
	product string // of the code without test files
	binary  uint32
}

func takeSnapshot(ctx context.Context) snapshot {
	s := snapshot{binary: checksum(os.Getenv("BROKERLAB_BINARY"))}
	changes, errStatus := output(ctx, "git", "--no-optional-locks", "status", "--porcelain", "--untracked-files=normal")
	listing, errListing := output(ctx, "git", "ls-tree", "-rz", "HEAD")
	if errStatus != nil || errListing != nil {
		return s
	}
	var docs, code, product []string
	for entry := range strings.SplitSeq(listing, "\x00") {
		_, file, _ := strings.Cut(entry, "\t")
		isData := strings.Contains("/"+file, "/testdata/")
		if strings.HasSuffix(file, ".md") && !isData {
			docs = append(docs, entry)
			continue
		}
		code = append(code, entry)
		isExample := strings.HasPrefix(file, "examples/") // the binary embeds these, and other tests compile them
		if !strings.HasSuffix(file, "_test.go") || isData || isExample {
			product = append(product, entry)
		}
	}
	s.clean = changes == ""
	s.docs = hash(docs...)
	s.code = hash(code...)
	s.product = hash(product...)
	return s
}

// filesOf returns the hash of the files that a check depends on, besides its testCode.
func (s snapshot) filesOf(c *check) string {
	switch {
	case c.pkg == "": // the cross builds vet the tests, and fuzz targets are tests
		return s.code
	case c.name == guidesTest:
		return s.product + s.docs
	}
	return s.product
}

// sameFor reports whether the later snapshot still has the code and the binary that c was selected for.
func (s snapshot) sameFor(c *check, later snapshot) bool {
	sameFiles := s.code == later.code && s.filesOf(c) == later.filesOf(c)
	return later.clean && sameFiles && s.binary == later.binary
}

// seed returns a number from 1 to a million that changes with the product's files. It is short because the names of
// labs contain it.
func (s snapshot) seed() uint32 { return crc32.ChecksumIEEE([]byte(s.product))%1_000_000 + 1 }

func hash(texts ...string) string {
	sum := sha256.New()
	for _, text := range texts {
		fmt.Fprintf(sum, "%d:%s", len(text), text)
	}
	return hex.EncodeToString(sum.Sum(nil)[:16])
}

// checksum returns the CRC of a file, or 0 if it cannot be read.
func checksum(name string) uint32 {
	file, err := os.Open(name) //nolint:gosec // the name comes from scripts/test-long.sh
	if err != nil {
		return 0
	}
	defer file.Close() //nolint:errcheck // it is only read
	sum := crc32.NewIEEE()
	if _, err := io.Copy(sum, file); err != nil {
		return 0
	}
	return sum.Sum32()
}
