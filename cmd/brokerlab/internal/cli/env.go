package cli

import (
	"errors"
	"fmt"
	"io"
)

// Env is what a command may touch of the process around it.
type Env struct {
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer

	Args []string // those of the command itself
}

// ExitError ends the process with a code of its own; Err may be nil where everything was said already.
type ExitError struct {
	Code int
	Err  error

	Reported error // the errors of brokers that were printed already
}

func (e *ExitError) Error() string {
	if e.Err == nil {
		return fmt.Sprintf("exit status %d", e.Code)
	}
	return e.Err.Error()
}

func (e *ExitError) Unwrap() error { return e.Err }

// Usage is the error of a command line that cannot be meant.
func Usage(text string) error { return &ExitError{Code: 2, Err: errors.New(text)} }
