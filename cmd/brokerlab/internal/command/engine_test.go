//go:build linux

package command

import (
	"strings"
	"testing"
)

func TestEngineWithInvalidFlagsExitsWithTwo(t *testing.T) {
	for want, args := range map[string]string{
		"invalid --nodes 0 (allowed: 1 to 1000)":                     "--nodes 0",
		`--listen: invalid address "9192"`:                           "--listen 9192",
		`--listen: invalid address "[::1]:http"`:                     "--listen [::1]:http",
		"--listen 127.0.0.1:65534: the nodes need the next 3 ports":  "--listen 127.0.0.1:65534",
		"--listen :9192: brokers cannot connect to a wildcard":       "--listen :9192",
		"--metadata 0.0.0.0:1: brokers cannot connect to a wildcard": "--metadata 0.0.0.0:1",
		"already use ports 20650 to 20653":                           "--listen 127.0.0.1:20650 --metadata 127.0.0.1:20653",
		"--set number 1":                                             "--set a",
	} {
		got := run(t, append([]string{"brokerlab", "engine"}, strings.Fields(args)...)...)
		if got.code != 2 || !strings.Contains(got.errout, want) {
			t.Errorf("engine %s = exit %d %q, want 2 and %q", args, got.code, got.errout, want)
		}
	}
}
