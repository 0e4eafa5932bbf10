//go:build linux

package labconfig_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// check checks a lab whose two nodes have one property, on line 5.
func check(t *testing.T, kind, property string) (warnings []string, err error) {
	t.Helper()
	const text = "name: x\ndefaults:\n  %[1]s:\n    config:\n      %[2]s\nnodes: {a: {kind: %[1]s}, b: {kind: %[1]s}}\n"
	lab, err := topology.Parse("lab.yaml", fmt.Appendf(nil, text, kind, property))
	if err != nil {
		t.Fatal(err)
	}
	return labconfig.Check(lab)
}

func TestAPropertyWithoutEffectIsOneWarningWithItsLine(t *testing.T) {
	t.Parallel()
	for key, want := range map[string]string{
		"max.conections":                            "unknown property; did you mean max.connections?",
		"listener.name.ssl.max.conections":          "unknown property; did you mean listener.name.ssl.max.connections?",
		"listener.name.SSL.max.connections":         "has no effect: the listener name must be in lower case",
		"listener.name.tls.max.connections":         "has no effect: there is no listener TLS",
		"listener.name.ssl.connections.max.idle.ms": "has no effect: connections.max.idle.ms cannot be set per listener",
	} {
		for _, kind := range []string{"broker", "kafka"} {
			warnings, err := check(t, kind, key+": 50")
			if err != nil || !slices.Equal(warnings, []string{"lab.yaml:5: " + key + ": " + want}) {
				t.Errorf("%s with %s: %q, %v, want %q", kind, key, warnings, err, want)
			}
		}
	}
}

func TestABadValueIsOneProblemWithItsLine(t *testing.T) {
	t.Parallel()
	for property, kinds := range map[string][]string{
		"max.connections: many":                     {"broker", "kafka"},
		"listener.name.ssl.max.connections: -1":     {"broker", "kafka"},
		"listener.name.ssl.ssl.client.auth: always": {"broker", "kafka"},
		"log.retention.hours: long":                 {"kafka"},
		"principal.builder.class: com.example.Mine": {"broker"},
		"ssl.enabled.protocols: TLSv9":              {"broker"},
		"max.connections.per.ip.overrides: nocount": {"broker"},
	} {
		key, _, _ := strings.Cut(property, ":")
		for _, kind := range kinds {
			_, err := check(t, kind, property)
			if err == nil || !strings.HasPrefix(err.Error(), "lab.yaml:5: "+key+": ") || strings.Contains(err.Error(), "\n") {
				t.Errorf("%s with %s: %v, want one problem at line 5", kind, property, err)
			}
		}
	}
}

func TestABadValueThatOnlyKafkaReadsIsAWarningForBrokerlab(t *testing.T) {
	t.Parallel()
	warnings, err := check(t, "broker", "log.cleaner.threads: many")
	if err != nil || len(warnings) != 1 || !strings.Contains(warnings[0], "Apache Kafka would not start") {
		t.Errorf("Check = %q, %v, want one warning", warnings, err)
	}
}

func TestValidPropertiesCauseNoWarnings(t *testing.T) {
	t.Parallel()
	for kind, properties := range map[string][]string{
		"broker": {"max.connections.per.ip.overrides: 'only-in-the-lab.invalid:5'", "ssl.keystore.location: /made/later.pem", "super.users: ''"},
		"kafka": {
			"principal.builder.class: com.example.Mine", "delete.topic.enable: false", "sasl.enabled.mechanisms: GSSAPI", "super.users: User:a",
			"com.example.plugin.url: x", "max.connections: '${env:MAX}'", "log.dirs: ''", "listener.name.lab_brokers.max.connections: 9",
			"listener.name.sasl_ssl.oauthbearer.sasl.jaas.config: x", "allow.everyone.if.no.acl.found: true",
		},
	} {
		for _, property := range properties {
			if warnings, err := check(t, kind, property); err != nil || len(warnings) > 0 {
				t.Errorf("%s with %s: %q, %v, want nothing", kind, property, warnings, err)
			}
		}
	}
}

func TestTheExamplesHaveNoWarnings(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../../../examples/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("examples: %q, %v", files, err)
	}
	for _, file := range files {
		lab, err := topology.Load(file)
		if err != nil {
			t.Fatal(err)
		}
		if warnings, err := labconfig.Check(lab); err != nil || len(warnings) > 0 {
			t.Errorf("%s: %q, %v", file, warnings, err)
		}
	}
}

func TestAKafka3NodeIsCheckedByItsOwnConfigs(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ version, property, want string }{
		{"3.9.1", "group.streams.max.size: 5", "has no effect: Kafka 3.9.1 does not have this config"},
		{"3.9.1", "listener.name.sasl_ssl.sasl.oauthbearer.scope: a", "has no effect: Kafka 3.9.1 does not have this config"},
		{"3.8.1", "group.share.max.size: 50", "has no effect: Kafka 3.8.1 does not have this config"},
		{"3.9.1", "group.share.max.size: 50", ""},
		{"3.7.2", "compression.gzip.level: 5", "has no effect: Kafka 3.7.2 does not have this config"},
		{"3.8.1", "compression.gzip.level: 5", ""},
		{"3.9.1", "controlled.shutdown.max.retries: 5", ""},
		{"3.9.1", "log.segment.bytes: 1000", ""},
		{"4.4.0", "log.segment.bytes: 1000", "at least 1048576"},
		{"3.9.1", "max.conections: 5", "did you mean max.connections?"},
		{"3.9.1", "max.connections: many", "lab.yaml:2: max.connections: "},
	} {
		lab, err := topology.Parse("lab.yaml", fmt.Appendf(nil, "name: x\nnodes: {a: {kind: kafka, version: %s, config: {%s}}}", c.version, c.property))
		if err != nil {
			t.Fatal(err)
		}
		said, err := labconfig.Check(lab)
		if err != nil {
			said = append(said, err.Error())
		}
		if got := strings.Join(said, "\n"); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("Kafka %s with %s: %q, want %q", c.version, c.property, got, c.want)
		}
	}
}

func TestAMetadataVersionThatKafka3DoesNotKnowIsRefused(t *testing.T) {
	t.Parallel()
	for release, refused := range map[string]bool{"3.7": false, "3.8-IV0": false, "3.9": true, "4.4-IV1": true} {
		lab, err := topology.Parse("lab.yaml", []byte("name: x\nnodes: {a: {kind: kafka, version: 3.8.1, release: "+release+"}}"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err = labconfig.Check(lab); (err != nil) != refused || refused && !strings.Contains(err.Error(), "is newer than Kafka 3.8.1") {
			t.Errorf("release %s: %v, want refused: %t", release, err, refused)
		}
	}
}
