//go:build linux

package command

import (
	"fmt"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

func TestLongACheckOnKafkaNeedsTheInputOfItsDedicatedController(t *testing.T) {
	testenv.Long(t, "it starts Apache Kafka twice")
	controller, broker := newLintedKafka(t, 9), newLintedKafka(t, 1)
	shared := []string{lintAuthorizer, "super.users=User:ANONYMOUS", "controller.quorum.voters=9@" + controller.controller}
	controller.start(append([]string{"process.roles=controller", "listeners=CO://" + controller.controller}, shared...)...)
	broker.start(append([]string{"process.roles=broker", fmt.Sprintf("listeners=IN://%s,OPEN://%s,APPS://%s", broker.in, broker.open, broker.apps)}, shared...)...)
	broker.awaitLog("Kafka Server started")
	const row = "User:ann,Topic,LITERAL,orders,All,Allow,*"
	broker.awaitResult("add "+row, nil, createsACL(broker.client(broker.open, ""), row))
	broker.awaitResult("ann's topic", nil, describesOrders(broker.client(broker.apps, "ann")))

	diff := "diff " + fileOfLines(t, "acls.csv", aclCSVHeader, row) + " --super-users User:ANONYMOUS --bootstrap-server " + broker.open
	brokerLog := " --log 1=" + broker.LogFile
	expectACLs(t, diff+brokerLog, 2, "does not cover controller 9")
	expectACLs(t, diff+" --connections "+writeSnapshotFile(t, "", "User:ann 127.0.0.1 kgo"), 2, "does not cover controller 9")
	expectACLs(t, diff+brokerLog+" --log 9="+controller.LogFile, 0, "PASSED")
	expectACLs(t, diff+brokerLog+" --log 9="+controller.LogFile+" --new-set super.users=", 1, "CLUSTER_ACTION on CLUSTER kafka-cluster", "BrokerHeartbeat")
}
