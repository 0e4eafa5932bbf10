package jvm

import (
	"errors"
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// What a JVM must have left for the agent. Most of it is for Kafka: G1 allocates in whole regions, and collects into new ones.
const (
	containerRoom = 32 << 20
	heapRoom      = 8 << 20
)

// ErrNoRoom is wrapped by the error of [CheckRoom].
var ErrNoRoom = errors.New("too little memory for the agent")

// CheckRoom returns an error if loading or running the agent could take the last of a JVM's memory, in its heap or in
// its cgroup. It does not touch the JVM. What cannot be read passes.
func CheckRoom(pid int) error {
	if !proc.PID(pid).IsJava() {
		return nil
	}
	groups, _ := machine.FindMemoryCgroups(pid)
	for _, memory := range groups.Limits() {
		if memory.Free() < containerRoom {
			return fmt.Errorf("%w: process %d has %s left below its cgroup's limit of %s and needs %s, because the kernel kills "+
				"a broker at that limit", ErrNoRoom, pid, textfmt.Bytes(memory.Free()), textfmt.Bytes(memory.Limit), textfmt.Bytes(containerRoom))
		}
	}
	return checkHeap(pid)
}

// checkHeap judges only G1, which is Kafka's default. Other collectors fill the old generation with garbage in normal operation.
func checkHeap(pid int) error {
	file, err := openCounters(pid)
	if err != nil {
		return nil // a JVM need not share its counters
	}
	defer file.Close() //nolint:errcheck // only read

	c, _ := readCounters(file) // counters of an unknown format name no collector
	if !strings.HasPrefix(c.texts[fullCollector], "G1") {
		return nil
	}
	size := c.numbers[oldMax]
	free, needed := size-c.numbers[oldUsed], max(heapRoom, int64(float64(size)*(1-fullShare)))
	if size > 0 && free < needed {
		return fmt.Errorf("%w: process %d has %s left in its heap of %s and needs %s, because a listing could end in an "+
			"OutOfMemoryError", ErrNoRoom, pid, textfmt.Bytes(free), textfmt.Bytes(size), textfmt.Bytes(needed))
	}
	return nil
}
