package netns

import (
	"fmt"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// MountsBelow returns the mount points at or below dir, as the calling thread sees them. A mount comes before the
// mounts inside it.
func MountsBelow(dir string) ([]string, error) {
	mounts, err := mountinfo.GetMounts(mountinfo.PrefixFilter(strings.TrimSuffix(dir, "/")))
	if err != nil {
		return nil, fmt.Errorf("list mounts: %w", err)
	}
	var points []string
	for _, m := range mounts {
		points = append(points, m.Mountpoint)
	}
	return points, nil
}
