package proc

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/prometheus/procfs"
)

// MachineCPU is the CPU time of all that runs on this machine, and how many processors it has.
func MachineCPU() (spent time.Duration, processors int, err error) {
	var stat procfs.Stat
	fs, err := procfs.NewDefaultFS()
	if err == nil {
		stat, err = fs.Stat()
	}
	if err != nil {
		return 0, 0, fmt.Errorf("read the machine's CPU time: %w", err)
	}
	c := stat.CPUTotal
	return time.Duration((c.User + c.Nice + c.System + c.IRQ + c.SoftIRQ) * float64(time.Second)), len(stat.CPU), nil
}

// BootID identifies the running kernel. Containers on one machine share it.
func BootID() (string, error) {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", fmt.Errorf("identify this machine: %w", err)
	}
	return strings.TrimSpace(string(id)), nil
}
