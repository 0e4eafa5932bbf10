package datadir

import (
	"errors"
	"os"

	"github.com/gofrs/flock"
)

// ErrInUse means that another process holds a directory's lock.
var ErrInUse = errors.New("in use by another process")

// Lock creates a file if necessary and locks it with flock(2). It returns [ErrInUse] if the lock is held already. The
// lock lasts until the process exits or calls Unlock. Unlock releases the lock explicitly, because closing the file
// would not be enough while a child process holds a copy of the descriptor between fork and exec.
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
