package aclfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"
)

// Bounds of a file: so much is read, and so many problems are listed.
const (
	maxFile     = 256 << 20
	maxProblems = 100
)

// bom is what some editors put before a text.
const bom = "\ufeff"

// File is the content of an ACL file.
type File struct {
	Entries []Entry
	// Warnings are complete messages that name the file, such as that it has no ACLs. Callers print them on standard error.
	Warnings []string
}

// Load reads a whole file, or refuses it. An empty format means that the format is detected from the name and the content.
// The error lists every problem, each as name:line: text.
func Load(r io.Reader, name string, format Format) (*File, error) {
	p, err := load(r, name, format)
	if err != nil {
		return nil, err
	}
	if len(p.entries) == 0 {
		p.warnings = append(p.warnings, name+" has no ACLs")
	}
	return &File{Entries: p.entries, Warnings: p.warnings}, nil
}

// Read is Load for a known format, without warnings.
func Read(r io.Reader, name string, f Format) ([]Entry, error) {
	if _, err := ParseFormat(string(f)); err != nil {
		return nil, err
	}
	p, err := load(r, name, f)
	if err != nil {
		return nil, err
	}
	return p.entries, nil
}

func load(r io.Reader, name string, f Format) (*reading, error) {
	text, err := io.ReadAll(io.LimitReader(r, maxFile+1))
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	p := &reading{name: name}
	if len(text) > maxFile {
		return nil, fmt.Errorf("%s: has more than %d bytes", name, maxFile)
	}
	text = bytes.TrimPrefix(text, []byte(bom))
	if !utf8.Valid(text) {
		p.problem(invalidAt(text), "is not UTF-8")
		return nil, p.err()
	}
	if f == "" {
		if f, err = Detect(name, text[:min(len(text), 4096)]); err != nil {
			return nil, err
		}
	}
	switch f {
	case KafkaACLs:
		p.kafkaACLs(string(text))
	case Strimzi:
		p.strimzi(text)
	case KSM:
		p.ksm(text)
	case Terraform:
		p.terraform(text)
	case JSONLines:
		p.jsonLines(text)
	default:
		_, err = ParseFormat(string(f))
		return nil, err
	}
	if problems := p.err(); problems != nil {
		return nil, problems
	}
	return p, nil
}

func invalidAt(text []byte) (line int) {
	line = 1
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		if r == utf8.RuneError && size <= 1 {
			break
		}
		if r == '\n' {
			line++
		}
		text = text[size:]
	}
	return line
}

// reading collects what is read from one file, and what is wrong with it.
type reading struct {
	name     string
	entries  []Entry
	warnings []string
	problems []error
	more     int // problems beyond maxProblems
}

func (p *reading) problem(line int, format string, args ...any) {
	if len(p.problems) == maxProblems {
		p.more++
		return
	}
	p.problems = append(p.problems, fmt.Errorf("%s:%d: %s", p.name, line, fmt.Sprintf(format, args...)))
}

func (p *reading) err() error {
	if p.more > 0 {
		return errors.Join(errors.Join(p.problems...), fmt.Errorf("%s: and %d problems more", p.name, p.more))
	}
	return errors.Join(p.problems...)
}
