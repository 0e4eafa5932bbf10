package netlab

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
)

// fakeJavaHome returns a JAVA_HOME whose java only prints this version.
func fakeJavaHome(t *testing.T, version string) string {
	t.Helper()
	dir := t.TempDir()
	script := fmt.Appendf(nil, "#!/bin/sh\necho 'openjdk full version %q' >&2\n", version)
	errDir := os.Mkdir(filepath.Join(dir, "bin"), 0o700)
	errScript := os.WriteFile(filepath.Join(dir, "bin", "java"), script, 0o700)
	if err := errors.Join(errDir, errScript); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestAJavaThatCannotRunANodeIsRefused(t *testing.T) {
	const (
		byListener  = "inter.broker.listener.name: sasl_ssl, sasl.mechanism.inter.broker.protocol: PLAIN"
		byProtocol  = "security.inter.broker.protocol: SASL_PLAINTEXT, sasl.mechanism.inter.broker.protocol: SCRAM-SHA-256"
		controllers = "listener.security.protocol.map: 'LAB_CONTROLLERS:SASL_SSL', sasl.mechanism.controller.protocol: PLAIN"
		noSASL      = "cannot use SASL between brokers or controllers on Java 25"
	)
	for _, c := range []struct{ kafka, java, config, want string }{
		{"3.7.2", "25+36-LTS", "", ""},
		{"3.7.2", "25+36-LTS", byListener, noSASL},
		{"3.8.1", "25.0.1+8", byProtocol, noSASL},
		{"3.9.0", "25.0.1+8", controllers, noSASL},
		{"3.8.1", "25.0.1+8", "inter.broker.listener.name: SASL_SSL", ""},
		{"3.8.1", "21.0.5+11", byListener, ""},
		{"3.9.1", "25.0.1+8", byListener, ""},
		{"3.9.1", "11.0.25+9", "", ""},
		{"3.9.1", "1.8.0_432-b06", "", "Java 8 is too old for Kafka 3.9.1 in a lab: set JAVA_HOME to Java 11 or later"},
		{"4.4.0", "11.0.25+9", "", "Java 11 is too old for Kafka 4.4.0 in a lab: set JAVA_HOME to Java 17 or later"},
		{"4.4.0", "unknown", byListener, ""},
	} {
		lab := parseLab(t, "nodes: {k: {kind: kafka, env: {JAVA_HOME: "+fakeJavaHome(t, c.java)+"}, config: {"+c.config+"}}}")
		err := checkRestart(t.Context(), &lab.Nodes[0], controlRequest{Kafka: &kafkahome.Home{Version: c.kafka}})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("Kafka %s on Java %s with {%s}: %v, want %q", c.kafka, c.java, c.config, err, c.want)
		}
	}
}
