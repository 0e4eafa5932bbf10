package program

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"regexp"
	"sync"
	"syscall"
)

// A step's log is in /run, which is memory. Above logLimit bytes it is cut to about its last logKept.
const logLimit, logKept = 8 << 20, 1 << 20

// output is what a program has printed: see [Log].
type output interface {
	Tail() string
	find(ctx context.Context, pattern *regexp.Regexp, progress func(percent int64)) (int, error)
}

// cappedLog copies a program's output from a pipe to a file of limited size. It searches lines before it drops them.
type cappedLog struct {
	pipe    syscall.RawConn
	pattern *regexp.Regexp // of the step that checks the output; may be nil

	mu      sync.Mutex // guards what follows, and reads from the pipe
	file    *os.File
	buffer  []byte
	size    int
	dropped int // lines before the file
	match   int // the first dropped line that matches, from 1
	cutLine int // the last line that has lost its beginning, from 1
	err     error
	lines   newLines
}

// newCappedLog returns a log and the pipe to it, which the caller closes. The copying ends with the pipe's last writer.
func newCappedLog(path string, pattern *regexp.Regexp) (*cappedLog, *os.File, error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR|os.O_TRUNC|os.O_APPEND, 0o600)
	if err != nil {
		return nil, nil, err
	}
	in, out, err := os.Pipe()
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	l := &cappedLog{pattern: pattern, file: file, buffer: make([]byte, 1<<20)} // one read empties the largest pipe
	l.pipe, _ = in.SyscallConn()                                               // fails only for a nil file
	go func() {
		for open := true; open; {
			if l.pipe.Read(func(fd uintptr) bool {
				n := l.copy(fd)
				open = n != 0
				return n >= 0
			}) != nil {
				break
			}
		}
		_, _ = in.Close(), file.Close() // write errors are in l.err
	}()
	return l, out, nil
}

// copy moves the pipe's content to the file, and returns its length: 0 at the end, and -1 if there is none yet.
func (l *cappedLog) copy(fd uintptr) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n, _ := syscall.Read(int(fd), l.buffer) // it does not block, so the only error is EAGAIN
	if n > 0 {
		l.lines.write(l.buffer[:n])
	}
	if n > 0 && l.err == nil {
		_, l.err = l.file.Write(l.buffer[:n])
		if l.size += n; l.size > logLimit && l.err == nil {
			l.err = l.trim()
		}
	}
	return n
}

// trim drops the beginning of the file: whole lines, unless the first line is too long.
func (l *cappedLog) trim() error {
	text := make([]byte, l.size)
	if _, err := l.file.ReadAt(text, 0); err != nil {
		return err
	}
	cut := bytes.LastIndexByte(text[:l.size-logKept], '\n') + 1
	l.match = l.search(text[:cut])
	l.dropped += bytes.Count(text[:cut], []byte{'\n'})
	if cut == 0 {
		cut, l.cutLine = l.size-logKept, l.dropped+1
	}
	l.size -= cut
	err := l.file.Truncate(0)
	if err == nil {
		_, err = l.file.Write(text[cut:])
	}
	return err
}

// search returns the number of the first match among the dropped lines and text, which follows them.
func (l *cappedLog) search(text []byte) int {
	if l.match > 0 || l.pattern == nil {
		return l.match
	}
	number := l.dropped
	for line := range bytes.Lines(text) {
		number++
		if number != l.cutLine && l.pattern.Match(bytes.TrimRight(line, "\r\n")) {
			return number
		}
	}
	return 0
}

// hold copies what the program has printed so far, and keeps the file as it is until release is called.
func (l *cappedLog) hold() (release func()) {
	_ = l.pipe.Control(func(fd uintptr) { l.copy(fd) }) // a closed pipe was read to its end
	l.mu.Lock()
	return l.mu.Unlock
}

func (l *cappedLog) Tail() string {
	defer l.hold()()
	return Log{Path: l.file.Name()}.Tail()
}

// find accepts only the pattern that the log was created with.
func (l *cappedLog) find(_ context.Context, pattern *regexp.Regexp, _ func(int64)) (int, error) {
	defer l.hold()()
	if pattern != l.pattern {
		return 0, errors.New("the output was recorded for another pattern")
	}
	text, err := os.ReadFile(l.file.Name())
	if l.err != nil || err != nil {
		return 0, cmp.Or(l.err, err)
	}
	line := l.search(text)
	if line == 0 && l.cutLine > 0 {
		return 0, errors.New("no line matches, but one of more than 7 MiB could not be searched")
	}
	return line, nil
}
