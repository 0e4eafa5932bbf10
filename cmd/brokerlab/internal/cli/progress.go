package cli

import (
	"io"
	"sync"
	"time"
)

const (
	progressDelay = 2 * time.Second // how long an operation may take before its progress is shown
	// the minimum time between two progress lines when the output is not a terminal
	progressLogInterval = 10 * time.Second
)

// Progress shows the status of an operation once it has taken longer than [progressDelay]. On a terminal it redraws one
// line, and clears it at the end. Otherwise it prints at most one line per [progressLogInterval].
type Progress struct {
	w        io.Writer
	terminal bool
	done     chan struct{}
	running  sync.WaitGroup

	mu   sync.Mutex // guards text
	text string
}

// NewProgress starts a progress line on w. The caller must call Stop.
func NewProgress(w io.Writer) *Progress {
	p := &Progress{w: w, terminal: IsTerminal(w), done: make(chan struct{})}
	p.running.Go(p.run)
	return p
}

// Set replaces the text.
func (p *Progress) Set(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.text = text
}

// run writes the progress text whenever the text has changed, starting after [progressDelay], until Stop is called. On
// a terminal, run clears the line before it returns.
func (p *Progress) run() {
	const (
		pollInterval = 100 * time.Millisecond
		clearLine    = "\r\x1b[K" // moves the cursor to the start of the line, and erases the line
	)
	timer := time.NewTimer(progressDelay)
	defer timer.Stop()
	shown := ""
	for {
		select {
		case <-p.done:
			if p.terminal && shown != "" {
				_, _ = io.WriteString(p.w, clearLine)
			}
			return
		case <-timer.C:
		}
		timer.Reset(pollInterval)
		p.mu.Lock()
		text := p.text
		p.mu.Unlock()
		switch {
		case text == shown:
		case p.terminal:
			_, _ = io.WriteString(p.w, clearLine+text)
		default:
			_, _ = io.WriteString(p.w, text+"\n")
			timer.Reset(progressLogInterval)
		}
		shown = text
	}
}

// Stop clears the line, and waits until nothing more is written.
func (p *Progress) Stop() {
	close(p.done)
	p.running.Wait()
}
