package stage

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/netlab"
)

// Job is a program that runs in one of the stage's client networks, as if on a client's machine. It can resolve the
// brokers' names. A Job is safe for concurrent use.
type Job struct {
	stdin   *os.File
	process *os.Process
	ended   chan struct{}
	err     error // the program's result; valid once ended is closed
}

// Job starts a program in the client network with this prefix. Write to its standard input with [Job.Tell]. The program
// is killed when the spec ends.
func (s *Stage) Job(ctx context.Context, prefix string, c netlab.Command) *Job {
	GinkgoHelper()
	readEnd, writeEnd, err := os.Pipe()
	Expect(err).NotTo(HaveOccurred())
	subnet := s.Network(prefix).subnet.Name
	j := &Job{stdin: writeEnd, ended: make(chan struct{})}
	started := make(chan *os.Process, 1)
	c.Stdin = readEnd
	c.Started = func(p *os.Process) { started <- p }
	go func() {
		defer close(j.ended)
		execErr := s.lab.Exec(context.WithoutCancel(ctx), subnet, c)
		j.err = errors.Join(execErr, readEnd.Close())
	}()
	DeferCleanup(func(ctx SpecContext) { //nolint:contextcheck // the spec's context has ended when clean-ups run
		j.Kill()
		j.HangUp()
		Eventually(j.hasEnded).WithContext(ctx).WithTimeout(teardownTimeout).
			Should(BeTrue(), "whether %s has exited after SIGKILL", c.Args[0])
	})
	select {
	case j.process = <-started:
	case <-j.ended:
		Expect(j.err).NotTo(HaveOccurred(), "start %v", c.Args)
	}
	return j
}

// Tell writes a line to the program's standard input.
func (j *Job) Tell(line string) error {
	_, err := j.stdin.WriteString(line + "\n")
	return err
}

// HangUp closes the program's standard input. It may be called more than once.
func (j *Job) HangUp() { _ = j.stdin.Close() }

// Kill sends SIGKILL to the program. It does nothing if the program has exited.
func (j *Job) Kill() {
	if j.process != nil {
		_ = j.process.Kill() // fails if the program has exited already
	}
}

// Ended returns a channel that is closed when the program has exited.
func (j *Job) Ended() <-chan struct{} { return j.ended }

// hasEnded reports whether the program has exited.
func (j *Job) hasEnded() bool {
	select {
	case <-j.ended:
		return true
	default:
		return false
	}
}

// Code waits for the program to exit and returns its exit status, or -1 if a signal killed it.
func (j *Job) Code(ctx context.Context) int {
	GinkgoHelper()
	select {
	case <-j.ended:
	case <-ctx.Done():
		Expect(ctx.Err()).NotTo(HaveOccurred(), "wait for the program to exit")
	}
	if exitErr, ok := errors.AsType[*exec.ExitError](j.err); ok {
		return exitErr.ExitCode()
	}
	Expect(j.err).NotTo(HaveOccurred())
	return 0
}

// Lines is an [io.Writer] that splits a program's output into lines, and calls Each for every line, without its
// newline. It is not safe for concurrent use, so use a separate Lines for each output stream.
type Lines struct {
	Each func(line string)

	partial []byte // the last line, until its newline arrives
}

// Write calls Each for every line that text completes, and buffers the rest.
func (l *Lines) Write(text []byte) (int, error) {
	l.partial = append(l.partial, text...)
	for {
		line, rest, ok := bytes.Cut(l.partial, []byte("\n"))
		if !ok {
			return len(text), nil
		}
		l.Each(string(line))
		l.partial = rest
	}
}
