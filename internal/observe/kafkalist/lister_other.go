//go:build !linux

package kafkalist

import (
	"context"
	"errors"
	"fmt"
	"runtime"
)

// Accounting is eBPF accounting. It needs Linux.
type Accounting any

// Lister lists the connections of one process. It needs Linux.
type Lister struct{ Process Process }

// Open returns an error.
func Open(context.Context, int, Options) (*Lister, error) {
	return nil, fmt.Errorf("listing the connections of a process needs Linux, and this is %s", runtime.GOOS)
}

// List returns an error.
func (*Lister) List(context.Context) (Result, error) { return Result{}, errors.ErrUnsupported }

// Close does nothing.
func (*Lister) Close() error { return nil }
