package kafkalog

import (
	"strings"
	"testing"
)

func TestOnlyANodesLogGetsAdviceToSwitchOnALogger(t *testing.T) {
	const (
		at       = "[2026-03-02 09:15:04,120] "
		denied   = "org.apache.kafka.common.errors.GroupAuthorizationException: Not authorized to access group: g\n"
		producer = at + "ERROR [Producer clientId=shop] Connection to node -1 (kafka.cluster.local/10.0.0.2:9092) " +
			"failed authentication due to: SSL handshake failed (org.apache.kafka.clients.NetworkClient)\n"
	)
	for text, isOfClient := range map[string]bool{
		producer: true,
		at + "ERROR Error processing message, terminating consumer process\n" + denied: true,
		denied: true,
		"% ERROR: Consumer error: Broker: Group authorization failed\n":                                           true,
		at + "INFO [BrokerServer id=1] Transition from STARTING to STARTED\n" + denied:                            false,
		"Starting\n" + at + "WARN [Consumer instanceId=a, clientId=b, groupId=c] Bootstrap broker disconnected\n": true,
		"%3|1772442904.120|FAIL|rdkafka#producer-1| [thrd:ssl://k:9092/bootstrap]: SSL handshake failed\n":        true,
		producer + at + "INFO [BrokerServer id=1] Transition from STARTING to STARTED\n":                          false,
		at + "INFO Rolled new log segment (kafka.log.LocalLog)\n" + producer:                                      false,
	} {
		_, err := Read(t.Context(), []string{"-"}, strings.NewReader(text), Options{})
		if err == nil {
			t.Fatalf("Read(%q) succeeds", text)
		}
		equal(t, text+"is called a client's", strings.Contains(err.Error(), ClientLogAdvice), isOfClient)
		equal(t, text+"gets the hint", strings.Contains(err.Error(), EnableHint(AuthorizerLogger)), !isOfClient)
	}
}
