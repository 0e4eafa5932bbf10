package serverconfig

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestTheEnvironmentMayMixApachesAndBitnamisVariables(t *testing.T) {
	for name, c := range map[string]struct {
		variables, want string
		warnings        int
	}{
		"a stray variable brings no defaults": {
			"CFG_NUM_PARTITIONS=3 ADVERTISED_LISTENERS=SSL://a:1 MAX_CONNECTIONS=5 SSL_KEYSTORE_FILENAME=k",
			"advertised.listeners=SSL://a:1 listeners=SSL://0.0.0.0:1 max.connections=5 num.partitions=3 ssl.keystore.location=/etc/kafka/secrets/k", 0,
		},
		"Bitnami's listeners get its defaults": {
			"CFG_LISTENERS=SASL_PLAINTEXT://:1 AUTHORIZER_CLASS_NAME=a.B KRAFT_CLUSTER_ID=c",
			"authorizer.class.name=a.B cluster.id=c listeners=SASL_PLAINTEXT://:1 sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512", 0,
		},
		"a config that Kafka lacks": {"CFG_NODE_ID=1 ENGINE_BOOTSTRAP_SERVERS=e:1", "engine.bootstrap.servers=e:1 node.id=1", 0},
		"Apache's wins":             {"CFG_MAX_CONNECTIONS=1 MAX_CONNECTIONS=2", "max.connections=2", 1},
	} {
		t.Run(name, func(t *testing.T) {
			for entry := range strings.FieldsSeq(c.variables) {
				variable, value, _ := strings.Cut(entry, "=")
				t.Setenv("KAFKA_"+variable, value)
			}
			file, err := FromEnvironment()
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for key, s := range file.Settings {
				got = append(got, key+"="+s.Value)
			}
			slices.Sort(got)
			if strings.Join(got, " ") != c.want || len(file.Warnings) != c.warnings {
				t.Errorf("settings = %s, warnings = %q, want %s and %d warnings", got, file.Warnings, c.want, c.warnings)
			}
		})
	}
}

// linkService sets the variables that Kubernetes gives a pod for a Service with the ports tcp-clients and gossip.
func linkService(t *testing.T, name string) {
	t.Helper()
	for suffix, value := range map[string]string{
		"SERVICE_HOST": "10.96.0.7", "SERVICE_PORT": "9093", "SERVICE_PORT_TCP_CLIENTS": "9093", "SERVICE_PORT_GOSSIP": "53",
		"PORT":          "tcp://10.96.0.7:9093",
		"PORT_9093_TCP": "tcp://10.96.0.7:9093", "PORT_9093_TCP_PROTO": "tcp", "PORT_9093_TCP_PORT": "9093", "PORT_9093_TCP_ADDR": "10.96.0.7",
		"PORT_53_UDP": "udp://10.96.0.7:53", "PORT_53_UDP_PROTO": "udp", "PORT_53_UDP_PORT": "53", "PORT_53_UDP_ADDR": "10.96.0.7",
	} {
		t.Setenv(name+"_"+suffix, value)
	}
}

func TestServiceLinksAreSkippedAndConfigsThatResembleThemAreKept(t *testing.T) {
	for _, service := range []string{"KAFKA", "KAFKA_HEADLESS", "KAFKA_0", "KAFKA_CFG", "KAFKA_ENGINE", "KAFKA_SASL_KERBEROS"} {
		linkService(t, service)
	}
	want := map[string]string{
		"node.id":                    "1",
		"sasl.kerberos.service.name": "kafka",
		"advertised.port":            "9092",
		"listener.name.service.port.max.connections": "5",
		"plugin.service.host":                        "10.96.0.8",
		"plugin.service.port":                        "8080",
	}
	for key, value := range want {
		t.Setenv("KAFKA_"+strings.ToUpper(strings.ReplaceAll(key, ".", "_")), value)
	}
	expectSettings := func() {
		t.Helper()
		file, err := FromEnvironment()
		if err != nil {
			t.Fatal(err)
		}
		got := map[string]string{}
		for key, s := range file.Settings {
			got[key] = s.Value
		}
		if !maps.Equal(got, want) || len(file.Warnings) > 0 {
			t.Errorf("settings = %v, warnings = %q, want %v and no warning", got, file.Warnings, want)
		}
	}
	expectSettings()
	if unused := UnusedVariables(want); len(unused) > 0 {
		t.Errorf("UnusedVariables() = %v, want none", unused)
	}

	t.Setenv("KAFKA_PORT", "9092") // a pod's own variable replaces the link
	want["port"] = "9092"
	expectSettings()
}

// wantUnusedCriticalVariables takes the expected names, and the properties that must give them.
func wantUnusedCriticalVariables(t *testing.T, cases map[string]map[string]string) {
	t.Helper()
	for want, properties := range cases {
		if got := strings.Join(UnusedCriticalVariables(properties), " "); got != want {
			t.Errorf("UnusedCriticalVariables(%v) = %q, want %q", properties, got, want)
		}
	}
}

func TestOnlyVariablesForMissingListenersOrAMissingAuthorizerDecideWhoGetsIn(t *testing.T) {
	for _, name := range []string{
		"KAFKA_COMPRESSION_TYPE", "KAFKA_SASL_JAAS_CONFIG", "KAFKA_SSL_TRUSTSTORE_LOCATION",
		"KAFKA_LISTENERS", "KAFKA_AUTHORIZER_CLASS_NAME",
	} {
		t.Setenv(name, "x")
	}
	wantUnusedCriticalVariables(t, map[string]map[string]string{
		"KAFKA_AUTHORIZER_CLASS_NAME KAFKA_LISTENERS": {"log.dirs": "/data"},
		"KAFKA_AUTHORIZER_CLASS_NAME":                 {"listeners": "y"},
		"":                                            {"listeners": "y", "authorizer.class.name": ""},
	})
}

func TestAdvertisedListenersAndProtocolsDecideWhoGetsIn(t *testing.T) {
	t.Setenv("KAFKA_ADVERTISED_LISTENERS", "SASL_SSL://kafka:9093")
	t.Setenv("KAFKA_LISTENER_SECURITY_PROTOCOL_MAP", "PLAINTEXT:SASL_PLAINTEXT")
	wantUnusedCriticalVariables(t, map[string]map[string]string{
		"KAFKA_ADVERTISED_LISTENERS KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": nil,
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP":                            {"listeners": "PLAINTEXT://:9092"},
		"":                                                                {"listeners": "y", "listener.security.protocol.map": "z"},
	})
}

func TestARequiredClientCertificateDecidesWhoGetsIn(t *testing.T) {
	t.Setenv("KAFKA_LISTENER_NAME_OUTSIDE_SSL_CLIENT_AUTH", "required")
	t.Setenv("KAFKA_SSL_CLIENT_AUTH", "required")
	if got := UnusedCriticalVariables(map[string]string{"listeners": "SSL://:9093"}); len(got) != 2 {
		t.Errorf("UnusedCriticalVariables() = %q, want both variables", got)
	}
}

func TestVariablesThatKeepRecordsAreCriticalUnlessASynonymIsConfigured(t *testing.T) {
	t.Setenv("KAFKA_LOG_DIRS", "/data")
	t.Setenv("KAFKA_CFG_LOG_DIR", "/data")
	t.Setenv("KAFKA_LOG_RETENTION_HOURS", "-1")
	t.Setenv("KAFKA_LOG_CLEANUP_POLICY", "compact")
	wantUnusedCriticalVariables(t, map[string]map[string]string{
		"KAFKA_CFG_LOG_DIR KAFKA_LOG_CLEANUP_POLICY KAFKA_LOG_DIRS KAFKA_LOG_RETENTION_HOURS": nil,

		"KAFKA_LOG_CLEANUP_POLICY KAFKA_LOG_RETENTION_HOURS": {"log.dir": "/other"},
		"": {"log.dirs": "/data", "log.retention.ms": "1000", "log.cleanup.policy": "delete"},
	})
}
