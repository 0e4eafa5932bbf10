// Package lab implements the commands that build or inspect labs and the kernel: "lab", "check", "kafka", "kernel" and
// "doctor".
package lab
