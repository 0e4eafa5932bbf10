// Package pushjar embeds the jar with which Apache Kafka's Java clients push their configuration to a broker
// (KIP-1324). The jar is compiled against the Kafka release that `make kafka` downloads, and tested with real clients
// in e2e/clients.
package pushjar

import _ "embed" // for go:embed

//go:generate sh -c "go run ../../dev/jargen push.jar \"${DOLLAR}{BROKERLAB_KAFKA_DIR:-../../../build/kafka}/4.4.0/libs\""

//go:embed push.jar
var jar string

// Reporters is the value of metric.reporters that enables the push. It keeps Kafka's JmxReporter, which the setting would replace.
const Reporters = "brokerlab.ConfigPush,org.apache.kafka.common.metrics.JmxReporter"

// Jar returns the jar, for the class path of an application.
func Jar() []byte { return []byte(jar) }
