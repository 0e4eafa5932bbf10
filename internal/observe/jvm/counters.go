package jvm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// counters are HotSpot's performance counters, which jstat reads too.
type counters struct {
	numbers map[string]int64
	texts   map[string]string
}

const (
	countersMagic   = 0xcafec0c0
	countersVersion = 2
	maxCountersSize = 2 << 20 // the largest -XX:PerfDataMemorySize
)

var errCountersFormat = errors.New("its performance counters have an unknown format")

// countersHeader follows the magic number and the byte order.
type countersHeader struct {
	Major, Minor, Accessible uint8
	Used, Overflow           uint32
	Modified                 uint64
	FirstEntry, Entries      uint32
}

// counterEntry begins a counter. Its offsets count from its own start.
type counterEntry struct {
	Length, NameOffset, Elements    uint32
	Type, Flags, Units, Variability uint8
	DataOffset                      uint32
}

// openCounters opens the file to which a JVM maps its counters.
func openCounters(pid int) (*os.File, error) {
	dir := "/proc/" + strconv.Itoa(pid)
	maps, err := os.ReadFile(dir + "/maps")
	if err != nil {
		return nil, err
	}
	for mapping := range strings.Lines(string(maps)) {
		_, name, _ := strings.Cut(strings.TrimSuffix(mapping, "\n"), " /")
		if strings.HasPrefix(path.Base(path.Dir(name)), "hsperfdata_") {
			return openRegular(dir+"/root/"+name, unix.O_NOFOLLOW)
		}
	}
	return nil, errors.New("it does not share its performance counters (-XX:+PerfDisableSharedMem, -XX:-UsePerfData, or a user ID without a name)")
}

// openRegular opens a file for reading, unless it is a pipe, a terminal or another special file.
func openRegular(name string, flags int) (*os.File, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", name)
	}
	return os.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK|flags, 0)
}

func readCounters(file *os.File) (counters, error) {
	data, err := io.ReadAll(io.NewSectionReader(file, 0, maxCountersSize))
	if err != nil {
		return counters{}, err
	}
	return parseCounters(data)
}

func parseCounters(data []byte) (counters, error) {
	const byteOrderOffset = 4
	if len(data) <= byteOrderOffset || binary.BigEndian.Uint32(data) != countersMagic {
		return counters{}, errCountersFormat
	}
	var order binary.ByteOrder = binary.LittleEndian
	if data[byteOrderOffset] == 0 {
		order = binary.BigEndian
	}
	var header countersHeader
	_, err := binary.Decode(data[byteOrderOffset+1:], order, &header)
	if err != nil || header.Major != countersVersion || int(header.FirstEntry) > len(data) {
		return counters{}, errCountersFormat
	}
	c := counters{numbers: map[string]int64{}, texts: map[string]string{}}
	rest := data[header.FirstEntry:]
	for range header.Entries {
		var entry counterEntry
		_, err := binary.Decode(rest, order, &entry)
		inside := int(entry.Length) <= len(rest) && max(entry.NameOffset, entry.DataOffset) < entry.Length
		if err != nil || !inside {
			return counters{}, errCountersFormat
		}
		name := untilZero(rest[entry.NameOffset:entry.Length])
		value := rest[entry.DataOffset:entry.Length]
		if entry.Type == 'J' && len(value) >= 8 {
			c.numbers[name] = int64(order.Uint64(value))
		} else if entry.Type == 'B' {
			c.texts[name] = untilZero(value)
		}
		rest = rest[entry.Length:]
	}
	return c, nil
}

func untilZero(data []byte) string {
	text, _, _ := bytes.Cut(data, []byte{0})
	return string(text)
}

// The counters of the collector and the generation that hold long-lived objects.
const (
	fullCollector   = "sun.gc.collector.1.name"
	fullCollections = "sun.gc.collector.1.invocations"
	oldUsed         = "sun.gc.generation.1.space.0.used"
	oldMax          = "sun.gc.generation.1.maxCapacity"
	youngMax        = "sun.gc.generation.0.maxCapacity"
)

// countsFullCollections is true for G1, the parallel and the serial collector. The others stall threads when the heap is full.
func (c counters) countsFullCollections() bool {
	name := c.texts[fullCollector]
	known := strings.Contains(name, "full collection") || name == "MSC" || name == "PSParallelCompact" // the last two in Java 11
	return known && c.numbers[oldMax] > 0
}

// maxHeap is 0 if the counters do not give it.
func (c counters) maxHeap() int64 {
	fixedGenerations := c.countsFullCollections() && !strings.HasPrefix(c.texts[fullCollector], "G1")
	if fixedGenerations {
		return c.numbers[youngMax] + c.numbers[oldMax]
	}
	return c.numbers[oldMax]
}
