//go:build !linux

package target

import (
	"context"
	"runtime"
)

// resolveLab opens the selected lab, and records the processes of its selected nodes in s.Processes and s.Brokers. If
// any of the nodes is to receive requests, it also sets up the options for connecting to them.
func (*Selection) resolveLab(context.Context) error {
	return usage("--lab needs Linux, and this is %s: use --bootstrap-server", runtime.GOOS)
}

// EachNode needs Linux.
func (s *Selection) EachNode(ctx context.Context) ([]Node, error) { return nil, s.resolveLab(ctx) }

func findLabSubnets(string) []Subnet { return nil }

// CurrentSubnets returns nil: only Linux has labs.
func (*Selection) CurrentSubnets() []Subnet { return nil }
