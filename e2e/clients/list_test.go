package clients

import (
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// client is one real client: how it is made here, and what to know of it beside what the run finds out.
type client struct {
	// Name is the key of the client in results; also the name of its subtest.
	name string
	// Language is what people who use it write in.
	language string
	// Build makes the program and returns its command line. What cannot be had here is an unavailableError.
	build func(*workshop) ([]string, error)
	// Patience is how many times longer than others it may take for an operation, 0 is once: a client that starts many
	// processes for one.
	patience int
	// Long is whether only make test-long tries the client, unless it is named or the run is the whole matrix.
	long bool
	// NoReadCommitted is why the client cannot hide aborted records; "" where it can.
	noReadCommitted string
	// Serves is whether its program goes on with another request after one.
	serves bool
}

// leftOut is why this run does not try a client; "" where it does.
func (c client) leftOut() string {
	switch {
	case *only != "" && !slices.Contains(strings.Split(*only, ","), c.name):
		return "not named by -only"
	case *only != "" || *matrix:
		return ""
	case c.long && !kit.RunsLong():
		return "long test (each client needs several brokers): run make test-long, or set BROKERLAB_LONG=1"
	}
	return ""
}

// list has every client there is. To add one, write its program (programs/README.md) and a line here.
func list() []client {
	return []client{
		{name: "kafka-clients", language: "Java", build: javaProgram, serves: true},
		{name: "kafka-tools", language: "command line", build: kafkaTools, patience: 4, long: true},
		{name: "kcat", language: "command line", build: kcat},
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
