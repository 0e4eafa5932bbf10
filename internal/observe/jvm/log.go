package jvm

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/jvmlog"
)

// logFile is a regular file that a process writes its log to.
type logFile struct {
	file    *os.File
	link    string // the process's descriptor, in /proc
	scanned int64  // the offset from which errors count
}

// outOfMemory matches where the JVM and loggers print the error itself, not where a log line quotes a client's text.
var outOfMemory = regexp.MustCompile(
	`(?:^|^\s*(?:Caused by|Suppressed|Exception): |^Exception in thread ".*" |^(?:Terminating|Aborting) due to |^[\w.$]+(?:Exception|Error): )` +
		`(java\.lang\.OutOfMemoryError\b.*)`)

// ThrownIn returns the first OutOfMemoryError in the lines of a log, which may be indented; "" if there is none.
func ThrownIn(log string) string {
	for line := range strings.Lines(log) {
		if match := outOfMemory.FindStringSubmatch(strings.TrimSpace(line)); match != nil {
			return shownLine(match[1])
		}
	}
	return ""
}

// logs are the log files of one process: its standard output and error, and Kafka's server.log.
type logs struct {
	pid   int
	files []*logFile
}

// find opens the log files that it does not know yet, and returns them. Their lines count from the beginning.
func (l *logs) find() []*logFile {
	dir := "/proc/" + strconv.Itoa(l.pid) + "/fd/"
	descriptors, _ := os.ReadDir(dir) // without permission there is no log, which Unread reports
	known := len(l.files)
	for _, descriptor := range descriptors {
		link := dir + descriptor.Name()
		name, _ := os.Readlink(link)
		standard := descriptor.Name() == "1" || descriptor.Name() == "2"
		if !standard && path.Base(name) != "server.log" {
			continue
		}
		if slices.ContainsFunc(l.files, func(f *logFile) bool { return f.isAt(link) }) {
			continue
		}
		if file, err := openRegular(link, 0); err == nil {
			l.files = append(l.files, &logFile{file: file, link: link})
		}
	}
	return l.files[known:]
}

// outOfMemory returns the first OutOfMemoryError that was logged since the last call, or "". It follows log rotation.
func (l *logs) outOfMemory() string {
	rotated := slices.IndexFunc(l.files, func(f *logFile) bool { return !f.isAt(f.link) })
	replaced := rotated >= 0 && len(l.find()) > 0
	for _, f := range l.files {
		if found := f.scan(); found != "" {
			return found
		}
	}
	if replaced {
		_ = l.files[rotated].file.Close() // only read
		l.files = slices.Delete(l.files, rotated, rotated+1)
	}
	return ""
}

func (f *logFile) isAt(link string) bool {
	theirs, err := os.Stat(link)
	if err != nil {
		return false
	}
	ours, err := f.file.Stat()
	return err == nil && os.SameFile(theirs, ours)
}

func (f *logFile) size() int64 {
	info, err := f.file.Stat()
	if err != nil {
		return 0
	}
	return info.Size()
}

// scan reads the new lines up to the first OutOfMemoryError. It reads an incomplete last line again next time.
func (f *logFile) scan() string {
	const longestLine = 64 << 10
	size := f.size()
	if size < f.scanned { // rotated by truncation
		f.scanned = 0
	}
	if size == f.scanned {
		return ""
	}
	lines := bufio.NewReaderSize(io.NewSectionReader(f.file, f.scanned, size-f.scanned), longestLine)
	for {
		line, err := lines.ReadSlice('\n')
		if bytes.Contains(line, []byte("OutOfMemoryError")) && bytes.HasSuffix(line, []byte("\n")) {
			if match := outOfMemory.FindSubmatch(line); match != nil {
				return shownLine(string(match[1]))
			}
		}
		if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return ""
		}
		f.scanned += int64(len(line))
	}
}

// tail returns the last lines, without the frames of stack traces.
func (f *logFile) tail() []string {
	const maxBytes, maxLines = 256 << 10, 12
	from := max(0, f.size()-maxBytes)
	text, _ := io.ReadAll(io.NewSectionReader(f.file, from, maxBytes)) // what could be read is shown
	lines := jvmlog.Tail(string(text), maxLines)
	for i := range lines {
		lines[i] = shownLine(lines[i])
	}
	return lines
}

func shownLine(line string) string {
	const width = 300
	return textfmt.Truncate(textfmt.Printable(strings.TrimSpace(line)), width)
}
