package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/interrupt"
	"github.com/brokerlab/brokerlab/internal/base/outfile"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kubefile"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// CheckOutputPath returns an error if the file that flag names cannot be written. Commands call it before they start their work.
// It changes no file, and accepts an empty path, which means that the flag was not given.
func CheckOutputPath(flag, path string) error {
	if path == "" {
		return nil
	}
	return OutputError(flag, path, writable(path))
}

// CheckNotInput returns an error if the output file that flag names is one of the inputs, or a key store or trust store that one of
// the properties files names. Properties files count as inputs. Empty paths are ignored.
func CheckNotInput(flag, path string, properties []string, inputs ...string) error {
	inputs = slices.Concat(inputs, properties)
	for _, name := range properties {
		inputs = append(inputs, clusterFiles(name, path)...)
		if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() { // a pipe can be read only once
			continue
		}
		if file, err := javaprops.Load(name); err == nil { // the command reports an invalid file
			for key, value := range file.Map() {
				if strings.HasSuffix(key, "store.location") {
					inputs = append(inputs, strings.TrimSpace(value))
				}
			}
		}
	}
	if slices.ContainsFunc(inputs, func(input string) bool { return SameFile(path, input) }) {
		return Usage(fmt.Sprintf("%s is an input and would be replaced: choose another name with %s", path, flag))
	}
	return nil
}

// clusterFiles returns the files of a Strimzi cluster that --properties leads to, if the output file exists.
func clusterFiles(properties, output string) (files []string) {
	if info, err := os.Stat(output); err != nil || !info.Mode().IsRegular() || properties == "" {
		return nil
	}
	var search kubefile.Search
	if serverconfig.IsDirectory(properties) {
		_ = search.Below(properties) // the command reports what cannot be read
	} else {
		_ = search.Beside(properties)
	}
	for _, part := range search.Parts {
		files = append(files, part.File)
	}
	return files
}

// SameFile reports whether a and b are one regular file, or will be. An empty path is no file.
func SameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	if errA == nil && errB == nil {
		return infoA.Mode().IsRegular() && os.SameFile(infoA, infoB)
	}
	absA, errA := filepath.Abs(a)
	absB, errB := filepath.Abs(b)
	return a != "" && b != "" && errA == nil && errB == nil && absA == absB
}

// WriteOutput writes the file that flag names with [outfile.Write]. A new file has mode 0644 without the umask.
func WriteOutput(flag, path string, content []byte) error {
	return OutputError(flag, path, outfile.Write(path, content, 0o644))
}

// WriteOutputs is [WriteOutput] for files that belong together. It writes them with [outfile.WriteAll].
func WriteOutputs(flag string, files []outfile.File) error {
	failed, err := outfile.WriteAll(files)
	return OutputError(flag, failed, err)
}

// OutputError adds the flag and the path to an error from writing an output file. It returns nil if err is nil.
func OutputError(flag, path string, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s %s: the directory %s does not exist", flag, path, filepath.Dir(path))
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err
	}
	return fmt.Errorf("%s %s: %w", flag, path, err)
}

func writable(path string) error {
	if info, err := os.Stat(path); err == nil {
		if info.IsDir() {
			return unix.EISDIR
		}
		return unix.Faccessat(unix.AT_FDCWD, path, unix.W_OK, unix.AT_EACCESS) // opening a pipe would end its reader
	}
	_, release := interrupt.Postpone()
	defer release()
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil // a symbolic link to a file that does not exist yet
	}
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), os.Remove(path))
}
