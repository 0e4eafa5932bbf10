//go:build !linux

package aclsource

import "fmt"

func (c candidate) brokerProperties() (map[string]string, error) {
	return nil, fmt.Errorf("reading the broker settings of the lab file %s needs Linux: pass them with --properties", c.name())
}
