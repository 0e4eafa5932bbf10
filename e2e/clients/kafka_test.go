package clients

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// With -kafka the tests run against Apache Kafka. It needs additional properties for KRaft, and its metrics are not
// read.

// kafkaResults records whether an operation worked against Apache Kafka, by client, transport and operation. It has
// only the combinations that were tested.
type kafkaResults map[string]map[string]map[string]bool

// kafkaResultsFile stores the kafkaResults. A run with -kafka and -update adds its results to the file.
const kafkaResultsFile = "testdata/kafka.json"

func readKafkaResults(t *testing.T) kafkaResults {
	t.Helper()
	content, err := os.ReadFile(kafkaResultsFile)
	if err != nil {
		t.Fatal(err)
	}
	cells := kafkaResults{}
	if err := json.Unmarshal(content, &cells); err != nil {
		t.Fatalf("read %s: %v", kafkaResultsFile, err)
	}
	return cells
}

// allFailed reports whether at least one of the operations in ops was tested against Kafka over tr, and none of them
// worked. If ops is empty, it considers all of the client's operations.
func (k kafkaResults) allFailed(client string, tr transport, ops ...string) bool {
	tried := 0
	for op, works := range k[client][tr.String()] {
		if len(ops) > 0 && !slices.Contains(ops, op) {
			continue
		}
		if works {
			return false
		}
		tried++
	}
	return tried > 0
}

// updateKafkaResults adds the results of a run against Apache Kafka to kafkaResultsFile, and regenerates the page.
func (r *runResults) updateKafkaResults(t *testing.T) {
	t.Helper()
	cells := readKafkaResults(t)
	for _, c := range r.Clients {
		for tr, ops := range c.Cells {
			worksByOperation := map[string]bool{}
			for op, cell := range ops {
				if cell.Unsupported == "" {
					worksByOperation[op] = cell.Works
				}
			}
			if cells[c.Client] == nil {
				cells[c.Client] = map[string]map[string]bool{}
			}
			cells[c.Client][tr] = worksByOperation
		}
	}
	writeJSON(t, kafkaResultsFile, cells)
	readResults(t).writePage(t)
}

// kafkaOnlyProperties returns the properties that Apache Kafka needs in addition to brokerlab's.
func kafkaOnlyProperties() []string {
	return []string{
		"process.roles=broker,controller", "controller.listener.names=CONTROLLER", "sasl.mechanism.controller.protocol=PLAIN",
		"sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.controller.sasl.enabled.mechanisms=PLAIN",
		`listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required ` +
			`username="admin" password="` + password + `" user_admin="` + password + `";`,
		"offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1", "transaction.state.log.replication.factor=1",
		"transaction.state.log.min.isr=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.replication.factor=1",
		"share.coordinator.state.topic.min.isr=1",
	}
}

// kafkaCommand returns the command line that runs a main class of Apache Kafka.
func kafkaCommand(t *testing.T, class string, args ...string) []string {
	t.Helper()
	logConfig := filepath.Join(repoRoot(), "e2e", "clients", "testdata", "kafka-log4j2.properties")
	options := append(kit.QuickJVM(), "-Xmx512m", "-Dlog4j2.configurationFile="+logConfig)
	return kit.NeedKafka(t, kafkaVersion).Command(options, class, args...)
}
