package kafkahome

import (
	"archive/tar"
	"compress/gzip"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/interrupt"
	"github.com/brokerlab/brokerlab/internal/base/outfile"
)

const (
	// unpackedDir is the directory below [Dir] for unpacked archives. Each archive gets a subdirectory that is named
	// after its checksum.
	unpackedDir = "unpacked"
	// tempPrefix begins the name of a temporary directory.
	tempPrefix = ".fetch-"
	// maxUnpacked bounds the uncompressed size of an archive. A release has less than 200 MiB.
	maxUnpacked = 2 << 30
)

// Open returns the release at a path: a directory as for [At], or a .tgz archive as Apache publishes it. The jars of an
// archive are unpacked below [Dir] once, and stay there.
func Open(name string) (Home, error) {
	info, err := os.Stat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist) && strings.HasPrefix(name, "~"):
		return Home{}, fmt.Errorf("%s does not exist: write $HOME instead of ~, which a shell does not expand here",
			name)
	case errors.Is(err, fs.ErrNotExist):
		return Home{}, fmt.Errorf("%s does not exist", name)
	case err != nil:
		return Home{}, err
	case info.IsDir():
		return At(name)
	case !info.Mode().IsRegular():
		return Home{}, fmt.Errorf("%s is neither a directory nor a regular file", name)
	}
	h, err := openArchive(name)
	if err != nil {
		return Home{}, fmt.Errorf("unpack %s: %w", name, err)
	}
	return h, nil
}

// openArchive returns the home for a .tgz archive. It unpacks the archive into a directory named after its SHA-256
// checksum, unless that directory exists.
func openArchive(name string) (Home, error) {
	dir, err := Dir()
	if err != nil {
		return Home{}, err
	}
	file, err := os.Open(name)
	if err != nil {
		return Home{}, err
	}
	defer file.Close() //nolint:errcheck // the file is only read
	sum := sha256.New()
	size, err := io.Copy(sum, file)
	if err != nil {
		return Home{}, err
	}
	dest := filepath.Join(dir, unpackedDir, fmt.Sprintf("%.16x", sum.Sum(nil)))
	if _, err = os.Lstat(dest); err != nil {
		done, release := interrupt.Postpone()
		defer release()
		go func() {
			<-done
			_ = file.Close() // after a signal, unpack then fails and removes its directory
		}()
		err = unpack(io.NewSectionReader(file, 0, size), dest)
	}
	if err != nil {
		return Home{}, err
	}
	h, err := At(dest)
	if err != nil {
		return Home{}, fmt.Errorf("%w: remove %s", err, dest)
	}
	return h, nil
}

// unpack extracts the archive's jars into a temporary directory and renames that to dest, so several commands can
// safely unpack the same archive concurrently.
func unpack(archive io.Reader, dest string) (err error) {
	uncompressed, err := gzip.NewReader(archive)
	if err != nil {
		return errors.New("not a Kafka release: the file is not a gzip archive, such as kafka_2.13-" + Default + ".tgz")
	}
	sudoUser := lookupSudoUser()
	temp, err := createTempDir(filepath.Dir(dest))
	if err != nil {
		return fmt.Errorf("%w (set %s to a directory that you can write to)", err, Variable)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	jars, err := extractJars(uncompressed, temp)
	if err != nil {
		return err
	}
	_, err = At(temp)
	if errors.Is(err, errNoServer) {
		return errors.New("not a Kafka release: the archive has no libs/kafka_SCALA-VERSION.jar (use a binary download, not the source)")
	}
	if err != nil {
		return errors.New(strings.TrimPrefix(err.Error(), temp+"/"))
	}
	for _, name := range append(jars, "libs", ".") {
		err = errors.Join(err, sudoUser.chown(filepath.Join(temp, name)))
	}
	if err != nil {
		return err
	}
	err = os.Rename(temp, dest)
	if errors.Is(err, fs.ErrExist) { // Another command has unpacked it first.
		return nil
	}
	return err
}

// createTempDir creates a world-readable temporary directory in dir. It first removes temporary directories that are
// more than a day old, which killed processes have left behind.
func createTempDir(dir string) (string, error) {
	if err := outfile.MkdirAll(dir); err != nil {
		return "", err
	}
	removeStaleTempDirs(dir)
	temp, err := os.MkdirTemp(dir, tempPrefix)
	if err != nil {
		return "", err
	}
	return temp, os.Chmod(temp, 0o755) //nolint:gosec // the jars are public
}

// extractJars writes the jars of a tar archive's libs directory to dir/libs, and returns their paths relative to dir.
// It writes no other entries, and ignores the modes and owners in the archive.
func extractJars(archive io.Reader, dir string) ([]string, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close() //nolint:errcheck // root is only a directory handle; createFile checks the Close of each file
	err = root.Mkdir("libs", 0o755)
	if err != nil {
		return nil, err
	}
	limited := &io.LimitedReader{R: archive, N: maxUnpacked}
	jars, err := copyJars(tar.NewReader(limited), root)
	if err == nil {
		_, err = io.Copy(io.Discard, limited) // Read the rest, because gzip verifies its checksum only at the end.
	}
	damaged := errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, gzip.ErrChecksum) || errors.Is(err, tar.ErrHeader)
	switch {
	case limited.N == 0:
		return nil, fmt.Errorf("not a Kafka release: the archive holds more than %d GiB", maxUnpacked>>30)
	case damaged:
		return nil, fmt.Errorf("the archive is incomplete, damaged or not a tar file: %w", err)
	}
	return jars, err
}

// copyJars copies the entries that [isLibrary] accepts to libs/ in root, and returns their paths. It rejects an archive
// with a path outside its directory, a jar that is not a regular file, jars in more than one directory, or more than
// maxUnpacked bytes of jars.
func copyJars(entries *tar.Reader, root *os.Root) ([]string, error) {
	var jars []string
	libsDir := "" // the directory of the first jar
	remainingBytes := int64(maxUnpacked)
	for {
		entry, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return jars, nil
		}
		if err != nil {
			return nil, err
		}
		name := path.Clean(entry.Name)
		switch {
		case !filepath.IsLocal(name):
			return nil, fmt.Errorf("the entry %.100q is outside the archive's directory", entry.Name)
		case !isLibrary(name):
			continue
		case entry.Typeflag != tar.TypeReg:
			return nil, fmt.Errorf(
				"the entry %.100q is not a regular file: unpack the archive yourself and name its directory",
				entry.Name,
			)
		case libsDir != "" && path.Dir(name) != libsDir:
			return nil, fmt.Errorf(
				"the archive has jars in both %.100q and %.100q: unpack it and name one release's directory", libsDir,
				path.Dir(name),
			)
		case entry.Size > remainingBytes: // A sparse file can be larger than the space that it takes in the archive.
			return nil, fmt.Errorf("not a Kafka release: its jars hold more than %d GiB", maxUnpacked>>30)
		}
		libsDir = path.Dir(name)
		remainingBytes -= entry.Size
		jar := filepath.Join("libs", path.Base(name))
		jars = append(jars, jar)
		err = createFile(root, jar, entries)
		if err != nil {
			return nil, err
		}
	}
}

// isLibrary reports whether an archive entry is libs/NAME.jar, at the top level or one directory below it. It excludes
// the ._NAME.jar files that tar adds on macOS.
func isLibrary(name string) bool {
	atTop, _ := path.Match("libs/[^.]*.jar", name) // the patterns are valid
	inDirectory, _ := path.Match("*/libs/[^.]*.jar", name)
	return atTop || inDirectory
}

// createFile writes content to a new file in root. It fails if the file exists.
func createFile(root *os.Root, name string, content io.Reader) error {
	file, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, content)
	return errors.Join(err, file.Close())
}
