package interrupt

import (
	"errors"
	"os"
	"sync"
	"syscall"
)

// MkdirTemp creates a directory in [os.TempDir], which a signal removes before it ends the process. remove is safe to
// call twice. Files can vanish while the caller reads them, so it must call remove before it acts on what it has read.
func MkdirTemp(pattern string) (dir string, remove func() error, err error) {
	done, release := Postpone()
	dir, err = os.MkdirTemp("", pattern)
	if err != nil {
		release()
		return "", nil, err
	}
	remove = sync.OnceValue(func() error {
		defer release()
		return removeWhileWritten(dir)
	})
	go func() {
		<-done
		_ = remove() // the process ends in remove, or the caller has its error
	}()
	return dir, remove, nil
}

// removeWhileWritten removes a directory in which another goroutine may still create files.
func removeWhileWritten(dir string) (err error) {
	const attempts = 1000
	for range attempts {
		if err = os.RemoveAll(dir); !errors.Is(err, syscall.ENOTEMPTY) {
			break
		}
	}
	return err
}
