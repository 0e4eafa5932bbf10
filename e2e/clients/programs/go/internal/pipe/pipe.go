// Package pipe drives command-line clients: a producer that sends each line of its standard input as a record, and a
// consumer that prints each record as a line.
package pipe

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Run runs a command until it exits. It returns the standard output, and the error text that findError extracts from
// both output streams. If the command fails, the returned error includes that text, if there is any. When ctx ends, the
// command gets SIGTERM, and is killed if it has not exited three seconds later.
func Run(ctx context.Context, stdin string, findError func(string) string, command ...string) (out, errText string, err error) {
	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, command[0], command[1:]...) //nolint:gosec // running the client is the purpose of this package
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &stdout, &stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.WaitDelay = 3 * time.Second
	err = cmd.Run()
	errText = findError(stderr.String() + "\n" + stdout.String())
	switch {
	case err == nil:
		return stdout.String(), errText, nil
	case ctx.Err() != nil:
		return stdout.String(), errText, timeoutError(ctx, errText)
	case errText == "":
		return stdout.String(), errText, err
	}
	return stdout.String(), errText, errors.New(errText)
}

// timeoutError returns the error of ctx, followed by the client's error output if there is any.
func timeoutError(ctx context.Context, output string) error {
	if output == "" {
		return ctx.Err()
	}
	return fmt.Errorf("%w; output: %s", ctx.Err(), output)
}

// Process is a command that runs in the background.
type Process struct {
	cmd   *exec.Cmd
	stdin io.WriteCloser
	Lines chan string // receives the lines of standard output; lines are dropped while it is full
	done  chan struct{}

	mu     sync.Mutex
	stderr []string
}

// Start starts a command with a pipe as its standard input.
func Start(command ...string) (*Process, error) {
	cmd := exec.Command(command[0], command[1:]...) //nolint:gosec,noctx // running a client is this package's purpose, and the process outlives the call, so it has no context
	p := &Process{cmd: cmd, Lines: make(chan string, 10_000), done: make(chan struct{})}
	// Have the kernel kill the command if this program dies, because nothing else would stop it.
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	stdin, err := p.cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	p.stdin = stdin
	stdout, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	stderr, err := p.cmd.StderrPipe()
	if err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	var reading sync.WaitGroup
	reading.Go(func() {
		for s := bufio.NewScanner(stdout); s.Scan(); {
			select {
			case p.Lines <- s.Text():
			default: // the channel is full, for example because nothing reads a producer's output
			}
		}
	})
	reading.Go(func() {
		for s := bufio.NewScanner(stderr); s.Scan(); {
			p.mu.Lock()
			p.stderr = append(p.stderr, s.Text())
			p.mu.Unlock()
		}
	})
	go func() {
		reading.Wait()
		_ = p.cmd.Wait()
		close(p.done)
	}()
	return p, nil
}

// Write writes a line to the process's standard input.
func (p *Process) Write(line string) error {
	_, err := io.WriteString(p.stdin, line+"\n")
	return err
}

// CloseStdin closes the process's standard input.
func (p *Process) CloseStdin() { _ = p.stdin.Close() }

// Signal sends a signal to the process.
func (p *Process) Signal(s os.Signal) { _ = p.cmd.Process.Signal(s) }

// Done returns a channel that is closed when the process has exited.
func (p *Process) Done() <-chan struct{} { return p.done }

// Exited reports whether the process has exited.
func (p *Process) Exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Kill kills the process and waits for it to exit.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill()
	<-p.done
}

// TakeStderr returns the text that the process has written to standard error since the previous call.
func (p *Process) TakeStderr() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	text := strings.Join(p.stderr, "\n")
	p.stderr = nil
	return text
}

// Session is a running producer and consumer. It implements contract.Session.
type Session struct {
	producer, consumer *Process
	findError          func(string) string

	// Pad is the block size to which the producer's input lines are padded with spaces, or 0. A producer that reads its
	// input in blocks sees no line until a block is full.
	Pad int
}

// Open starts the producer and consumer commands. The findError function extracts the error text from their standard
// error.
func Open(producer, consumer []string, findError func(string) string) (*Session, error) {
	c, err := Start(consumer...)
	if err != nil {
		return nil, err
	}
	p, err := Start(producer...)
	if err != nil {
		c.Kill()
		return nil, err
	}
	return &Session{producer: p, consumer: c, findError: findError}, nil
}

// Round sends value to the producer and waits until the consumer prints it.
func (s *Session) Round(ctx context.Context, value string) error {
	if err := s.producer.Write(PadLine(value, s.Pad)); err != nil {
		return fmt.Errorf("produce: it has ended: %s", s.findError(s.producer.TakeStderr()))
	}
	for {
		select {
		case line := <-s.consumer.Lines:
			if strings.TrimSpace(line) == value {
				return nil
			}
		case <-s.producer.Done():
			return fmt.Errorf("produce: it has ended: %s", s.findError(s.producer.TakeStderr()))
		case <-s.consumer.Done():
			return fmt.Errorf("consume: it has ended: %s", s.findError(s.consumer.TakeStderr()))
		case <-ctx.Done():
			if errText := s.findError(s.producer.TakeStderr()); errText != "" {
				return fmt.Errorf("produce: %w", timeoutError(ctx, errText))
			}
			return fmt.Errorf("consume: %w", timeoutError(ctx, s.findError(s.consumer.TakeStderr())))
		}
	}
}

// PadLine appends spaces so that the line and its newline fill whole blocks of n bytes. If n is 0, it returns the line
// unchanged.
func PadLine(line string, n int) string {
	if n == 0 {
		return line
	}
	inLastBlock := (len(line) + 1) % n // the 1 is for the newline
	return line + strings.Repeat(" ", (n-inLastBlock)%n)
}

// Dead reports whether the producer or the consumer has exited, in which case both must be restarted.
func (s *Session) Dead() bool { return s.producer.Exited() || s.consumer.Exited() }

// Close closes the producer's input and sends SIGTERM to the consumer, so that it can leave its group. It then waits up
// to three seconds for each command, and kills it after that.
func (s *Session) Close() {
	s.producer.CloseStdin()
	s.consumer.Signal(syscall.SIGTERM)
	for _, p := range []*Process{s.producer, s.consumer} {
		select {
		case <-p.Done():
		case <-time.After(3 * time.Second):
			p.Kill()
		}
	}
}
