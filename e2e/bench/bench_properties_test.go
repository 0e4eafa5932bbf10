package bench

import (
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// limitedProperties has its clients' listener first, where a lab would put the inter-broker listener.
const limitedProperties = `listeners=CLIENTS://kafka.invalid:443,INTERNAL://kafka.invalid:9092
listener.security.protocol.map=CLIENTS:SASL_SSL,INTERNAL:SASL_PLAINTEXT
inter.broker.listener.name=INTERNAL
sasl.enabled.mechanisms=SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512
ssl.keystore.location=/absent/kafka.p12
max.connections=12
listener.name.internal.max.connections=20
max.connections.per.ip.overrides=app.invalid:100,127.0.0.1:0
`

//nolint:paralleltest // a benchmark's verdict depends on the free CPU time
func TestABenchMeetsTheLimitsOfAFileAsItsBrokerHasThem(t *testing.T) {
	harness.NeedIdleMachine(t)
	onlyListener := limitedProperties + "listeners=INTERNAL://:9092\n"
	strimzi := strings.Replace(harness.LimitedKafkaResource, "tls: true,", "tls: true, configuration: {maxConnections: 15},", 1)
	for _, c := range []struct {
		name, file, flags, key string
		connections            int
	}{
		{"clients", limitedProperties, "", "max.connections", 12},
		{"brokers", limitedProperties, "--listener internal", "listener.name.internal.max.connections", 20},
		{"only listener", onlyListener, "", "max.connections", 12},
		{"strimzi", strimzi, "", "listener.name.tls-9093.max.connections", 15},
		{"fragment", "listeners=SSL://:1,SASL_SSL://:2\nmax.connections=${N}", "--set max.connections=9", "max.connections", 9},
	} {
		for _, target := range []string{"brokerlab", "kafka"} {
			t.Run(c.name+"-"+target, func(t *testing.T) {
				if target == "kafka" {
					kit.Long(t, "it starts Apache Kafka")
					harness.NeedKafka(t, "4.4.0")
				}
				var got struct {
					Verdict struct {
						Connections int
						Limit       struct{ Key string }
					}
				}
				args := strings.Fields("bench connections --steps 30 --timeout 5s --settle 0 " + c.flags)
				args = append(args, "--target", target, "--properties", harness.WriteFile(t, t.TempDir(), "broker", c.file))
				if target == "kafka" && c.file != strimzi {
					args = append(args, "--heap", "1g")
				}
				status := harness.DecodeRun(t, &got, args...)
				if v := got.Verdict; status != 0 || v.Limit.Key != c.key || v.Connections != c.connections {
					t.Errorf("bench = exit %d with %+v, want %s at %d", status, v, c.key, c.connections)
				}
			})
		}
	}
}

func TestABenchRefusesFlagsThatConflictWithItsFile(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	file := harness.WriteFile(t, t.TempDir(), "server.properties", limitedProperties)
	for flag, value := range map[string]string{"--save": file, "--lab": "absent", "--listener": "absent"} {
		harness.Brokerlab(t, "bench", "connections", "--properties", file, flag, value).Expect(t, 2, flag)
	}
	harness.Brokerlab(t, "bench", "connections", "--target", "brokerlab", "--service", "kafka").Expect(t, 2, "--properties")
}

func TestABenchKeepsToTheDescriptorsAndTheMemoryOfAFile(t *testing.T) {
	t.Parallel()
	bench := func(service string) (int, harness.BenchResult) {
		var got harness.BenchResult
		file := harness.WriteFile(t, t.TempDir(), "compose.yaml", service)
		args := strings.Fields("bench connections --target brokerlab --steps 400 --settle 0 --timeout 1m --properties")
		status := harness.DecodeRun(t, &got, append(args, file)...)
		return status, got
	}
	if status, got := bench(harness.LimitedComposeService); status != 0 || got.Verdict.Kind != "max" {
		t.Errorf("bench with room = exit %d with %+v, want all clients up", status, got.Verdict)
	}
	if _, got := bench(strings.Replace(harness.LimitedComposeService, "1024", "300", 1)); got.Verdict.Connections >= 300 {
		t.Errorf("verdict = %+v, want fewer connections than the file's 300 descriptors", got.Verdict)
	}
	if status, _ := bench(strings.Replace(harness.LimitedComposeService, "768m", "8m", 1)); status != 2 {
		t.Errorf("bench beyond the file's memory = exit %d, want 2", status)
	}
}

func TestAVersionThatALabCannotRunIsRefusedWithItsLine(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	file := harness.WriteFile(t, t.TempDir(), "kafka.yaml", harness.LimitedKafkaResource+"    version: 3.4.0\n")
	harness.Brokerlab(t, "bench", "connections", "--properties", file).Expect(t, 2, "kafka.yaml:10", "--target kafka")
}

func TestABenchUsesTheCipherSuitesOfAFileWithAKeyThatFits(t *testing.T) {
	t.Parallel()
	const rsa = "TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"
	type handshake struct{ CipherSuite, KeyType string }
	for _, c := range []struct {
		target, flags string
		want          handshake
	}{
		{"brokerlab", "", handshake{rsa, "rsa-2048"}},
		{"brokerlab", "", handshake{"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "ecdsa-p256"}},
		{"kafka", "--tls-key-type rsa-3072 --heap 1g", handshake{rsa, "rsa-3072"}},
	} {
		t.Run(c.target+"-"+c.want.KeyType, func(t *testing.T) {
			t.Parallel()
			if c.target == "kafka" {
				kit.Long(t, "it starts Apache Kafka")
				harness.NeedKafka(t, "4.4.0")
				harness.HoldJVMSlot(t)
			}
			file := harness.WriteFile(t, t.TempDir(), "server.properties",
				"listeners=SSL://:9093\nssl.enabled.protocols=TLSv1.2\nssl.cipher.suites="+c.want.CipherSuite)
			var got struct {
				TLS struct{ Handshakes []handshake }
			}
			args := strings.Fields("bench connections --steps 5 --warm-up 0 --settle 0 " + c.flags)
			status := harness.DecodeRun(t, &got, append(args, "--target", c.target, "--properties", file)...)
			if status != 0 || !slices.Equal(got.TLS.Handshakes, []handshake{c.want}) {
				t.Errorf("bench = exit %d with %+v, want %+v", status, got.TLS.Handshakes, c.want)
			}
		})
	}
}
