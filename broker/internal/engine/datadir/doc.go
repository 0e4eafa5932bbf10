// Package datadir locks the data directory of the embedded engine and repairs it before kfake loads it.
//
// It reads and rewrites files that are private to kfake, so it depends on the exact version in go.mod.
package datadir
