package main

import (
	"fmt"
	"sync"
)

// logger keeps the last line that kafka-go has logged.
type logger struct {
	mu   sync.Mutex
	text string
}

// Printf implements kafka.Logger.
func (l *logger) Printf(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text = fmt.Sprintf(format, args...)
}

// explain appends the last log line to err, and then clears that line.
func (l *logger) explain(err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.text == "" {
		return err
	}
	text := l.text
	l.text = ""
	return fmt.Errorf("%w (its log: %s)", err, text)
}
