package javaprops

import (
	"bytes"
	"regexp"
)

// StrayPEM explains an entry with [Entry.IsStrayPEM].
const StrayPEM = "Kafka reads this line of PEM data as another property; end each line but the last with a backslash"

// pemLine matches a line of PEM data: Base64 with the escapes of line ends, a marker, or a header of an encrypted key.
var pemLine = regexp.MustCompile(`\A([A-Za-z0-9+/\\\s]*=*[\\rn\s]*(-----.*)?|(Proc-Type|DEK-Info):.*)\z`)

// pemTracker follows PEM data through the logical lines of a file.
type pemTracker struct {
	isOpen bool // the last marker was a BEGIN
}

// isStray reads the next logical line, and reports whether it is PEM data without a key.
func (p *pemTracker) isStray(line []byte) bool {
	begin := bytes.LastIndex(line, []byte("-----BEGIN "))
	end := bytes.LastIndex(line, []byte("-----END "))
	isInside := p.isOpen || bytes.HasPrefix(line, []byte("-----BEGIN "))
	if begin >= 0 || end >= 0 {
		p.isOpen = begin > end
	}
	return isInside && pemLine.Match(line)
}
