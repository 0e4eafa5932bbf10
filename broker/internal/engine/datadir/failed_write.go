package datadir

import "strings"

// ReportsFailedWrite reports whether a warning of kfake is about a failed change to a file that a start reads.
func ReportsFailedWrite(text string) bool {
	isWrite := strings.HasPrefix(text, "persist ") || strings.HasPrefix(text, "delete topic ")
	isUnusedFile := strings.HasPrefix(text, "persist broker configs:") // every start of an engine removes that file
	return isWrite && !isUnusedFile
}
