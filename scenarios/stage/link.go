package stage

import (
	"fmt"
	"net"

	"github.com/vishvananda/netlink"
)

// setLinksDown takes down every interface except loopback in the calling thread's network namespace.
func setLinksDown() error {
	links, err := netlink.LinkList()
	if err != nil {
		return fmt.Errorf("list the subnet's links: %w", err)
	}
	takenDown := 0
	for _, l := range links {
		if l.Attrs().Flags&net.FlagLoopback != 0 {
			continue
		}
		if err := netlink.LinkSetDown(l); err != nil {
			return fmt.Errorf("take down %s: %w", l.Attrs().Name, err)
		}
		takenDown++
	}
	if takenDown == 0 {
		return errNoLink
	}
	return nil
}
