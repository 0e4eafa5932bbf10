// Package contract has the code that all Go client programs share. It reads the request, runs the requested operation
// with its timeout, and prints lines of JSON. README.md in the programs directory defines the format.
package contract

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Aborted is the prefix of the values of records in aborted transactions.
const Aborted = "aborted-"

// Request is the JSON object that a program reads from standard input.
type Request struct {
	Op        string `json:"op"`
	Bootstrap string `json:"bootstrap"`
	Protocol  string `json:"protocol"`
	CA        string `json:"ca"`
	Cert      string `json:"cert"`
	Key       string `json:"key"`
	Mechanism string `json:"mechanism"`
	User      string `json:"user"`
	Password  string `json:"password"`
	Topic     string `json:"topic"`
	Group     string `json:"group"`
	TxID      string `json:"txid"`
	Count     int    `json:"count"`
	TimeoutMS int    `json:"timeout_ms"`
	ClientID  string `json:"client_id"`
	PauseMS   *int   `json:"pause_ms"`
	Size      int    `json:"size"`

	DefaultIsolation bool `json:"default_isolation"`
}

// Seeds returns the addresses in Bootstrap.
func (r Request) Seeds() []string { return strings.Split(r.Bootstrap, ",") }

// Value returns the value of record i of an operation, padded with spaces to Size bytes.
func (r Request) Value(i int) string {
	v := r.ClientID + "-" + strconv.Itoa(i)
	return v + strings.Repeat(" ", max(0, r.Size-len(v)))
}

// Encrypted reports whether the protocol uses TLS.
func (r Request) Encrypted() bool { return strings.HasSuffix(r.Protocol, "SSL") }

// Authenticated reports whether the protocol uses SASL.
func (r Request) Authenticated() bool { return strings.HasPrefix(r.Protocol, "SASL") }

// Pause returns how long the "loop" operation waits before it produces the next record. The default is 100 ms.
func (r Request) Pause() time.Duration {
	if r.PauseMS == nil {
		return 100 * time.Millisecond
	}
	return time.Duration(*r.PauseMS) * time.Millisecond
}

// TLS returns a configuration built from the request's PEM files, or nil if the protocol does not use TLS.
func (r Request) TLS() (*tls.Config, error) {
	if !r.Encrypted() {
		return nil, nil
	}
	pem, err := os.ReadFile(r.CA)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
	config.RootCAs.AppendCertsFromPEM(pem)
	if r.Cert != "" {
		certificate, err := tls.LoadX509KeyPair(r.Cert, r.Key)
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{certificate}
	}
	return config, nil
}

// Fields holds the JSON fields of one output line.
type Fields = map[string]any

// UnsupportedError reports that a client lacks an operation. Why is the reason.
type UnsupportedError struct{ Why string }

func (e UnsupportedError) Error() string { return e.Why }

// Op performs one operation. On success it returns the fields to print in addition to "ok".
type Op func(context.Context, Request) (Fields, error)

// Session is the producer and the consumer that the "loop" operation uses.
type Session interface {
	// Round produces value and waits until the consumer has read it back.
	Round(ctx context.Context, value string) error
	// Close releases the producer and the consumer. It is called at most once.
	Close()
}

// Client holds a client library's implementation of each operation. A nil operation is reported as unsupported.
type Client struct {
	Name     string
	Version  string // the library's version
	Metadata Op
	Admin    Op
	Produce  Op
	Transact Op
	Consume  Op
	// Open creates the session for the "loop" operation.
	Open func(context.Context, Request) (Session, error)
	// Stream creates the producer for the "stream" operation, which reports the result of each record to done.
	Stream func(ctx context.Context, r Request, done func(error)) (Producer, error)
	// Describe returns an error's class, and whether the library considers it retriable. If Describe is nil or returns
	// no class, the class is "timeout" or "error".
	Describe func(error) (class string, retriable *bool)
}

// Dependency returns the version of a module that this program was built with, or "unknown".
func Dependency(path string) string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	for _, m := range info.Deps {
		if m.Path == path {
			return strings.TrimPrefix(m.Version, "v")
		}
	}
	return "unknown"
}

// Close closes c and ignores the error.
func Close(c io.Closer) { _ = c.Close() }

// Main reads one request from standard input, performs it with c, and prints the result, followed by a "done" line with
// the duration. If the request cannot be read, it prints only an error line.
func Main(c Client) {
	program := &runner{out: os.Stdout, client: c}
	in := bufio.NewReader(os.Stdin)
	line, err := in.ReadString('\n')
	if err != nil && line == "" {
		program.fail(fmt.Errorf("read the request: %w", err))
		return
	}
	var r Request
	if err := json.Unmarshal([]byte(line), &r); err != nil {
		program.fail(fmt.Errorf("read the request: %w", err))
		return
	}
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(r.TimeoutMS)*time.Millisecond)
	defer cancel()
	program.run(ctx, r, in)
	program.print(Fields{"done": true, "ms": time.Since(began).Milliseconds()})
}

// runner performs a request with a client and prints the output lines.
type runner struct {
	mu     sync.Mutex
	out    io.Writer
	client Client
}

// run performs the operation that r names, and prints the result. The "loop" operation runs until its input ends.
func (rn *runner) run(ctx context.Context, r Request, in io.Reader) {
	c := rn.client
	ops := map[string]Op{"metadata": c.Metadata, "admin": c.Admin, "produce": c.Produce, "transact": c.Transact, "consume": c.Consume}
	ops["stream"] = rn.streamOp(in)
	switch op, known := ops[r.Op]; {
	case r.Op == "version":
		rn.print(Fields{"name": c.Name, "version": c.Version})
	case r.Op == "loop" && c.Open != nil:
		rn.loop(ctx, r, in)
	case op != nil:
		fields, err := runUntilDeadline(ctx, r, op)
		if err != nil {
			rn.fail(err)
			return
		}
		line := Fields{"ok": true}
		maps.Copy(line, fields)
		rn.print(line)
	case known || r.Op == "loop":
		rn.print(Fields{"unsupported": "the client has no such call"})
	default:
		rn.fail(fmt.Errorf("there is no op %q", r.Op))
	}
}

// runUntilDeadline runs op and returns its result. If op is still running one second after ctx ends, runUntilDeadline
// leaves op running and returns the context's error.
func runUntilDeadline(ctx context.Context, r Request, op Op) (Fields, error) {
	type result struct {
		fields Fields
		err    error
	}
	done := make(chan result, 1)
	go func() {
		fields, err := op(ctx, r)
		done <- result{fields, err}
	}()
	select {
	case res := <-done:
		return res.fields, res.err
	case <-ctx.Done():
	}
	select {
	case res := <-done: // the operation's own error is more informative than a timeout
		return res.fields, res.err
	case <-time.After(time.Second):
		return nil, fmt.Errorf("%s: %w", r.Op, ctx.Err())
	}
}

// untilEOF returns a context that also ends when the input does.
func untilEOF(ctx context.Context, in io.Reader) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		_, _ = io.Copy(io.Discard, in)
		cancel()
	}()
	return ctx, cancel
}

// roundTimeout limits the time in which the "loop" operation must produce one record and consume it, including any
// opening of a session.
const roundTimeout = 10 * time.Second

// loop repeatedly produces a record and consumes it, until standard input ends or ctx expires. It prints a line for
// each such round. The session is kept after an error. If the session could not be opened, or its optional Dead method
// returns true, the next round opens a new session.
func (rn *runner) loop(ctx context.Context, r Request, in io.Reader) {
	ctx, cancel := untilEOF(ctx, in)
	defer cancel()
	var session Session
	defer func() {
		if session != nil {
			session.Close()
		}
	}()
	for n := 0; ctx.Err() == nil; n++ {
		roundCtx, cancelRound := context.WithTimeout(ctx, roundTimeout)
		err := func() (err error) {
			if session == nil {
				if session, err = rn.client.Open(roundCtx, r); err != nil {
					session = nil
					return err
				}
			}
			return session.Round(roundCtx, fmt.Sprintf("%d-%d", os.Getpid(), n))
		}()
		cancelRound()
		switch {
		case err == nil:
			rn.print(Fields{"ok": true, "n": n})
		case ctx.Err() != nil:
			return
		default:
			rn.fail(err)
			if checker, ok := session.(interface{ Dead() bool }); ok && checker.Dead() {
				session.Close()
				session = nil
			}
		}
		select {
		case <-ctx.Done():
		case <-time.After(r.Pause()):
		}
	}
}

// fail prints err as an error line, or as an "unsupported" line if it is an UnsupportedError.
func (rn *runner) fail(err error) {
	if u, ok := errors.AsType[UnsupportedError](err); ok {
		rn.print(Fields{"unsupported": u.Why})
		return
	}
	line := Fields{"error": "error", "text": err.Error()}
	if errors.Is(err, context.DeadlineExceeded) {
		line["error"] = "timeout"
	}
	if rn.client.Describe != nil {
		class, retriable := rn.client.Describe(err)
		if class != "" {
			line["error"] = class
		}
		if retriable != nil {
			line["retriable"] = *retriable
		}
	}
	rn.print(line)
}

// print writes the fields as one line of JSON.
func (rn *runner) print(line Fields) {
	rn.mu.Lock()
	defer rn.mu.Unlock()
	b, err := json.Marshal(line)
	if err != nil {
		b = []byte(`{"error":"error","text":"a line that is no JSON"}`)
	}
	fmt.Fprintf(rn.out, "%s\n", b)
}
