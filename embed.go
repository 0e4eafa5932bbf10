// Package brokerlab holds the files of the source tree that the brokerlab binary carries with it.
package brokerlab

import "embed"

// Files has the directory examples, without the Go module in it, and docs/lab.schema.json.
//
//go:embed examples docs/lab.schema.json
var Files embed.FS
