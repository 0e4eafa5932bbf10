package cli

import "io"

// Env is what a command may touch of the process around it.
type Env struct {
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer

	Args []string // those of the command itself
}
