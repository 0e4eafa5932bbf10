package connbench

import (
	"os"
	"testing"
)

func TestTheKernelsSocketMemoryIsRead(t *testing.T) {
	if _, err := os.ReadFile("/proc/slabinfo"); err != nil {
		t.Skip(err)
	}
	if k, err := readKernelMemory(); err != nil || k.Slab <= 0 {
		t.Errorf("readKernelMemory() = %+v, %v, want the slabs of sockets", k, err)
	}
}
