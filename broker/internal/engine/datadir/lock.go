package datadir

import (
	"errors"
	"os"

	"github.com/gofrs/flock"
)

// ErrInUse means that another process holds a directory's lock.
var ErrInUse = errors.New("in use by another process")

// Lock takes the flock(2) lock of a file, which it creates, or returns [ErrInUse]. The lock ends with the process, or
// with Unlock. That unlocks before it closes the file, of which a child process has a copy between fork and exec.
func Lock(file string) (*flock.Flock, error) {
	lock := flock.New(file, flock.SetFlag(os.O_CREATE|os.O_RDWR)) // NFS locks only files that are open for writing
	switch locked, err := lock.TryLock(); {
	case err != nil:
		return nil, err
	case !locked:
		return nil, ErrInUse
	}
	return lock, nil
}
