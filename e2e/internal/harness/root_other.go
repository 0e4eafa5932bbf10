//go:build !linux

package harness

func rootLacks() string { return "Linux" }
