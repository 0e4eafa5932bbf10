package command

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// completedRequest returns a line of Kafka's request log, for a request from 10.0.0.7.
func completedRequest(user, clientID string, api kmsg.Key, version int, body string) string {
	id, _ := json.Marshal(clientID) //nolint:errchkjson // encoding a string cannot fail
	return fmt.Sprintf(`[2025-03-01 10:00:00,000] DEBUG Completed request:{"isForwarded":false,"requestHeader":{"requestApiKey":%d,"requestApiVersion":%d,`+
		`"correlationId":4,"clientId":%s},"request":{%s},"response":{},"connection":"10.0.0.1:9092-10.0.0.7:59894-0","principal":"User:%s",`+
		`"listener":"APPS","clientInformation":{"softwareName":"librdkafka","softwareVersion":"2.0.2"}} (kafka.request.logger)`, api, version, id, body, user)
}

func allowedCheck(user, operation, resource, request string) string {
	return fmt.Sprintf("[2025-03-01 10:00:00,000] DEBUG Principal = User:%s is Allowed operation = %s from host = 10.0.0.8 on resource = %s "+
		"for request = %s with resourceRefCount = 1 based on rule DefaultAllow (kafka.authorizer.logger)", user, operation, resource, request)
}

func TestARequestLogListsEachApplication(t *testing.T) {
	t.Parallel()
	line := "clients --log " + fileOfLines(t, "request.log",
		completedRequest("alice", "shop", kmsg.Metadata, 12, `"topics":[{"name":"orders"},{"name":"prices"}]`),
		completedRequest("alice", "shop", kmsg.Produce, 7, `"topicData":[{"name":"orders"}]`),
		completedRequest("bob", "billing", kmsg.JoinGroup, 5, `"groupId":"invoices"`),
		completedRequest("broker", "1", kmsg.UpdateMetadata, 8, ""))
	expectConnections(t, line, 0, "principal User:alice client ID shop software librdkafka 2.0.2 addresses 10.0.0.7 listeners APPS produces orders "+
		"describes prices requests Produce v7, Metadata v12", "groups invoices", "2 applications.", "Logs: 2025-03-01 10:00:00", "!User:broker")
	expectConnections(t, line+" --format json", 0, `"topics": { "describes": [ "prices" ], "produces": [ "orders" ] }`, `"notUnderstood": 0`, "!outcome")
	expectConnections(t, line+" --principal User:bob", 0, "billing", "!shop")
	expectConnections(t, line+" --client-address 10.0.0.0/24 --listener apps --software librdkafka/2.0.2", 0, "2 applications.")
	for _, filter := range []string{"--client-address 10.0.0.1", "--listener OTHER", "--software sarama"} {
		expectConnections(t, line+" "+filter, 0, "0 applications.")
	}
	for _, flag := range []string{"--lab=x", "--bootstrap-server=127.0.0.1:1", "--group-by=address", "--protocol=SSL", "--node=1", "--limit=1"} {
		expectConnections(t, line+" "+flag, 2, "cannot be used together")
	}
	expectConnections(t, line+" --client-address 10.0.0", 2, "invalid IP address")
}

func TestRequestLogNamesAreEscapedAndFitTheTable(t *testing.T) {
	t.Parallel()
	name := strings.Repeat("x", 300) + "\x1b[2J\nprincipal"
	got := run(t, "brokerlab", "connections", "clients", "--log", fileOfLines(t, "request.log", completedRequest("alice", name, kmsg.Metadata, 12, "")))
	expectOutput(t, "clients --log", got, 0, `\x1b[2J\nprincipal`, "!\x1b")
	for line := range strings.SplitSeq(got.out, "\n") {
		if textfmt.Width(line) > textfmt.TableWidth {
			t.Errorf("a line has %d columns, want at most %d: %s", textfmt.Width(line), textfmt.TableWidth, line)
		}
	}
}

func TestAnAuthorizerLogListsPrincipals(t *testing.T) {
	t.Parallel()
	line := "clients --log " + fileOfLines(t, "authorizer.log",
		allowedCheck("alice", "WRITE", "Topic:LITERAL:hardcode", "InitProducerId"), allowedCheck("alice", "WRITE", "Topic:LITERAL:orders", "Produce"),
		allowedCheck("alice", "READ", "Group:LITERAL:g", "JoinGroup"), allowedCheck("alice", "READ", "Group:LITERAL:g", "Heartbeat"))
	expectConnections(t, line, 0, "principal User:alice addresses 10.0.0.8 produces orders groups g 1 application.", "need kafka.request.logger")
	for _, flag := range []string{"--upgrade-to 4.4.0", "--software librdkafka"} {
		expectConnections(t, line+" "+flag, 2, "kafka.request.logger=DEBUG", "4 lines")
	}
}

func TestAnUpgradePassesOnlyIfTheLogsShowNoRefusedRequest(t *testing.T) {
	t.Parallel()
	current, old := completedRequest("alice", "shop", kmsg.Produce, 3, ""), completedRequest("alice", "shop", kmsg.Produce, 2, "")
	join := completedRequest("bob", "billing", kmsg.JoinGroup, 1, "")
	check := func(flags string, lines []string, code int, texts ...string) {
		t.Helper()
		expectConnections(t, "clients --log "+fileOfLines(t, "kafka.log", lines...)+" --upgrade-to "+flags, code, texts...)
	}
	check("4.4", []string{current, join}, 0, "Kafka 4.4.0 accepts the request versions of 2 applications. This holds for these logs only. Logs:")
	check("4.4.0", []string{current, old, join}, 1, "requests Produce v2/v3 refused Produce v2 (needs v3)", "would refuse 1 of 2 applications", "!billing")
	check("4.4.0 --format json", []string{old}, 1, `"oldestAccepted": 3`, `"outcome": "failed"`)
	check("4.0.0", []string{join}, 1, "JoinGroup v1 (needs v2)")
	check("4.0.1", []string{join}, 0)
	check("4.4.0", []string{current, completedRequest("broker", "1", kmsg.BrokerHeartbeat, 1, "")}, 0, "of 1 application.", "not listed: 1 client ")
	check("4.4.0 --principal User:alice", []string{current, completedRequest("broker", "1", kmsg.LeaderAndISR, 7, "")}, 2, "migrate to KRaft first")
	elsewhere := allowedCheck("alice", "WRITE", "Topic:LITERAL:legacy", "Produce")
	check("4.4.0", []string{current, elsewhere}, 2, "in no request log from 10.0.0.8")
	check("4.4.0", []string{current, strings.Replace(elsewhere, "10.0.0.8", "10.0.0.7", 1)}, 0, "of 1 application.")

	check("4.4.0", []string{current, old[:200]}, 2, "Inconclusive", "1 line could not be understood")
	check("4.4.0", []string{old, old[:200]}, 1, "1 line could not be understood")
	check("4.4.0", []string{current, allowedCheck("carol", "WRITE", "Topic:LITERAL:orders", "Produce")}, 2, "User:carol is in an authorizer log, but in no request log")
	check("4.4.0 --principal User:nobody", []string{current}, 2, "no selected application")
	check("4.4.0", []string{completedRequest("broker", "1", kmsg.BrokerHeartbeat, 1, "")}, 2, "no selected application")
	check("4.4.0", []string{strings.Replace(completedRequest("alice", "shop", kmsg.CreateTopics, 7, ""), `"isForwarded":false`, `"isForwarded":true`, 1)}, 2, "no selected application")
	check("4.4.0 --log 2="+fileOfLines(t, "2.log", strings.Replace(elsewhere, "10.0.0.8", "10.0.0.7", 1)), []string{current}, 2, "node 2 has no request log")
	check("4.4.0 --log 2="+fileOfLines(t, "2.log", join), []string{current}, 0)
	check("4.5", []string{current}, 2, `Kafka "4.5" are not known`)
	expectConnections(t, "clients --upgrade-to 4.4.0", 2, "--upgrade-to needs --log")
}

func TestAnInterNodeRequestDoesNotHideAProducerOrAGroupMember(t *testing.T) {
	t.Parallel()
	line := "clients --format json --log " + fileOfLines(t, "request.log",
		completedRequest("alice", "shop", kmsg.Produce, 7, `"topicData":[{"name":"orders"}]`), completedRequest("alice", "shop", kmsg.Vote, 0, ""),
		completedRequest("bob", "billing", kmsg.JoinGroup, 5, `"groupId":"invoices"`), completedRequest("bob", "billing", kmsg.Vote, 0, ""),
		completedRequest("broker", "raft", kmsg.Vote, 0, ""))
	expectConnections(t, line, 0, "shop", "billing", "!raft", `"hiddenNodeClients": 1`)
}

func TestATopicThatIsKnownOnlyByIDIsMarked(t *testing.T) {
	t.Parallel()
	log := fileOfLines(t, "request.log", completedRequest("alice", "shop", kmsg.Fetch, 15, `"topics":[{"topicId":"VIDdW67BQL-ujt4b029cCQ"}]`))
	expectConnections(t, "clients --log "+log, 0, "consumes id:VIDdW67BQL-ujt4b029cCQ")
}
