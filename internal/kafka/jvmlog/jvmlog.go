// Package jvmlog selects the end of a JVM's output for a message.
package jvmlog

import (
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/requestlog"
)

// stackFrame matches the indented "at" and "... 5 more" lines of a stack trace, but not its "Caused by" lines.
var stackFrame = regexp.MustCompile(`^\s+(at \S|\.{3} \d+ )`)

// Tail returns up to count of the last lines of a log. It leaves out blank lines, the frames of stack traces, and the
// entries of Kafka's request log. If the lines of Kafka's shutdown would hide its fatal error, they begin at that error.
func Tail(log string, count int) []string {
	var lines []string
	for line := range strings.Lines(requestlog.Remove(log)) {
		if strings.TrimSpace(line) != "" && !stackFrame.MatchString(line) {
			lines = append(lines, strings.TrimRight(line, "\r\n"))
		}
	}
	first := max(0, len(lines)-count)
	isFatal := func(line string) bool { return strings.Contains(line, "ERROR Exiting Kafka due to fatal exception") }
	if fatal := slices.IndexFunc(lines[:first], isFatal); fatal >= 0 {
		first = fatal
	}
	return lines[first:min(first+count, len(lines))]
}
