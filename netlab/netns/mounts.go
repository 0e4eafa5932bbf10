package netns

import (
	"fmt"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// MountsBelow lists the mount points that the calling thread sees at or below folder, a mount before those that are in it.
func MountsBelow(folder string) ([]string, error) {
	mounts, err := mountinfo.GetMounts(mountinfo.PrefixFilter(strings.TrimSuffix(folder, "/")))
	if err != nil {
		return nil, fmt.Errorf("list mounts: %w", err)
	}
	var below []string
	for _, m := range mounts {
		below = append(below, m.Mountpoint)
	}
	return below, nil
}
