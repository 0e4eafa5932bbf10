package clients

import (
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// client describes one real client: how to build its program, and the facts about it that a run does not discover.
type client struct {
	// name is the client's key in the results, and the name of its subtest.
	name string
	// language is the language in which the client's users write.
	language string
	// build builds the program and returns its command line. It returns an unavailableError if a dependency is missing.
	build func(*buildEnv) ([]string, error)
	// timeoutFactor multiplies the timeout of an operation; 0 means 1. It is for a client that starts several processes
	// per operation.
	timeoutFactor int
	// long marks a client that is skipped unless long tests are enabled (`make test-long`), the -only flag names it, or
	// the -matrix flag is set.
	long bool
	// noReadCommitted is the reason why the client cannot hide aborted records, or "" if it can.
	noReadCommitted string
	// reusable is set if one process of the program can handle several requests.
	reusable bool
}

// skipReason returns why this run does not test the client, or "" if it does.
func (c client) skipReason() string {
	switch {
	case *onlyFlag != "" && !slices.Contains(strings.Split(*onlyFlag, ","), c.name):
		return "not named by -only"
	case *onlyFlag != "" || *matrixFlag:
		return ""
	case c.long && !kit.RunsLong():
		return "long test (each client needs several brokers): run make test-long, or set BROKERLAB_LONG=1"
	}
	return ""
}

// allClients returns every client. To add one, write its program (see programs/README.md) and add a line here.
func allClients() []client {
	return []client{
		{name: "kafka-clients", language: "Java", build: javaProgram, reusable: true},
		{name: "kafka-tools", language: "command line", build: kafkaToolsProgram, timeoutFactor: 4, long: true},
		{name: "kcat", language: "command line", build: kcatProgram},
		{name: "franz-go", language: "Go", build: goProgram("franz")},
		{name: "sarama", language: "Go", build: goProgram("sarama"), long: true},
		{
			name: "kafka-go", language: "Go", build: goProgram("segmentio"), long: true,
			noReadCommitted: "it accepts the isolation level, but ignores the aborted transactions that a Fetch response lists",
		},
		{name: "confluent-kafka", language: "Python", build: pythonProgram("confluent")},
		{name: "aiokafka", language: "Python", build: pythonProgram("aiokafka"), long: true},
		{name: "kafka-python", language: "Python", build: pythonProgram("kafkapython"), long: true},
		{name: "kafkajs", language: "JavaScript", build: nodeProgram("kafkajs"), long: true},
	}
}
