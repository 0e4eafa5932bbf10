package broker_test

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker"
)

func threadConfigs() []string {
	return []string{"num.io.threads", "num.network.threads", "listener.name.plaintext.num.network.threads"}
}

func TestAThreadCountAboveTheLimitIsRefusedWithItsLine(t *testing.T) {
	t.Parallel()
	for _, key := range threadConfigs() {
		loadConfig(t, key+"=4096")
		_, err := broker.LoadConfig(writeProperties(t, "node.id=1\n"+key+"=4097"), nil, true)
		if problem, ok := errors.AsType[*broker.PropertyError](err); !ok || problem.Key != key || problem.Where != "server.properties:2" {
			t.Errorf("LoadConfig with %s=4097 = %v, want a problem with that key in line 2", key, err)
		}
	}
}

func TestAKafkaNodesThreadCountsHaveTheLimitToo(t *testing.T) {
	t.Parallel()
	for _, key := range append(threadConfigs(), "num.replica.fetchers", "background.threads", "num.recovery.threads.per.data.dir") {
		for value, isRefused := range map[string]bool{"4096": false, "4097": true} {
			_, err := broker.CheckKafkaProperties(map[string]string{key: value}, []string{"PLAINTEXT"}, func(string) string { return "" })
			if (err != nil) != isRefused {
				t.Errorf("CheckKafkaProperties(%s=%s) = %v, want an error: %t", key, value, err, isRefused)
			}
		}
	}
}

func TestDoublingAThreadCountEndsAtTheLimit(t *testing.T) {
	t.Parallel()
	for _, key := range threadConfigs() {
		if err := broker.CheckAlteration(map[string]string{key: "2048"}, map[string]string{key: "4096"}); err != nil {
			t.Errorf("CheckAlteration of %s to 4096 = %v, want no error", key, err)
		}
		if broker.CheckAlteration(map[string]string{key: "4096"}, map[string]string{key: "4097"}) == nil {
			t.Errorf("CheckAlteration of %s to 4097 = nil, want an error", key)
		}
	}
	r := dial(t, start(t, configFromProperties(t, "num.io.threads=2048")).Addr("PLAINTEXT"))
	mustAlter(r, "1", map[string]*string{"num.io.threads": new("4096")})
	for _, configs := range []map[string]*string{
		{"num.io.threads": new("4097")},
		{"listener.name.later.num.network.threads": new("4097")}, // Kafka does not check a listener that is added later
	} {
		if code, message := alterBrokerConfigs(r, "1", configs); code != kerr.InvalidRequest.Code {
			t.Errorf("altering a count to 4097 = %d, %s, want INVALID_REQUEST", code, message)
		}
	}
}

func TestAStoredThreadCountAboveTheLimitIsSkipped(t *testing.T) {
	t.Parallel()
	bootstrap, log, _ := startEngine(t, broker.EngineConfig{Listen: engineHost + ":0", Metadata: engineHost + ":0"})
	first, _ := startStoppable(t, proxyConfig(t, 1, bootstrap, log))
	r := dial(t, first.Addr("PLAINTEXT"))
	// This broker's own counts hide the cluster-wide ones from its checks.
	mustAlter(r, "1", map[string]*string{"num.io.threads": new("8"), "num.network.threads": new("1")})
	mustAlter(r, "", map[string]*string{"num.io.threads": new("4097"), "num.network.threads": new("4097")})
	var logged searchableLog
	startStoppable(t, proxyConfig(t, 2, bootstrap, log), broker.WithLog(slog.New(slog.NewTextHandler(&logged, nil))))
	for _, key := range []string{"num.io.threads", "num.network.threads"} {
		if !logged.has(key) {
			t.Errorf("the log does not name %s as skipped", key)
		}
	}
}
