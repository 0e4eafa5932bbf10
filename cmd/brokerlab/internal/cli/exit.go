package cli

import (
	"errors"
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// Exit statuses. A command's help lists those that it uses.
const (
	StatusOK            = 0
	StatusFailed        = 1   // a check or an operation failed; that of any error without a status
	StatusNotRun        = 2   // the command line is invalid or, where the help says so, the command could not run or decide
	StatusDegraded      = 3   // nothing failed, but the kernel lacks a feature
	StatusCannotExecute = 126 // lab exec, as in a shell
	StatusNotFound      = 127 // lab exec, as in a shell
)

// ExitError makes the process exit with the status Code. Err is nil if there is no message left to print.
type ExitError struct {
	Code int
	Err  error

	Reported error // the errors of individual brokers that caused the exit; they were printed already
}

func (e *ExitError) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("exit status %d", e.Code)
	}
	return e.Err.Error()
}

func (e *ExitError) Unwrap() error { return e.Err }

// Failed ends the command with [StatusFailed], also if err is nil.
func Failed(err error) error { return &ExitError{Code: StatusFailed, Err: err} }

// NotRun ends the command with [StatusNotRun], also if err is nil.
func NotRun(err error) error { return &ExitError{Code: StatusNotRun, Err: err} }

// Usage is the error of an invalid command line.
func Usage(text string) error { return NotRun(errors.New(text)) }

// DefaultStatus gives err a status, unless it has one or is nil.
func DefaultStatus(status int, err error) error {
	if _, has := errors.AsType[*ExitError](err); has || err == nil {
		return err
	}
	return &ExitError{Code: status, Err: err}
}

// Verdict ends a command whose checks had this outcome. A failed check outranks err, and only a pass without an error is success.
func Verdict(o outcome.Outcome, err error) error {
	switch {
	case o == outcome.Failed:
		return Failed(err)
	case o != outcome.Passed || err != nil:
		return NotRun(err)
	}
	return nil
}

// Conclude ends a command with its verdict. It prints that as the last line, and returns the exit status. The line goes to
// standard error, so it is the same with JSON output.
func Conclude(env Env, v outcome.Verdict) error {
	if strings.Contains(v.Reason, "\n") {
		fmt.Fprintf(env.Stderr, "brokerlab: %s\n", textfmt.ShownLines(v.Reason))
	}
	fmt.Fprintf(env.Stderr, "brokerlab: %s\n", textfmt.ShownLines(v.Line()))
	if v.Degraded {
		return &ExitError{Code: StatusDegraded}
	}
	return Verdict(v.Outcome, nil)
}
