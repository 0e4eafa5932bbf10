package kafkalog

import (
	"errors"
	"regexp"
	"strings"
	"time"
)

var (
	level      = regexp.MustCompile(`TRACE|DEBUG|INFO|WARN|ERROR`)
	traceLevel = regexp.MustCompile(`(?:^|[^A-Z_])TRACE(?:$|[^\w=])`)
	timestamp  = regexp.MustCompile(`(\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d)[.,\d]*(Z|[+-]\d\d:?\d\d|)`)

	// decoration is what layouts put between level and message, and after the message. It has no words of another message.
	decoration = regexp.MustCompile(`^(?:` + strings.Join([]string{
		`\[[^\[\]\n]*\]`, // anything in brackets
		`\x1b\[[\d;]*m`,  // a colour
		`[^\s"]*(?:logger|Authorizer|RequestChannel|request-handler|network-thread)[^\s"]*`, // a logger, class or thread
		`[^\s"]*(?:logAuditMessage|updateRequestMetrics)[^\s"]*`,                            // a method
		`[^a-z"]`,
	}, "|") + `)*$`)

	errSurrounded = errors.New("other text surrounds the entry: it is cut off, part of another message, or in an unknown layout")
)

// layout is the text that a logger puts around a message. Lines that differ only in digits share one.
type layout struct {
	valid                       bool
	hasTrace, hasDebug, hasInfo bool
	clock, zone                 [2]int // where the parts of the time are in the prefix; empty if it has none
}

// isTrace reports whether an entry was logged at TRACE. The only other level is DEBUG for an allowed entry, and INFO for a denial.
// If the layout has that too, TRACE is some other text.
func (l *layout) isTrace(allowed bool) bool {
	if allowed {
		return l.hasTrace && !l.hasDebug
	}
	return l.hasTrace && !l.hasInfo
}

// parseLayout takes the text before and after an entry as two lines. Wrappers may put anything before the level.
func parseLayout(text string) *layout {
	prefix, _, _ := strings.Cut(text, "\n")
	l := &layout{hasTrace: traceLevel.MatchString(prefix), hasDebug: strings.Contains(prefix, "DEBUG"), hasInfo: strings.Contains(prefix, "INFO")}
	if at := level.FindStringIndex(prefix); at != nil {
		wrapper := prefix[:at[0]]
		if !strings.Contains(wrapper, `"`) && !strings.Contains(wrapper, "Exception") {
			text = text[at[1]:]
		}
	}
	l.valid = decoration.MatchString(text)
	if at := timestamp.FindStringSubmatchIndex(prefix); at != nil {
		l.clock = [2]int(at[2:4])
		l.zone = [2]int(at[4:6])
	}
	return l
}

// readLayout returns the layout and the time of an entry, if the text around it is only that of a layout.
func (r *reader) readLayout(prefix, suffix string) (*layout, moment, error) {
	shape := append(append(append(r.shape[:0], prefix...), '\n'), suffix...)
	for i, c := range shape {
		if '0' <= c && c <= '9' {
			shape[i] = '0'
		}
	}
	r.shape = shape
	l := r.layouts.values[string(shape)] // this lookup copies nothing
	if l == nil {
		l = r.layouts.get(string(shape), parseLayout)
	}
	if !l.valid {
		return nil, moment{}, errSurrounded
	}
	written := writtenTime{clock: prefix[l.clock[0]:l.clock[1]], zone: prefix[l.zone[0]:l.zone[1]]}
	if written != r.written {
		r.written = writtenTime{strings.Clone(written.clock), strings.Clone(written.zone)}
		r.now = written.parse()
		r.period.add(r.now)
	}
	return l, r.now, nil
}

// writtenTime is a time as a line has it, without fractions of a second.
type writtenTime struct{ clock, zone string }

// moment is the time of an entry. It is zero if the line has none.
type moment struct {
	text    string // see [Seen]
	seconds int64  // since 1970; a time without a zone counts as UTC
}

func (w writtenTime) parse() moment {
	const local = "2006-01-02T15:04:05"
	read := local
	shown := local
	if w.zone != "" {
		read = local + "Z0700"
		shown = time.RFC3339
	}
	t, err := time.Parse(read, strings.Replace(w.clock, " ", "T", 1)+strings.Replace(w.zone, ":", "", 1))
	if err != nil {
		return moment{}
	}
	return moment{t.UTC().Format(shown), t.Unix()}
}
