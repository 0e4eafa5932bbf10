//go:build !linux

package fidelity

import "os/exec"

// killOnParentExit does nothing, because only Linux supports it.
func killOnParentExit(*exec.Cmd) {}
