package netlab

import (
	"errors"
	"io/fs"
	"syscall"
)

// ErrNodeExited is wrapped by the error for a node whose program exited before it was ready.
var ErrNodeExited = errors.New("exited before it was ready")

// errorCause holds what a caller can ask of an error with [errors.Is] and [errors.As], in a form that the owner can
// send.
type errorCause struct {
	NodeExited bool          `json:"nodeExited,omitempty"`
	Errno      syscall.Errno `json:"errno,omitempty"`
	Op         string        `json:"op,omitempty"`   // of a [fs.PathError]
	Path       string        `json:"path,omitempty"` // of a [fs.PathError]
}

func causeOf(err error) errorCause {
	cause := errorCause{NodeExited: errors.Is(err, ErrNodeExited)}
	if pathErr, ok := errors.AsType[*fs.PathError](err); ok {
		cause.Op = pathErr.Op
		cause.Path = pathErr.Path
		err = pathErr
	}
	cause.Errno, _ = errors.AsType[syscall.Errno](err)
	return cause
}

// ownerError is an error that the owner has reported.
type ownerError struct {
	text  string
	cause errorCause
}

func (e *ownerError) Error() string { return e.text }

func (e *ownerError) Unwrap() []error {
	var causes []error
	if e.cause.NodeExited {
		causes = append(causes, ErrNodeExited)
	}
	switch {
	case e.cause.Errno == 0:
	case e.cause.Path == "":
		causes = append(causes, e.cause.Errno)
	default:
		causes = append(causes, &fs.PathError{Op: e.cause.Op, Path: e.cause.Path, Err: e.cause.Errno})
	}
	return causes
}
