package kafkalog

import (
	"bufio"
	"cmp"
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

const (
	authorizerFile = "kafka-authorizer.log"
	requestFile    = "kafka-request.log"

	datePattern = `[._-]20\d\d-?\d\d-?\d\d(?:[._-]?\d\d)*`
)

var (
	// rotation matches what log4j and logrotate add to a name: a date such as .2026-03-02-09 or -20260302, a number
	// after ".log", or a final .gz, .bz2 or .zst. The match for a number includes ".log", as group 1.
	rotation = regexp.MustCompile(datePattern + `|(\.log)\.\d{1,3}\b|\.(?:gz|bz2|zst)$`)
	number   = regexp.MustCompile(`\.log\.(\d{1,3})\b`)
	// dateAndIndex matches Log4j 2's %d-%i, such as -2026-03-02-3.
	dateAndIndex = regexp.MustCompile(datePattern + `[._-]\d+\b`)
	digits       = regexp.MustCompile(`\d+`)
)

// unrotated returns the path that a file had while it was written. A number after a date can also be a node's ID, so
// it counts as an index only if the file without it exists.
func unrotated(path string) string {
	directory, name := filepath.Split(path)
	strip := func(name string) string { return filepath.Join(directory, rotation.ReplaceAllString(name, "$1")) }
	if dateAndIndex.MatchString(name) {
		current := strip(dateAndIndex.ReplaceAllString(name, ""))
		if info, err := os.Stat(current); err == nil && !info.IsDir() {
			return current
		}
	}
	return strip(name)
}

// isKafkaFile reports whether Kafka gives this name to one of its logs.
func isKafkaFile(path string) bool {
	return slices.Contains([]string{
		authorizerFile, requestFile, "server.log", "controller.log", "state-change.log", "log-cleaner.log",
		"kafkaServer-gc.log", "kafkaServer.out", "zookeeper-gc.log", "zookeeper.out", "connect.log",
	}, filepath.Base(unrotated(path)))
}

// oldestFirst orders the files of one log: high numbers before low ones, dates and their indexes in order, and then
// the current file.
func oldestFirst(a, b string) int {
	age := func(path string) int {
		if m := number.FindStringSubmatch(filepath.Base(path)); m != nil {
			n, _ := strconv.Atoi(m[1])
			return n
		}
		if unrotated(path) == filepath.Clean(path) {
			return -1
		}
		return 0
	}
	if order := cmp.Or(cmp.Compare(unrotated(a), unrotated(b)), age(b)-age(a)); order != 0 {
		return order
	}
	return cmp.Compare(padNumbers(a), padNumbers(b))
}

// padNumbers makes the index 9 sort before 10.
func padNumbers(path string) string {
	return digits.ReplaceAllStringFunc(path, func(n string) string { return fmt.Sprintf("%020s", n) })
}

// filesOf returns the files that the arguments of [Read] stand for.
func filesOf(args []string) (files []File, err error) {
	byPath := map[string]File{}
	for _, arg := range args {
		found, err := expand(arg)
		if err != nil {
			return nil, fmt.Errorf("read log %s: %w", textfmt.Printable(arg), err)
		}
		for _, f := range found {
			path := realPath(f.Name)
			earlier, isRepeated := byPath[path]
			isOverlap := earlier.Node == f.Node && (earlier.isFound || f.isFound)
			switch {
			case !isRepeated:
				byPath[path] = f
				files = append(files, f)
			case !isOverlap:
				return nil, fmt.Errorf("the log %s is given twice: each node has its own", textfmt.Printable(f.Name))
			}
		}
	}
	return files, nil
}

func realPath(path string) string {
	absolute, _ := filepath.Abs(path)
	resolved, _ := filepath.EvalSymlinks(absolute)
	return cmp.Or(resolved, path)
}

// expand returns the files of one argument.
func expand(arg string) (files []File, err error) {
	node, path, err := cutNode(arg)
	if err != nil {
		return nil, err
	}
	info, _ := os.Stat(path) // reading the file reports the error
	matches := []string{path}
	switch {
	case info == nil && strings.ContainsAny(path, "*?["):
		if matches, err = filepath.Glob(path); err != nil {
			return nil, err
		}
	case info == nil || !info.IsDir():
		return []File{{Name: path, Node: node}}, nil
	}
	paths, err := filesBelow(matches, map[string]bool{})
	if err != nil {
		return nil, err
	}
	if len(paths) == 0 {
		return nil, errors.New("no file matches the pattern or is in the directory")
	}
	slices.SortFunc(paths, oldestFirst)
	for _, path := range paths {
		files = append(files, File{Name: path, Node: node, isFound: true, maySkip: len(paths) > 1})
	}
	return files, nil
}

// cutNode splits NODE=PATH, unless files have that name. Without a node, it returns -1.
func cutNode(arg string) (node int32, path string, err error) {
	name, path, found := strings.Cut(arg, "=")
	_, missing := os.Stat(arg)
	matches, _ := filepath.Glob(arg)
	if !found || missing == nil || len(matches) > 0 {
		return -1, arg, nil
	}
	id, err := strconv.ParseUint(name, 10, 31)
	if err != nil {
		return 0, "", fmt.Errorf("no such file, and %q is not a node ID such as 1", name)
	}
	return int32(id), path, nil
}

// filesBelow returns the regular files among paths and in their directories, except hidden ones. It follows links.
func filesBelow(paths []string, visited map[string]bool) (files []string, err error) {
	for _, path := range paths {
		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		if info.Mode().IsRegular() {
			files = append(files, path)
		}
		if !info.IsDir() || visited[realPath(path)] {
			continue
		}
		visited[realPath(path)] = true
		below, err := filesIn(path, visited)
		if err != nil {
			return nil, err
		}
		files = append(files, below...)
	}
	return files, nil
}

func filesIn(directory string, visited map[string]bool) ([]string, error) {
	entries, err := os.ReadDir(directory)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, e := range entries {
		isHidden := strings.HasPrefix(e.Name(), ".") || e.Name() == "lost+found"
		isHeapDump := filepath.Ext(e.Name()) == ".hprof"
		if !isHidden && !isHeapDump {
			paths = append(paths, filepath.Join(directory, e.Name()))
		}
	}
	return filesBelow(paths, visited)
}

// linesOf decompresses and decodes a file.
func linesOf(in io.Reader) (lines *bufio.Scanner, err error) {
	const bufferSize = 64 << 10
	raw := bufio.NewReaderSize(in, bufferSize)
	start, _ := raw.Peek(4)
	switch magic := string(start); {
	case strings.HasPrefix(magic, "\x1f\x8b"):
		in, err = gzip.NewReader(raw)
	case strings.HasPrefix(magic, "BZh"):
		in = bzip2.NewReader(raw)
	case magic == "\x28\xb5\x2f\xfd":
		in, err = zstd.NewReader(raw, zstd.WithDecoderConcurrency(1)) // it then starts no goroutine, and needs no Close
	case magic == "PK\x03\x04", magic == "\xfd7zX", magic == "\x04\x22\x4d\x18": // zip, xz and lz4
		err = errNotText
	default:
		in = raw
	}
	if err != nil {
		return nil, err
	}
	lines = bufio.NewScanner(textfile.NewReader(in))
	lines.Buffer(make([]byte, bufferSize), MaxLine)
	return lines, nil
}

// IsLog reports whether path is a regular file that holds one of Kafka's logs. It accepts a name that Kafka uses, a
// rotated form of one of knownLogs, and a file whose first line is a log entry. In a .log file it looks further for an
// entry. It also accepts an empty .log file, unless knownLogs is empty.
func IsLog(path string, knownLogs []string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	isRotated := func(log string) bool { return log != path && unrotated(log) == unrotated(path) }
	if isKafkaFile(path) || slices.ContainsFunc(knownLogs, isRotated) {
		return true
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close() //nolint:errcheck // the file is only read
	lines, err := linesOf(f)
	if err != nil {
		return false
	}
	const maxTestedLine = 1 << 20 // scanning up to MaxLine takes seconds in a document that is on one line
	lines.Buffer(nil, maxTestedLine)
	r := newReader()
	hasLogName := filepath.Ext(unrotated(path)) == ".log"
	const maxLines = 10_000 // in a broker's console output, the first entry follows many startup messages
	for r.file.Lines < maxLines && lines.Scan() {
		r.file.Lines++
		if line := lines.Text(); !strings.HasPrefix(line, "#") {
			r.countIfNotUnderstood(r.readLine(line))
		}
		if !hasLogName {
			break
		}
	}
	isEmptyLog := hasLogName && r.file.Lines == 0 && len(knownLogs) > 0
	return r.file.Entries() > 0 || isEmptyLog
}
