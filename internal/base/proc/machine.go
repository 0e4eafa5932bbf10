package proc

import (
	"fmt"
	"os"
	"strings"
)

// BootID identifies the running kernel. Containers on one machine share it.
func BootID() (string, error) {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return "", fmt.Errorf("identify this machine: %w", err)
	}
	return strings.TrimSpace(string(id)), nil
}
