package rootless

import (
	"io"
	"os"
	"os/signal"
	"syscall"
)

// catchSignals catches the signals that are meant for the command. Under nohup, SIGHUP stays ignored.
func catchSignals() <-chan os.Signal {
	relayed := []os.Signal{syscall.SIGINT, syscall.SIGTERM, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGTSTP, syscall.SIGCONT}
	if !signal.Ignored(syscall.SIGHUP) {
		relayed = append(relayed, syscall.SIGHUP)
	}
	caught := make(chan os.Signal, len(relayed))
	signal.Notify(caught, relayed...)
	return caught
}

// sendSignals writes each signal as one byte. Ctrl-Z stops the command and this process.
func sendSignals(caught <-chan os.Signal, control io.Writer) {
	for s := range caught {
		number, _ := s.(syscall.Signal)
		if number == syscall.SIGTSTP { // a process without a terminal ignores it
			number = syscall.SIGSTOP
		}
		_, _ = control.Write([]byte{byte(number)}) // the command may have exited
		if number == syscall.SIGSTOP {
			_ = syscall.Kill(os.Getpid(), number) // this process exists
		}
	}
}

// deliverSignals gives the command the signals of [sendSignals], and kills it when their sender has exited.
func deliverSignals(control io.Reader, command int) {
	number := make([]byte, 1)
	for {
		if _, err := control.Read(number); err != nil {
			break
		}
		_ = syscall.Kill(command, syscall.Signal(number[0])) // it may have exited
	}
	_ = syscall.Kill(command, syscall.SIGKILL) // as above
}
