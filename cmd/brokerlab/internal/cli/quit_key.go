package cli

import (
	"bytes"
	"io"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// keyInterval is how often the keyboard is polled. A blocking read could not be ended, and would take a key from the shell.
const keyInterval = 50 * time.Millisecond

// onQuitKey calls quit when q is pressed. Ctrl-C and Ctrl-Z keep working. restore returns the terminal to its earlier mode. ok is false
// if stdin is not a terminal that this process may read.
func onQuitKey(stdin io.Reader, quit func()) (restore func(), ok bool) {
	file, ok := stdin.(*os.File)
	if !ok {
		return func() {}, false
	}
	fd := int(file.Fd())
	earlier, err := unix.IoctlGetTermios(fd, getTermios)
	if err != nil || inBackground(fd) {
		return func() {}, false
	}
	polled := *earlier
	polled.Lflag &^= unix.ICANON | unix.ECHO
	polled.Cc[unix.VMIN], polled.Cc[unix.VTIME] = 0, 0
	done := make(chan struct{})
	var reader sync.WaitGroup
	reader.Go(func() {
		tick := time.NewTicker(keyInterval)
		defer tick.Stop()
		for !quitPressed(fd, &polled) {
			select {
			case <-done:
				return
			case <-tick.C:
			}
		}
		quit()
	})
	return func() {
		close(done)
		reader.Wait()
		if !inBackground(fd) {
			_ = unix.IoctlSetTermios(fd, setTermios, earlier) // fails only if the terminal is gone
		}
	}, true
}

// quitPressed reads the waiting keys. It sets the mode each time, because the shell resets it after Ctrl-Z.
func quitPressed(fd int, mode *unix.Termios) bool {
	if inBackground(fd) || unix.IoctlSetTermios(fd, setTermios, mode) != nil {
		return false
	}
	var keys [64]byte
	n, err := unix.Read(fd, keys[:])
	return err == nil && bytes.ContainsAny(keys[:n], "qQ")
}

// inBackground reports whether the kernel would stop this process for reading or changing the terminal.
func inBackground(fd int) bool {
	group, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP)
	return err == nil && group != unix.Getpgrp()
}
