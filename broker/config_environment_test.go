package broker_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker"
)

func TestBitnamisVariablesReplaceTheFilesConfigsButItsDefaultsDoNot(t *testing.T) {
	t.Setenv("KAFKA_CFG_NODE_ID", "0")
	t.Setenv("KAFKA_CFG_LISTENERS", "PLAINTEXT://:9092,EXTERNAL://:9094")
	t.Setenv("KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP", "PLAINTEXT:PLAINTEXT,EXTERNAL:SASL_PLAINTEXT")
	path := filepath.Join(t.TempDir(), "server.properties")
	const text = "node.id=3\nlisteners=PLAINTEXT://:1\nsasl.enabled.mechanisms=SCRAM-SHA-512\n"
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := broker.LoadEnvironmentConfig(path, "", nil, true)
	if err != nil {
		t.Fatal(err)
	}
	if cfg.NodeID != 0 || len(cfg.Listeners) != 2 {
		t.Fatalf("node %d has the listeners %+v, want node 0 with two", cfg.NodeID, cfg.Listeners)
	}
	if external := cfg.Listeners[1]; external.Port != 9094 || len(external.Mechanisms) != 1 {
		t.Errorf("EXTERNAL = %+v, want port 9094 and the file's mechanism", external)
	}
}

func TestABrokerWithoutAnEngineWarnsOfTheOtherNodesOfItsQuorumOrRefusesThemInAContainer(t *testing.T) {
	for configs, want := range map[string]bool{
		"controller.quorum.voters=1@a:9093":                                          false,
		"controller.quorum.voters=11@a:9093":                                         true,
		"controller.quorum.voters=1@a:9093,2@b:9093":                                 true,
		"controller.quorum.voters=1@a:9093,2@b:9093 engine.bootstrap.servers=e:9092": false,
		"controller.quorum.bootstrap.servers=a:9093":                                 false,
		"controller.quorum.bootstrap.servers=a:9093 process.roles=broker":            true,
		"controller.quorum.bootstrap.servers=a:9093,b:9093":                          true,
	} {
		cfg, err := broker.LoadConfig("", strings.Fields("node.id=1 "+configs), true)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(strings.Join(cfg.Warnings, "\n"), "controller.quorum."); got != want {
			t.Errorf("warnings for %s = %q, want one about the quorum: %v", configs, cfg.Warnings, want)
		}
		if _, err := broker.LoadEnvironmentConfig("", "", strings.Fields("node.id=1 "+configs), true); (err != nil) != want {
			t.Errorf("LoadEnvironmentConfig with %s = %v, want an error: %v", configs, err, want)
		}
	}
}

func TestAContainerRefusesTheQuorumOfAVariableButNotOfItsFile(t *testing.T) {
	const voters = "1@a:9093,2@b:9093"
	file := filepath.Join(t.TempDir(), "server.properties")
	if err := os.WriteFile(file, []byte("node.id=1\ncontroller.quorum.voters="+voters), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := broker.LoadEnvironmentConfig(file, "", nil, true); err != nil {
		t.Errorf("LoadEnvironmentConfig() with the file's quorum = %v, want no error", err)
	}
	t.Setenv("KAFKA_CONTROLLER_QUORUM_VOTERS", voters)
	if _, err := broker.LoadEnvironmentConfig(file, "", nil, true); err == nil {
		t.Error("LoadEnvironmentConfig() with a variable's quorum = nil, want an error")
	}
}
