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

func TestABrokerWithoutAnEngineRefusesTheOtherNodesOfItsQuorum(t *testing.T) {
	t.Parallel()
	for configs, isRefused := range map[string]bool{
		"controller.quorum.voters=1@a:9093":                                          false,
		"controller.quorum.voters=11@a:9093":                                         true,
		"controller.quorum.voters=1@a:9093,2@b:9093":                                 true,
		"controller.quorum.voters=1@a:9093,2@b:9093 engine.bootstrap.servers=e:9092": false,
		"controller.quorum.bootstrap.servers=a:9093":                                 false,
		"controller.quorum.bootstrap.servers=a:9093 process.roles=broker":            true,
		"controller.quorum.bootstrap.servers=a:9093,b:9093":                          true,
	} {
		file := writeProperties(t, strings.ReplaceAll("node.id=1 "+configs, " ", "\n"))
		if _, err := broker.LoadConfig(file, nil, true); (err != nil) != isRefused {
			t.Errorf("LoadConfig with %s = %v, want an error: %v", configs, err, isRefused)
		}
		key, _, _ := strings.Cut(configs, "=")
		if _, err := broker.LoadConfig(file, []string{key + "="}, true); err != nil {
			t.Errorf("LoadConfig with %s and an empty %s = %v, want no error", configs, key, err)
		}
	}
}
