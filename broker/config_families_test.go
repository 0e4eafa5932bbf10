package broker_test

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/brokerlab/brokerlab/broker"
)

func TestAContainersPreferIPv4StackKeepsAWildcardListenerToIPv4(t *testing.T) {
	probe, noIPv6 := net.Listen("tcp6", "[::1]:0")
	if noIPv6 != nil {
		t.Skipf("this machine has no IPv6 loopback: %v", noIPv6)
	}
	_ = probe.Close()
	const listeners = "KAFKA_LISTENERS=PLAINTEXT://0.0.0.0:0\nKAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9092\n"
	for options, want := range map[string]string{"-Da=b": "::", "-Djava.net.preferIPv4Stack=true": "0.0.0.0"} {
		path := filepath.Join(t.TempDir(), "kafka.env")
		if err := os.WriteFile(path, []byte(listeners+"KAFKA_OPTS="+options), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg, err := broker.LoadConfig(path, []string{"log.dirs=" + t.TempDir(), "kernel.accounting=off"}, false)
		if err != nil {
			t.Fatal(err)
		}
		if got := start(t, cfg).Addr("PLAINTEXT").Addr(); got.String() != want {
			t.Errorf("with KAFKA_OPTS=%s, the listener is bound to %v, want %s", options, got, want)
		}
	}
}
