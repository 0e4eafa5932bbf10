//go:build !linux

package kafkaagent

import "errors"

// CheckHandshake needs Linux.
func CheckHandshake(int) error { return errors.ErrUnsupported }
