package clients

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// request is one line of JSON input for a client program. programs/README.md describes the fields.
type request struct {
	Op        string `json:"op"`
	Bootstrap string `json:"bootstrap,omitempty"`
	Protocol  string `json:"protocol,omitempty"`
	CA        string `json:"ca"`
	Cert      string `json:"cert"`
	Key       string `json:"key"`
	Mechanism string `json:"mechanism"`
	User      string `json:"user"`
	Password  string `json:"password"`
	Topic     string `json:"topic,omitempty"`
	Group     string `json:"group,omitempty"`
	TxID      string `json:"txid,omitempty"`
	Count     int    `json:"count"`
	TimeoutMS int64  `json:"timeout_ms"`
	ClientID  string `json:"client_id,omitempty"`
	PauseMS   int64  `json:"pause_ms"`
	Size      int    `json:"size"`

	DefaultIsolation bool `json:"default_isolation,omitempty"`

	// Only some programs support the following fields.
	Compression   string `json:"compression,omitempty"`
	GroupProtocol string `json:"group_protocol,omitempty"`
	InstanceID    string `json:"instance_id,omitempty"`
	// the library's own configs
	Settings map[string]any `json:"settings,omitempty"`
}

// outputLine is one line of JSON that a program printed, and the time at which it arrived.
type outputLine struct {
	receivedAt  time.Time
	totalMS     int64   // the duration of the whole request, which awaitResult copies from its last line
	OK          bool    `json:"ok"`
	N           int     `json:"n"`
	Error       string  `json:"error"`
	Text        string  `json:"text"`
	Retriable   *bool   `json:"retriable"`
	Unsupported string  `json:"unsupported"`
	Done        bool    `json:"done"`
	MS          float64 `json:"ms"`
	Name        string  `json:"name"`
	Version     string  `json:"version"`
	Step        string  `json:"step"`
	Produced    int     `json:"produced"`
	Consumed    int     `json:"consumed"`
	Aborted     int     `json:"aborted"`
	Idempotent  *bool   `json:"idempotent"`
	// the number of records that "stream" could not deliver, by error
	Failed map[string]int `json:"failed"`
	// how a group member's partitions changed: "assigned", "revoked" or "lost"
	Change     string `json:"change"`
	Partitions []int  `json:"partitions"` // the partitions that changed
	// the SHA-256 of the consumed values, by stream (a value's prefix before the colon)
	Digests map[string]string `json:"digests"`
	raw     string            // the line as it was printed
}

// elapsedMS returns the duration of the operation in milliseconds, as the program measured it.
func (l *outputLine) elapsedMS() int64 { return l.totalMS }

// errorText returns the line's error text on one line. It puts the error class in front, unless the class is the
// generic "error" or the text begins with it.
func (l *outputLine) errorText() string {
	text := strings.Join(strings.Fields(l.Text), " ")
	if l.Error != "" && l.Error != "error" && !strings.HasPrefix(text, l.Error) {
		text = l.Error + ": " + text
	}
	return text
}

// process is a running client program. It collects the program's output lines as they arrive.
type process struct {
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	stderr *kit.Log
	done   chan struct{} // closed when the program has exited

	returnedLines int // the number of lines that awaitResult has returned

	mu          sync.Mutex
	lines       []*outputLine
	invalidLine string // the latest line that was not valid JSON
}

// startProgram starts a program and sends it one request. Its standard input stays open until stop is called. The
// program is killed when t ends.
func startProgram(t *testing.T, command []string, r request) *process {
	t.Helper()
	p := &process{stderr: &kit.Log{}, done: make(chan struct{})}
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	p.cmd = exec.CommandContext(ctx, command[0], command[1:]...)
	p.cmd.Stderr = p.stderr
	p.cmd.WaitDelay = time.Second
	stdin, err := p.cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	p.stdin = stdin
	stdout, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err = p.cmd.Start(); err != nil {
		t.Fatalf("start %s: %v", command[0], err)
	}
	go func() {
		p.readLines(stdout)
		_ = p.cmd.Wait()
		close(p.done)
	}()
	t.Cleanup(func() {
		cancel()
		<-p.done
	})
	p.send(t, r)
	return p
}

// send writes a request to the program's standard input.
func (p *process) send(t *testing.T, r request) {
	t.Helper()
	b, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.stdin.Write(append(b, '\n')); err != nil {
		t.Logf("write the request: %v", err) // the program has exited, and its output has the reason
	}
}

// awaitResult waits for the next "done" line or for the program's exit, and returns the new lines up to that point. It
// copies the last line's duration into the totalMS field of each line. It returns false if the timeout expires first.
func (p *process) awaitResult(timeout time.Duration) ([]*outputLine, bool) {
	var found []*outputLine
	ok := kit.WaitFor(timeout, func() bool {
		exited := p.hasExited()
		lines := p.output()[p.returnedLines:]
		i := slices.IndexFunc(lines, func(l *outputLine) bool { return l.Done })
		if i < 0 && !exited {
			return false
		}
		if i < 0 {
			i = len(lines) - 1
		}
		found = lines[:i+1]
		p.returnedLines += len(found)
		return true
	})
	if len(found) > 0 {
		for _, l := range found {
			l.totalMS = int64(found[len(found)-1].MS)
		}
	}
	return found, ok
}

func (p *process) hasExited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// readLines parses the program's output until it ends. Of the lines that are not valid JSON, it keeps only the latest.
func (p *process) readLines(from io.Reader) {
	for s := bufio.NewScanner(from); s.Scan(); {
		l := &outputLine{receivedAt: time.Now(), raw: s.Text()}
		if err := json.Unmarshal(s.Bytes(), l); err != nil {
			p.mu.Lock()
			p.invalidLine = s.Text()
			p.mu.Unlock()
			continue
		}
		p.mu.Lock()
		p.lines = append(p.lines, l)
		p.mu.Unlock()
	}
}

// output returns the lines that the program has printed so far.
func (p *process) output() []*outputLine {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.lines)
}

// successesAfter counts the success lines that arrived after the given time. The "loop" operation prints such a line
// each time it has produced a record and consumed it.
func (p *process) successesAfter(after time.Time) int {
	n := 0
	for _, l := range p.output() {
		if l.OK && l.receivedAt.After(after) {
			n++
		}
	}
	return n
}

// errorsBetween returns the error lines that arrived between two times, in order and without repeated texts.
func (p *process) errorsBetween(after, before time.Time) []*outputLine {
	var found []*outputLine
	for _, l := range p.output() {
		if l.Error != "" && l.receivedAt.After(after) && l.receivedAt.Before(before) &&
			!slices.ContainsFunc(found, func(o *outputLine) bool { return o.errorText() == l.errorText() }) {
			found = append(found, l)
		}
	}
	return found
}

// stop closes the program's standard input and waits for it to exit. It kills the program after a minute.
func (p *process) stop(t *testing.T) {
	t.Helper()
	_ = p.stdin.Close()
	select {
	case <-p.done:
	case <-time.After(time.Minute):
		t.Logf("the program went on for a minute after its input had ended, and was killed")
		_ = p.cmd.Process.Kill()
	}
}

// program runs requests with a client's command line, and starts processes as needed.
type program struct {
	command  []string
	reusable bool
	process  *process // the process to reuse for the next request, or nil
}

// longTimeoutMS is the timeout of an operation that must succeed. Such an operation is never retried, so the timeout
// allows for a busy machine.
const longTimeoutMS = 120_000

// runExpectingRefusal is like run, for an operation that the broker must refuse. Some clients report the reason only
// when their timeout expires, so r has a short timeout. On a busy machine, that timeout may expire before the broker
// has responded. So if the operation fails with an unexpected error after most of the timeout, the operation is
// repeated once, with a long timeout and a new consumer group.
//
// The isExpected function reports whether an error is the expected one. The beforeAttempt function, if not nil, runs
// ahead of each attempt.
func (p *program) runExpectingRefusal(t *testing.T, r request, isExpected func(*outputLine) bool, beforeAttempt func()) *outputLine {
	t.Helper()
	attempt := func() *outputLine {
		if beforeAttempt != nil {
			beforeAttempt()
		}
		return p.run(t, r)
	}
	l := attempt()
	timedOut := l.elapsedMS() >= r.TimeoutMS*3/4 // some programs give their client less than the whole timeout
	if l.Error == "" || isExpected(l) || !timedOut {
		return l
	}
	t.Logf("%s used up its timeout of %d ms with %q: repeating it with %d ms", r.Op, r.TimeoutMS, l.errorText(), longTimeoutMS)
	r.TimeoutMS = longTimeoutMS
	r.Group += "-again"
	return attempt()
}

// run has the program perform one request, and returns the result line. That is the first error or "unsupported" line,
// or else the last line before "done". If there is no such line, the result has the error class "crash". If the program
// does not finish in time, it has the class "hang".
func (p *program) run(t *testing.T, r request) *outputLine {
	t.Helper()
	if p.process == nil || p.process.hasExited() {
		p.process = startProgram(t, p.command, r)
		if !p.reusable {
			_ = p.process.stdin.Close()
		}
	} else {
		p.process.send(t, r)
	}
	proc := p.process
	requestTimeout := time.Duration(r.TimeoutMS) * time.Millisecond
	lines, ok := proc.awaitResult(2*requestTimeout + time.Minute)
	stderr := lastLine(proc.stderr.String())
	if !p.reusable || !ok {
		p.process = nil
	}
	if !ok {
		_ = proc.cmd.Process.Kill()
		return &outputLine{Error: "hang", Text: "it did not end: " + stderr}
	}
	var last *outputLine
	for _, l := range lines {
		if l.Error != "" || l.Unsupported != "" {
			return l
		}
		if !l.Done {
			last = l
		}
	}
	if last == nil {
		return &outputLine{Error: "crash", Text: fmt.Sprintf("no line of its own: %s %s", proc.invalidLine, stderr)}
	}
	return last
}
