package jvm

import "testing"

func TestSizesAreReadFromTheFlags(t *testing.T) {
	const heap = "-XX:MaxHeapSize=268435456 -XX:SoftMaxHeapSize=1 "
	for flags, want := range map[string]Sizes{
		"-XX:G1HeapRegionSize=1048576 " + heap + "-XX:+UseG1GC": {
			MaxHeap: 256 << 20, MaxDirect: 256 << 20, Region: 1 << 20,
		},
		"-XX:MaxDirectMemorySize=25165824 " + heap + "-XX:+UseZGC": {MaxHeap: 256 << 20, MaxDirect: 24 << 20},
		"-XX:G1HeapRegionSize=1048576 " + heap + "-XX:+UseZGC":     {MaxHeap: 256 << 20, MaxDirect: 256 << 20},
	} {
		if got := parseSizes("4711:\n" + flags + " \n"); got != want {
			t.Errorf("parseSizes(%q) = %+v, want %+v", flags, got, want)
		}
	}
}
