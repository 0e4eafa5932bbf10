package lab

import (
	"fmt"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

func TestTheBrokerReadsKafkaVariablesOrNamesThemAsUnused(t *testing.T) {
	address := fmt.Sprint("127.0.0.1:", kit.FreePort())
	other := fmt.Sprint("127.0.0.1:", kit.FreePort())
	t.Setenv("KAFKA_NODE_ID", "7")
	t.Setenv("KAFKA_LISTENERS", "PLAINTEXT://"+address)
	t.Setenv("KAFKA_MAX_CONNECTIONS", "50")
	t.Setenv("KAFKA_HEAP_OPTS", "-Xmx1g")
	file := harness.WriteFile(t, t.TempDir(), "server.properties", "node.id=3\nmax.connections.per.ip=40\n")
	harness.Start(t, "broker", "--from-env", "--properties", file, "--set", "max.connections=60")
	var configs harness.Result
	kit.Eventually(t, "the broker has the ID 7", func() bool {
		configs = harness.Brokerlab(t, "configs", "--bootstrap-server", address, "--describe", "--all", "--broker", "7")
		return configs.Code == 0
	})
	for _, config := range []string{" max.connections=60 ", " max.connections.per.ip=40 "} {
		if !strings.Contains(configs.Stdout, config) {
			t.Errorf("configs = %+v, want %q", configs, config)
		}
	}

	without := harness.Start(t, "broker", "--set", "listeners=PLAINTEXT://"+other, "--set", "max.connections=50")
	kit.Eventually(t, "the broker names the unused variables", func() bool {
		return strings.Contains(without.Log.String(), "--from-env: KAFKA_LISTENERS, KAFKA_NODE_ID\"")
	})
	kit.Eventually(t, "the broker listens where its config says, not its variable", func() bool {
		return harness.Brokerlab(t, "limits", "show", "--bootstrap-server", other).Code == 0
	})

	got := harness.BrokerlabWith(t, []string{"KAFKA_NODE_ID=seven"}, "broker", "--from-env")
	if got.Code != 2 || !strings.Contains(got.Stderr, "KAFKA_NODE_ID") {
		t.Errorf("broker with an invalid variable = %+v, want exit 2 and its name", got)
	}
}

func TestAnAdvertisedListenerDoesNotReplaceTheListenersOfTheFile(t *testing.T) {
	address := fmt.Sprint("127.0.0.1:", kit.FreePort())
	t.Setenv("KAFKA_ADVERTISED_LISTENERS", "PLAINTEXT://"+address)
	b := harness.Start(t, "broker", "--from-env", "--properties", harness.WriteFile(t, t.TempDir(), "server.properties", "listeners=PLAINTEXT://"+address))
	kit.Eventually(t, "the broker listens only on loopback", func() bool { return strings.Contains(b.Log.String(), "address="+address) })
}

func TestTheBrokerRefusesVariablesThatItWouldNotApply(t *testing.T) {
	t.Parallel()
	listeners := fmt.Sprint("KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:", kit.FreePort())
	for _, c := range []struct{ variable, flags, named string }{
		{"KAFKA_AUTHORIZER_CLASS_NAME=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "", "--from-env"},
		{"KAFKA_NODE_ID=1", "--set node.id=1", "KAFKA_LISTENERS"},
		{"KAFKA_CFG_AUTHORIZER_CLASS_NAME=a.B", "--set listeners=PLAINTEXT://127.0.0.1:0", "KAFKA_CFG_AUTHORIZER_CLASS_NAME"},
		{"KAFKA_CONTROLLER_QUORUM_VOTERS=1@a:9093,2@b:9093", "--from-env", "KAFKA_CONTROLLER_QUORUM_VOTERS"},
		{"KAFKA_CONTROLLER_QUORUM_VOTERS=2@b:9093", "--from-env", "KAFKA_CONTROLLER_QUORUM_VOTERS"},
		{"KAFKA_LOG_DIRS=" + t.TempDir(), "--set listeners=PLAINTEXT://127.0.0.1:0", "KAFKA_LOG_DIRS"},
		{"KAFKA_CREATE_TOPIC_POLICY_CLASS_NAME=com.example.Mine", "--from-env", "create.topic.policy.class.name"},
	} {
		got := harness.BrokerlabWith(t, []string{listeners, c.variable}, strings.Fields("broker "+c.flags)...)
		if got.Code != 2 || !strings.Contains(got.Stderr, c.named) {
			t.Errorf("broker %s with %s = %+v, want exit 2 and %s", c.flags, c.variable, got, c.named)
		}
	}
}
