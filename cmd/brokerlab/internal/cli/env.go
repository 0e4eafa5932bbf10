package cli

import "io"

// Env holds the standard streams and the arguments of a command. Commands use it instead of those of package os.
type Env struct {
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer

	Args []string // the arguments after the program name and the top-level subcommand, if there is one
}
