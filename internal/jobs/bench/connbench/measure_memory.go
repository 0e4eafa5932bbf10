package connbench

import (
	"context"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/internal/observe/jvm"
)

// UsualMemoryFrom is a value of [Options.MemoryFrom]. A smaller step grows a process by no more than its memory varies.
const UsualMemoryFrom = 1000

// measuresMemoryAt reports whether a step with so many connections has memory figures.
func (r *run) measuresMemoryAt(connections int) bool { return connections >= r.options.MemoryFrom }

// readMemory reads the memory of the target's processes and of the kernel's sockets. With withHeap and
// [Options.Collect], it first collects the garbage of JVMs. It returns nil if the target's memory cannot be read.
func (r *run) readMemory(ctx context.Context, withHeap bool) *Memory {
	pids := r.result.Target.PIDs
	if len(pids) == 0 {
		return nil
	}
	m := &Memory{}
	if withHeap && r.options.Collect {
		m.Heap = r.readLiveHeap(ctx, pids)
	}
	for _, pid := range pids {
		process, err := proc.PID(pid).Memory()
		if err != nil {
			r.noteUnknown("memory of the target: %v", err)
			return nil
		}
		m.Resident += process.Resident
		m.Growing += process.Growing
	}
	if r.isProxied() {
		return m
	}
	kernel, err := readKernelMemory()
	if err != nil {
		r.noteUnknown("kernel memory: %v", err)
		return m
	}
	m.Kernel = &kernel
	return m
}

// readLiveHeap runs a full garbage collection in each JVM, and returns the sum of their live heaps. It returns nil if a
// process is no JVM, or if a heap cannot be read.
func (r *run) readLiveHeap(ctx context.Context, pids []int) *int64 {
	var sum int64
	heapsRead := 0
	for _, pid := range pids {
		if !proc.PID(pid).IsJava() {
			continue
		}
		live, err := jvm.LiveHeap(ctx, pid)
		if err != nil {
			r.noteUnknown("live heap of the target: %v", err)
			continue
		}
		sum += live
		heapsRead++
	}
	if heapsRead < len(pids) {
		return nil
	}
	return &sum
}

// settledMemory starts a phase, and returns the target's memory once it has not fallen for [Options.Settle]. Processes
// give pages back some time after a burst. It returns nil if Settle is 0, or if the memory cannot be read.
func (r *run) settledMemory(ctx context.Context, phase string) *Memory {
	const (
		noticeableFall = 64 << 10 // bytes
		timeout        = 30 * time.Second
	)
	if r.options.Settle == 0 || len(r.result.Target.PIDs) == 0 {
		return nil
	}
	r.startPhase(phase, 0)
	lowest := r.readMemory(ctx, true)
	if lowest == nil {
		return nil
	}
	start := time.Now()
	lastFall := start
	for wait.Sleep(ctx, sampleEvery) == nil {
		now := r.readMemory(ctx, false)
		if now == nil {
			return nil
		}
		now.Heap = lowest.Heap
		if now.Growing < lowest.Growing-noticeableFall {
			lowest = now
			lastFall = time.Now()
		}
		if time.Since(lastFall) > r.options.Settle || time.Since(start) > timeout {
			return now
		}
	}
	return lowest
}

// setBytesPerConnection divides the growth of memory since the baseline by the connections opened since then.
func (s *Step) setBytesPerConnection(baseline *Memory, connections int) {
	if baseline == nil || connections <= 0 {
		return
	}
	perConnection := func(before, after int64) *float64 {
		if after <= before { // the target gave back older memory, which hides the cost of the connections
			return nil
		}
		return new(float64(after-before) / float64(connections))
	}
	if s.Storm != nil {
		s.StormBytes = perConnection(baseline.Growing, s.Storm.Growing)
	}
	if s.Settled == nil {
		return
	}
	s.SettledBytes = perConnection(baseline.Growing, s.Settled.Growing)
	if s.Settled.Heap != nil && baseline.Heap != nil {
		s.HeapBytes = perConnection(*baseline.Heap, *s.Settled.Heap)
	}
	if s.Settled.Kernel != nil && baseline.Kernel != nil {
		if bytes, ok := s.Settled.Kernel.perConnection(baseline.Kernel, connections); ok {
			s.KernelBytes = &bytes
		}
	}
}
