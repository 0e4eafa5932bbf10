package aclfile

import "io"

// Load loads a file as the only one of its set.
func Load(r io.Reader, name string, format Format) (*File, error) {
	return NewSet().Load(r, name, format)
}
