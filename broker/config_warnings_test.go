package broker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/brokerlab/brokerlab/broker"
)

// Each test in this file makes a warning come true, and checks that the broker still does the right thing.

func wantWarning(t *testing.T, cfg *broker.Config, part string) {
	t.Helper()
	if !slices.ContainsFunc(cfg.Warnings, func(w string) bool { return strings.Contains(w, part) }) {
		t.Errorf("Warnings = %q, want one with %s", cfg.Warnings, part)
	}
}

func TestTheJAASFileOfThisProcessReplacesAContainers(t *testing.T) {
	containers := writeProperties(t, "KafkaServer {\n "+plainEntry+`user_old="a";`+"\n};\n")
	t.Setenv("KAFKA_OPTS", "-Djava.security.auth.login.config="+writeProperties(t, jaasFile))
	cfg := loadConfig(t, "KAFKA_LISTENERS=SASL_PLAINTEXT://127.0.0.1:0\nKAFKA_SASL_ENABLED_MECHANISMS=PLAIN\n"+
		"KAFKA_OPTS=-Djava.security.auth.login.config="+containers+"\n")
	wantWarning(t, cfg, "KAFKA_OPTS")
	if got, want := fmt.Sprint(cfg.Listeners[0].Plain), "map[all:a]"; got != want {
		t.Errorf("users = %s, want %s", got, want)
	}
}

func TestAnEnvironmentWithoutVariablesLeavesTheFileInEffect(t *testing.T) {
	t.Parallel()
	cfg, err := broker.LoadEnvironmentConfig(writeProperties(t, "listeners=PLAINTEXT://127.0.0.1:0\n"+withAuthorizer), "", nil, true)
	if err != nil {
		t.Fatal(err)
	}
	wantWarning(t, cfg, "KAFKA_*")
	if cfg.Authorizer == "" || cfg.Listeners[0].Host != "127.0.0.1" {
		t.Errorf("LoadEnvironmentConfig = %+v, want the file's listener and authorizer", cfg)
	}
}

func TestAStandaloneBrokerReportsTheOneReplicaThatATopicGets(t *testing.T) {
	t.Parallel()
	cfg := configFromProperties(t, "default.replication.factor=3")
	wantWarning(t, cfg, "default.replication.factor")
	adm := kadm.NewClient(client(t, start(t, cfg).Addr("PLAINTEXT")))
	if created, err := adm.CreateTopic(testContext(t), 1, -1, nil, "default"); err != nil || created.ReplicationFactor != 1 {
		t.Errorf("CreateTopic = %+v, %v, want one replica", created, err)
	}
	if _, err := adm.CreateTopic(testContext(t), 1, 3, nil, "three"); err == nil {
		t.Error("CreateTopic with three replicas = nil, want an error")
	}
}

func TestClientKeysOfAnEngineWithoutItsServersLeaveTheBrokerStandalone(t *testing.T) {
	t.Parallel()
	cfg := configFromProperties(t, "engine.security.protocol=SSL")
	wantWarning(t, cfg, "engine.bootstrap.servers")
	adm := kadm.NewClient(client(t, start(t, cfg).Addr("PLAINTEXT")))
	if _, err := adm.CreateTopic(testContext(t), 1, 1, nil, "own"); err != nil {
		t.Errorf("CreateTopic = %v, want a topic in the broker's own engine", err)
	}
}
