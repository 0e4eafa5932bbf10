package serverconfig_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/dev/testenv/testkafka"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

const plainProperties = "listeners=PLAINTEXT://:9092\nmax.connections=100\n"

func composeOfImage(image string) string {
	return "services:\n  kafka:\n    image: " + image + "\n    environment:\n      KAFKA_LISTENERS: PLAINTEXT://:9092\n"
}

func strimziOfRelease(version string) string {
	return "apiVersion: kafka.strimzi.io/v1\nkind: Kafka\nmetadata: {name: main}\nspec:\n  kafka:\n    version: '" + version +
		"'\n    listeners: [{name: plain, port: 9092, type: internal, tls: false}]\n"
}

func fileOfText(t *testing.T, text string) *serverconfig.File {
	t.Helper()
	f, err := serverconfig.Parse(filepath.Join(t.TempDir(), "broker"), []byte(text), serverconfig.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestALineIsAtItsDefaultOnlyIfItCannotChangeTheBroker(t *testing.T) {
	t.Parallel()
	f := fileOfText(t, composeOfImage("apache/kafka:4.4.0"))
	for line, want := range map[string]bool{
		"auto.create.topics.enable=true":      true,
		"auto.create.topics.enable= TRUE  ":   true,
		"num.io.threads=+08":                  true,
		"log.cleaner.min.cleanable.ratio=.50": true,
		"log.cleanup.policy=delete":           true,
		"offsets.topic.replication.factor=3":  true,
		"ssl.client.auth=none":                true,

		"auto.create.topics.enable=false":          false,
		"auto.create.topics.enable=":               false,
		"auto.create.topics.enable=${...}":         false,
		"auto.create.topics.enable=true\u00a0":     false,
		"num.io.threads=8.0":                       false,
		"log.cleanup.policy=DELETE":                false,
		"listener.name.a.ssl.client.auth=none":     false,
		"no.such.key=true":                         false,
		"log.retention.hours=168":                  false,
		"log.retention.ms=604800000":               false,
		"broker.id=-1":                             false,
		"log.dir=/tmp/kafka-logs":                  false,
		"listeners=PLAINTEXT://:9092":              false,
		"security.inter.broker.protocol=PLAINTEXT": false,
		"num.partitions=1":                         false,
		"default.replication.factor=1":             false,
		"remote.log.storage.system.enable=false":   false,
		"unstable.api.versions.enable=false":       false,
	} {
		key, value, _ := strings.Cut(line, "=")
		if got := f.IsDefault(key, value); got != want {
			t.Errorf("IsDefault(%q, %q) = %t, want %t", key, value, got, want)
		}
	}
}

func TestADefaultCountsOnlyIfTheImageAndTheReleaseHaveIt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		file               string
		unchanged, changed bool // for a default that all releases have, and for one that is new in 4.0
	}{
		{composeOfImage("apache/kafka:4.0.0"), true, true},
		{composeOfImage("confluentinc/cp-kafka:8.1.0"), true, true},
		{strimziOfRelease("4.2.0"), true, true},
		{composeOfImage("apache/kafka:3.9.1"), true, false},
		{composeOfImage("confluentinc/cp-kafka:7.0.1"), true, false},
		{composeOfImage("apache/kafka"), true, false},
		{strimziOfRelease(""), true, false},
		{plainProperties, true, false},
		{plainProperties + "confluent.balancer.enable=true\n", false, false},
		{strimziOfRelease("{{ .Values.version }}"), false, false},
		{composeOfImage("apache/kafka:4.5.0"), false, false},
		{composeOfImage("apache/kafka:${UNSET_TAG}"), false, false},
		{composeOfImage("confluentinc/cp-kafka:6.2.0"), false, false},
		{composeOfImage("confluentinc/cp-kafka:3.3.1"), false, false},
		{composeOfImage("confluentinc/cp-server:8.1.0"), false, false},
		{composeOfImage("confluentinc/confluent-local:8.1.0"), false, false},
		{composeOfImage("bitnami/kafka:4.0.0"), false, false},
		{composeOfImage("example/kafka:4.0.0"), false, false},
		{composeOfImage("apache/kafka:4.0.0") + "    command: /start.sh\n", false, false},
	} {
		f := fileOfText(t, c.file)
		unchanged, changed := f.IsDefault("auto.create.topics.enable", "true"), f.IsDefault("num.recovery.threads.per.data.dir", "2")
		if unchanged != c.unchanged || changed != c.changed {
			t.Errorf("IsDefault = %t and %t, want %t and %t, for\n%s", unchanged, changed, c.unchanged, c.changed, c.file)
		}
	}
}

func TestLongEachDefaultIsThatOfTheReleasesJars(t *testing.T) {
	t.Parallel()
	testenv.Long(t, "starts a JVM for each release")
	for _, version := range []string{"3.7.2", "3.8.1", "3.9.1", "4.3.0", "4.4.0"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			argv := testkafka.Need(t, version).Java(filepath.Join("testdata", "Defaults.java"))
			output, err := exec.CommandContext(t.Context(), argv[0], argv[1:]...).Output()
			if err != nil {
				t.Fatal(err)
			}
			withRelease, withoutRelease := fileOfText(t, composeOfImage("apache/kafka:"+version)), fileOfText(t, plainProperties)
			confirmed := 0
			for line := range strings.Lines(string(output)) {
				key, inJars, _ := strings.Cut(strings.TrimSpace(line), "=")
				config, _ := kafkaconfig.Lookup(key)
				if config.Default == nil || !withRelease.IsDefault(key, *config.Default) && !withoutRelease.IsDefault(key, *config.Default) {
					continue
				}
				confirmed++
				if inJars != *config.Default {
					t.Errorf("IsDefault(%q, %q) = true, but the release's default is %q", key, *config.Default, inJars)
				}
			}
			if confirmed < 100 {
				t.Errorf("IsDefault is true for %d configs, want at least 100", confirmed)
			}
		})
	}
}
