package kafkalog

import (
	"regexp"
	"slices"
)

// ClientLogAdvice follows the name of a client's log. It replaces [EnableHint], because no level of a broker's logger
// adds anything to that file.
const ClientLogAdvice = "is a client's log: give the broker's server.log for failed logins, or its " +
	authorizerFile + " for ACLs"

var (
	// clientLine matches the log contexts of the Java clients, the lines of librdkafka, and the errors
	// with which client libraries report a denial.
	clientLine = regexp.MustCompile(`\[(?:Producer|Consumer|ShareConsumer|AdminClient|Worker) (?:clientId|instanceId)=` +
		`|%\d\|\d+\.\d+\|[A-Z]+\|` +
		`|(?:Group|Topic|TransactionalId)Authorization(?:Exception|Failed)|Not authorized to access ` +
		`|(?:GROUP|TOPIC|TRANSACTIONAL_ID)_AUTHORIZATION_FAILED|(?:Group|Topic|Cluster) authorization failed`)
	// nodeLine matches the log contexts and classes of brokers and controllers.
	nodeLine = regexp.MustCompile(`\[(?:\w+Server|Broker|Controller|Raft|Replica|GroupCoordinator)\w* ` +
		`|kafka\.(?:server|log|cluster|coordinator|controller|network|raft|storage)[a-z.]*\.[A-Z]`)
)

// writers records who wrote the messages of a file. A broker's log can have those of a client too, such as its metrics
// reporter.
type writers struct{ client, node bool }

func (w *writers) read(line string) {
	w.node = w.node || nodeLine.MatchString(line)
	w.client = w.client || !w.node && clientLine.MatchString(line)
}

// isOfClient reports whether the file is the log of a client, and not of a broker or controller.
func (f File) isOfClient() bool { return f.writers.client && !f.writers.node && f.Entries() == 0 }

// clientLog returns the name of a client's log if no file is a node's, or else "".
func clientLog(files []File) string {
	isOfNode := func(f File) bool { return f.writers.node || f.Entries() > 0 }
	i := slices.IndexFunc(files, File.isOfClient)
	if i < 0 || slices.ContainsFunc(files, isOfNode) {
		return ""
	}
	return files[i].Name
}
