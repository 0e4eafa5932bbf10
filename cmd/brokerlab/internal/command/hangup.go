package command

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/interrupt"
)

// cleansUp reports whether the command of these arguments builds a lab, keeps a data directory or saves a recording.
func cleansUp(args []string) bool {
	return len(args) > 0 && slices.Contains([]string{"bench", "broker", "check", "engine", "run"}, args[0]) ||
		len(args) > 1 && args[0] == "lab" && args[1] == "up" || len(args) > 1 && args[0] == "connections" && args[1] == "record"
}

// endOnHangup turns SIGHUP, except under nohup, and a write to a closed output pipe into one SIGTERM. It sends none once ctx has
// ended, because Ginkgo skips the clean-up after a second signal.
func endOnHangup(ctx context.Context, env cli.Env) cli.Env {
	hangup := make(chan os.Signal, 1)
	interrupt.NotifyHangup(hangup)
	// Sockets raise SIGPIPE too, so the signal itself means nothing. An ignored signal would be inherited by child processes.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	go func() {
		<-hangup
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond): // for the Ctrl-C that ended the pipe's reader
			_ = syscall.Kill(os.Getpid(), syscall.SIGTERM) // this process exists
		}
	}()
	for _, w := range []*io.Writer{&env.Stdout, &env.Stderr} {
		if !cli.IsTerminal(*w) {
			*w = pipeWriter{*w, hangup}
		}
	}
	return env
}

// pipeWriter reports a closed pipe as a signal and discards the output, so that the command still writes its files.
type pipeWriter struct {
	w      io.Writer
	closed chan<- os.Signal
}

func (p pipeWriter) Write(text []byte) (int, error) {
	n, err := p.w.Write(text)
	if !errors.Is(err, syscall.EPIPE) {
		return n, err
	}
	select {
	case p.closed <- syscall.SIGPIPE:
	default:
	}
	return len(text), nil
}
