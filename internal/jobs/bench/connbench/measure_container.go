package connbench

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// The bounds of the memory that a connection is assumed to take. The upper one covers the garbage of a TLS handshake in
// a JVM, and applies until [costSample] connections have shown their cost.
const (
	minMemoryCost = 8 << 10
	maxMemoryCost = 512 << 10
)

// containerUsage holds the last reading of the memory cgroup of one of the target's processes.
type containerUsage struct {
	machine.MemoryLimit // of the cgroup or ancestor that has the least memory free

	pid    proc.PID
	target string  // the name of the process's first target
	share  float64 // the fraction of the run's connections that the process gets
	limits func() []machine.MemoryLimit
	shared bool // the run's own clients count toward a limit

	idleFree int64   // before the run
	cost     float64 // bytes per connection

	maxHeap       int64 // 0 if the process is no JVM
	untouchedHeap int64 // the part of maxHeap that is not resident, and so not yet charged to the cgroup
	usedAtScan    int64 // when untouchedHeap was read
	scanErr       error // why it could not be read
}

// reserve returns how many bytes a run leaves free. Any process needs some for its code, and to close its connections.
// A JVM needs more until it has touched its whole heap: one garbage collection can copy all young objects to new pages.
func (c *containerUsage) reserve() int64 {
	const forAnyProcess = 32 << 20
	return min(forAnyProcess, c.Limit/4) + min(c.untouchedHeap, c.Limit/5)
}

// spare returns the free bytes beside the reserve.
func (c *containerUsage) spare() int64 { return max(0, c.Free()-c.reserve()) }

// read updates the numbers. They stay as they are if the cgroup was removed.
func (c *containerUsage) read() {
	limits := c.limits()
	if len(limits) == 0 {
		return
	}
	c.MemoryLimit = slices.MinFunc(limits, func(a, b machine.MemoryLimit) int { return cmp.Compare(a.Free(), b.Free()) })
	change := max(c.Used-c.usedAtScan, c.usedAtScan-c.Used)
	if c.maxHeap > 0 && change > c.Free()/16 {
		c.scanHeap()
	}
}

// scanHeap updates untouchedHeap, unless the process's mappings cannot be read. The kernel walks the process's page
// tables for this, which is too slow for every reading.
func (c *containerUsage) scanHeap() {
	c.usedAtScan = c.Used
	largestMapping, mappingErr := c.pid.LargestMapping()
	memory, memoryErr := c.pid.Memory()
	c.scanErr = cmp.Or(mappingErr, memoryErr)
	if c.scanErr != nil {
		return
	}
	const zgcViews = 3 // ZGC's heap is shared memory, which Java 17 maps up to three times
	sharedHeap := memory.Shared
	if sharedHeap > c.Used {
		sharedHeap /= zgcViews
	}
	c.untouchedHeap = max(0, c.maxHeap-max(largestMapping, sharedHeap))
}

// isFull reads the cgroup, and reports whether only the reserve is left.
func (c *containerUsage) isFull() bool {
	c.read()
	if c.spare() == 0 {
		c.read() // page cache that was freed in the middle of the first reading has counted as used
	}
	return c.spare() == 0
}

// room returns how many more connections a run may open that has so many already. It also updates c.cost.
func (c *containerUsage) room(connections int) int {
	switch held := float64(connections) * c.share; {
	case c.untouchedHeap > c.Free():
		c.cost = maxMemoryCost // a JVM that has reused its pages so far can move on to new ones at any time
	case held >= costSample:
		c.cost = min(max(minMemoryCost, float64(c.idleFree-c.Free())/held), maxMemoryCost)
	}
	return connectionsIn(float64(c.spare()), c.cost, c.share)
}

func (c *containerUsage) String() string {
	size := textfmt.Bytes[int64]
	return fmt.Sprintf("the cgroup of the process behind %s (%d) uses %s of its memory limit of %s, not counting "+
		"the page cache, and the last %s are a reserve", c.target, c.pid, size(c.Used), size(c.Limit), size(c.reserve()))
}

// remedy says how to make room.
func (c *containerUsage) remedy() string {
	text := "Raise that limit, or lower the JVM's maximum heap so that the whole process fits"
	switch {
	case c.maxHeap == 0:
		text = "Raise that limit to measure more"
	case c.scanErr != nil:
		text += ". Its whole heap counted as unused, so run this as root or as its user: " + c.scanErr.Error()
	case c.maxHeap == math.MaxInt64:
		text += ". That maximum is not known, which enlarges the reserve: start it with -Xmx"
	}
	if c.shared {
		text += ". brokerlab's own clients count toward the limit too"
	}
	return text
}

// guardContainer adds a process to the memory guard if its cgroup has a limit, and starts w's watch for OOM kills.
func (r *run) guardContainer(w *processWatch) {
	groups, err := machine.FindMemoryCgroups(w.pid)
	if err != nil {
		r.noteUnknown("the memory limit of the target's cgroup, which the run may reach: %v", err)
		r.options.warn("this run could fill the container of %s, whose memory limit is not known: %v", w.target, err)
	}
	w.oom = groups.WatchOOM()
	c := &containerUsage{
		pid: proc.PID(w.pid), target: w.target, share: r.options.shareOf(w.pid), limits: groups.Limits,
		shared: groups.LimitsThisProcess(), cost: maxMemoryCost,
	}
	if c.pid.IsJava() {
		c.maxHeap = cmp.Or(w.MaxHeap, math.MaxInt64)
		c.untouchedHeap = c.maxHeap
	}
	c.read()
	c.idleFree = c.Free()
	if c.Limit > 0 {
		r.memoryGuard.containers = append(r.memoryGuard.containers, c)
	}
}
