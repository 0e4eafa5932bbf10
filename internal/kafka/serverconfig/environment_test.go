package serverconfig

import (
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
