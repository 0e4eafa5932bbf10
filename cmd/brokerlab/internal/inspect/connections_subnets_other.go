//go:build !linux

package inspect

// labSubnets are none: only Linux has labs.
func labSubnets(string) []labSubnet { return nil }
