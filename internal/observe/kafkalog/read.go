package kafkalog

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"unsafe"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/snapshot"
)

const noEntry = "no entry of " + AuthorizerLogger + " or " + RequestLogger

// ErrNoEntry means that all files are logs, but none has anything that [Read] counts.
var ErrNoEntry = fmt.Errorf("%w", errNoLog)

var (
	errNotText = errors.New("it is not text; of compressed files, only gzip, bzip2 and zstd are read")
	errNoLog   = errors.New("it has " + noEntry)
)

// Options are the optional arguments of [Read].
type Options struct {
	Progress func(text string)
	// NeedsOnlyDenials leaves the advice to log at DEBUG out of [ErrNoEntry].
	NeedsOnlyDenials bool
}

// reader is the state of one call of [Read].
type reader struct {
	log                  *Log
	err                  error // once set, reading stops
	uses, pages, denials int   // counts that are checked against MaxUses, maxPages and maxDenials

	file        File
	cause       string // why the file's first unparsable line was not understood
	partialLine []byte // the start of a line that a container runtime split

	layouts memo[*layout]
	shape   []byte      // a buffer for the key of a layout
	written writtenTime // the time of the latest entry, as written in the log
	now     moment      // the time of the latest entry, parsed
	period  Period      // the time span of all entries

	heads  memo[*head]
	tails  memo[*tail]
	series map[Decision]*Series
	bursts map[Caller]*burst

	senders           memo[sender]
	applications      map[identity]int  // maps to an index in log.Applications
	connections       map[uint64]int    // maps a connection's hash to an index in log.Applications
	topicNames        map[string]string // topic names by topic ID
	allTopicsRequests map[call]int      // the number of requests for all topics, by caller and API
	requestPeriods    Periods

	logins loginCounter
}

func newReader() *reader {
	return &reader{
		log:               &Log{Coverage: snapshot.Coverage{Nodes: []snapshot.Node{}}, nameIDs: map[string]int{}, listers: map[Caller]bool{}},
		series:            map[Decision]*Series{},
		bursts:            map[Caller]*burst{},
		applications:      map[identity]int{},
		connections:       map[uint64]int{},
		topicNames:        map[string]string{"AAAAAAAAAAAAAAAAAAAAAQ": "__cluster_metadata"},
		allTopicsRequests: map[call]int{},
		logins:            loginCounter{rows: map[loginKey]*FailedLogin{}, counted: map[uint64]bool{}},
	}
}

// Read reads logs. An argument is a file, a directory, a pattern or - for stdin, optionally after NODE=. It is an error if no file
// has an entry or a failed login.
func Read(ctx context.Context, args []string, stdin io.Reader, o Options) (*Log, error) {
	files, err := filesOf(args)
	if err != nil {
		return nil, err
	}
	r := newReader()
	for _, f := range files {
		r.begin(f)
		switch err := r.readFile(ctx, stdin, o); {
		case errors.Is(err, errNoLog) && f.maySkip:
			r.log.Skipped = append(r.log.Skipped, f.Name)
		case err != nil:
			return nil, fmt.Errorf("read log %s: %w", textfmt.Printable(f.Name), err)
		default:
			r.log.Files = append(r.log.Files, r.file)
		}
	}
	log := r.finish()
	if log.Total().Entries()+len(log.FailedLogins) > 0 {
		return log, nil
	}
	if name := clientLog(log.Files); name != "" && log.NotUnderstood == 0 {
		return nil, errors.New(textfmt.Printable(name) + " " + ClientLogAdvice)
	}
	why := "it is empty or has only other messages. "
	switch {
	case log.NotUnderstood > 0:
		why = log.Examples[0]
	case o.NeedsOnlyDenials:
		why += "Give the " + authorizerFile + " of each broker and controller, where Kafka logs denials by default."
	default:
		why += "By default Kafka logs only denials.\n" + EnableHint(AuthorizerLogger)
	}
	return nil, fmt.Errorf("read log %s: %w: %s", textfmt.Printable(strings.Join(args, ", ")), ErrNoEntry, why)
}

// begin makes f the current file.
func (r *reader) begin(f File) {
	f.linesBefore = r.position()
	r.file = f
	r.cause = ""
	r.partialLine = nil
	r.logins.begin(f.Name)
}

// position returns the number of the current line among those of all files.
func (r *reader) position() int { return r.file.linesBefore + r.file.Lines }

func (r *reader) finish() *Log {
	log := r.log
	for _, f := range log.Files {
		if f.Node >= 0 {
			log.Add(snapshot.Node{ID: f.Node})
		}
	}
	log.From = r.period.From
	log.Until = r.period.Until
	log.Sources = sourcesOf(log.Files)
	log.Applications = r.finishApplications()
	log.FailedLogins = r.logins.sorted()
	r.dropRepeatedDenials()
	r.findScopes()
	return log
}

// readFile parses the lines of the file r.file.Name, or of input if that name is "-". It stops early if ctx is done or
// a limit is exceeded, and fails if the file is not one of Kafka's logs.
func (r *reader) readFile(ctx context.Context, input io.Reader, o Options) error {
	if r.file.Name != "-" {
		f, err := os.Open(r.file.Name)
		if err != nil {
			return errors.Unwrap(err)
		}
		defer f.Close() //nolint:errcheck // the file is only read
		input = f
	}
	lines, err := linesOf(input)
	if err != nil {
		return err
	}
	const linesPerProgress = 4096
	firstLine := ""
	hasMessage := false
	for r.err == nil && ctx.Err() == nil && lines.Scan() {
		line := unsafeString(lines.Bytes())
		if firstLine == "" {
			firstLine = strings.Clone(line)
		}
		hasMessage = hasMessage || r.file.Entries() > 0 || isMessage(line)
		r.file.Lines++
		if r.file.Lines%linesPerProgress == 1 && o.Progress != nil {
			o.Progress(fmt.Sprintf("reading %s: %d lines", textfmt.Printable(r.file.Name), r.file.Lines))
		}
		r.checkLimit(r.position(), math.MaxInt32, "lines")
		r.countIfNotUnderstood(r.readLine(line))
		if r.file.Entries() == 0 {
			r.file.writers.read(line)
		}
	}
	if len(r.partialLine) > 0 {
		r.countIfNotUnderstood(errCutOff)
	}
	if errors.Is(lines.Err(), bufio.ErrTooLong) {
		return fmt.Errorf("line %d is longer than 16 MiB; to read the other lines, filter the log with cut -b -16000000", r.file.Lines+1)
	}
	return cmp.Or(r.err, ctx.Err(), lines.Err(), r.checkIsLog(firstLine, hasMessage))
}

// unsafeString converts a line to a string without copying it, because copying would take a third of the reading time.
// The next line overwrites the memory, so any text that must outlive the line has to be cloned, as [reader.keep] and
// [memo] do.
func unsafeString(line []byte) string {
	return unsafe.String(unsafe.SliceData(line), len(line)) //nolint:gosec // callers clone any text that outlives the line
}

var timeOfDay = regexp.MustCompile(`:\d\d:\d\d|"epochSecond"|"timeMillis"`)

// isMessage reports whether some logger wrote a line. A container's output starts with lines that none did.
func isMessage(line string) bool { return timeOfDay.MatchString(line) && level.MatchString(line) }

// checkIsLog says why the current file, which has this first line, cannot be used. A log without entries is no error, because
// Kafka creates its files empty.
func (r *reader) checkIsLog(first string, hasMessage bool) error {
	hasLogName := isKafkaFile(r.file.Name) || filepath.Ext(unrotated(r.file.Name)) == ".log"
	looksLikeLog := first == "" || level.MatchString(first) || hasMessage || r.cause != ""
	switch {
	case r.file.Entries() > 0:
		return nil
	case r.cause != "" && !r.file.isFound:
		return fmt.Errorf("%w: %s", errNoLog, r.cause)
	case strings.Contains(first, "\x00"):
		return errNotText
	case looksLikeLog, hasLogName && r.file.isFound:
		return nil
	case r.file.isOfClient() && !r.file.maySkip:
		return errors.New("it " + ClientLogAdvice)
	}
	return fmt.Errorf("%w: no line has %q or %q, and the first starts with %.40q", errNoLog, authorizerMark, requestMark, first)
}

// countIfNotUnderstood counts the current line, unless cause is nil.
func (r *reader) countIfNotUnderstood(cause error) {
	if cause == nil {
		return
	}
	if r.cause == "" {
		r.cause = fmt.Sprintf("line %d: %v", r.file.Lines, cause)
	}
	r.log.NotUnderstood++
	const mostExamples = 5
	if len(r.log.Examples) < mostExamples {
		r.log.Examples = append(r.log.Examples, fmt.Sprintf("%s:%d: %v", textfmt.Printable(r.file.Name), r.file.Lines, cause))
	}
}

// keep counts a distinct use, and returns a copy of its name. A long name counts as several.
func (r *reader) keep(name string) string {
	r.uses += 1 + len(name)/512
	r.checkLimit(r.uses, MaxUses, "distinct uses")
	return strings.Clone(name)
}

// checkLimit ends the reading if a count is too high.
func (r *reader) checkLimit(count, most int, what string) {
	if count > most {
		r.err = fmt.Errorf("line %d: the logs have more than %d %s; read a shorter period, or select one principal's lines with grep",
			r.file.Lines, most, what)
	}
}

// memo holds recent results of a slow function, as logs repeat themselves.
type memo[V any] struct {
	values map[string]V
	size   int // bytes, roughly
}

func (m *memo[V]) get(text string, f func(string) V) V {
	if v, known := m.values[text]; known {
		return v
	}
	const mostBytes, overhead = 16 << 20, 150
	if m.values == nil || m.size > mostBytes {
		*m = memo[V]{values: map[string]V{}}
	}
	text = strings.Clone(text)
	v := f(text)
	m.values[text] = v
	m.size += len(text) + overhead
	return v
}
