// Package requestlog recognizes the entries of Apache Kafka's request log. They hold credentials, such as salted SCRAM
// passwords, so code that copies a broker's log into a message or a report leaves them out.
package requestlog

import "strings"

const (
	// Logger is the name of the request log's logger.
	Logger = "kafka.request.logger"
	// Mark begins the message of each entry.
	Mark = "Completed request:"
)

// Remove returns a log, or a part of one, without the entries of the request log. It also recognizes an entry whose
// beginning is cut off, by the logger's name that Kafka's layout puts at the end.
func Remove(log string) string {
	var kept strings.Builder
	for line := range strings.Lines(log) {
		if !strings.Contains(line, Mark) && !strings.Contains(line, "("+Logger+")") {
			kept.WriteString(line)
		}
	}
	return kept.String()
}
