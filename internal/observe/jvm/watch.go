package jvm

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaagent"
)

// A heap is full if so many full collections in a row have left this share of the old generation in use. A JVM can spend minutes
// like that before it throws an OutOfMemoryError.
const (
	futileCollections = 3
	fullShare         = 0.97
)

// Watch follows the memory and the log of one process. A process that is no JVM has only a log. It is safe for concurrent use.
type Watch struct {
	// MaxHeap is the size to which the heap may grow; 0 if it is not known.
	MaxHeap int64
	// OldGeneration is the part of MaxHeap that long-lived objects may fill; 0 if that is not known for the JVM's collector.
	OldGeneration int64
	// OldUsed is what the old generation held when the watch began, with its garbage; 0 if that is not known.
	OldUsed int64
	// Options are the JVM's memory sizes and its -XX switches and numbers.
	Options []string

	isJava bool

	mu          sync.Mutex
	logs        logs
	counters    *os.File
	countersErr error // why they do not show a full heap
	lastWithGap int64 // the number of full collections when the heap last had room
	exhausted   string
}

// Open begins to watch a process. Only errors that it logs from now on count.
func Open(pid int) *Watch {
	w := &Watch{isJava: proc.PID(pid).IsJava(), logs: logs{pid: pid}}
	for _, f := range w.logs.find() {
		f.scanned = f.size()
	}
	if !w.isJava {
		return w
	}
	if options, err := kafkaagent.JVMOptions(pid); err == nil { // otherwise the counters give the size
		w.Options = memoryOptions(options)
		w.MaxHeap = maxHeapOption(options)
	}
	if slices.Contains(w.Options, "-XX:+UseG1GC") {
		w.OldGeneration = w.MaxHeap
	}
	w.counters, w.countersErr = openCounters(pid)
	if w.countersErr != nil {
		return w
	}
	c, err := readCounters(w.counters)
	if err == nil && !c.countsFullCollections() {
		err = errors.New("the counters of its garbage collector do not show a full heap")
	}
	w.countersErr = err
	w.lastWithGap = c.numbers[fullCollections]
	if w.MaxHeap == 0 {
		w.MaxHeap = c.maxHeap()
	}
	if err == nil {
		w.OldGeneration = min(w.MaxHeap, c.numbers[oldMax])
		w.OldUsed = c.numbers[oldUsed]
	}
	return w
}

// IncludeOutput makes the process's standard output count from an earlier offset, such as that of its start.
func (w *Watch) IncludeOutput(offset int64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, f := range w.logs.files {
		if strings.HasSuffix(f.link, "/1") {
			f.scanned = offset
		}
	}
}

// Exhausted says how the JVM has run out of memory since [Open], as in "its heap of 256 MiB is full: …"; "" if nothing shows that it
// has. Call it about once a second: the counters show only the present.
func (w *Watch) Exhausted() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.exhausted != "" || !w.isJava {
		return w.exhausted
	}
	if thrown := w.logs.outOfMemory(); thrown != "" {
		w.exhausted = w.explain(thrown)
	} else {
		w.exhausted = w.thrashing()
	}
	return w.exhausted
}

func (w *Watch) explain(thrown string) string {
	lower := strings.ToLower(thrown)
	inHandler := strings.Contains(lower, "uncaughtexceptionhandler") // the JVM had no room even to report an error
	switch {
	case strings.Contains(lower, "direct buffer memory"):
		return "its direct memory is full: its log has " + thrown
	case inHandler, strings.Contains(lower, "java heap space"), strings.Contains(lower, "gc overhead limit"):
		return w.heapIsFull() + ": its log has " + thrown
	default:
		return "its log has " + thrown
	}
}

func (w *Watch) heapIsFull() string {
	if w.MaxHeap == 0 {
		return "its heap is full"
	}
	return fmt.Sprintf("its heap of %d MiB is full", w.MaxHeap>>20)
}

func (w *Watch) thrashing() string {
	if w.countersErr != nil {
		return ""
	}
	c, err := readCounters(w.counters)
	if err != nil {
		return "" // the JVM may be adding a counter
	}
	share := float64(c.numbers[oldUsed]) / float64(max(1, c.numbers[oldMax]))
	if share < fullShare {
		w.lastWithGap = c.numbers[fullCollections]
	}
	futile := c.numbers[fullCollections] - w.lastWithGap
	if futile < futileCollections {
		return ""
	}
	return fmt.Sprintf("%s: %.1f %% of the old generation is in use after %d full collections", w.heapIsFull(), 100*share, futile)
}

// Unread names the shortages that [Watch.Exhausted] cannot see, with the reasons; "" if it sees all.
func (w *Watch) Unread() string {
	const noLog = "neither its standard output nor a server.log is a readable file"
	w.mu.Lock()
	defer w.mu.Unlock()
	hasLog := len(w.logs.files) > 0
	switch {
	case !w.isJava, hasLog && w.countersErr == nil:
		return ""
	case hasLog:
		return fmt.Sprintf("a nearly full heap: %v", w.countersErr)
	case w.countersErr == nil:
		return "full direct memory: " + noLog
	default:
		return fmt.Sprintf("a full heap or full direct memory: %v, and %s", w.countersErr, noLog)
	}
}

// Log returns the last lines of the process's log, safe to print, also after it has ended.
func (w *Watch) Log() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	var lines []string
	for _, f := range w.logs.files {
		repeated := func(line string) bool { return slices.Contains(lines, line) } // Kafka logs to its console too
		lines = append(lines, slices.DeleteFunc(f.tail(), repeated)...)
	}
	return lines
}

// Close releases the files. Nothing may be called afterwards.
func (w *Watch) Close() {
	for _, f := range w.logs.files {
		_ = f.file.Close() // only read
	}
	if w.counters != nil {
		_ = w.counters.Close() // only read
	}
}
