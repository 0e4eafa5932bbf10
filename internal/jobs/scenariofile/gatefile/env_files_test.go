package gatefile_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const dotEnv = "HOST=k.invalid\nHOURS=720\nHEAP=1g\nTAG=4.3.0\nPRIVATE=MARKER\n"

func composeWithVariables(fields ...string) string {
	properties := edited(healthy, "advertised.listeners=INTERNAL://$HOST:9092,CLIENTS://k:${PORT:-9094}",
		"heap.opts=-Xmx${HEAP:-2g}\nopts=-Dx=${PRIVATE}\nlog.retention.hours=${HOURS}\nexample.mode=${PRIVATE}\nssl.key.password=${PRIVATE}")
	return strings.Replace("services:\n"+service("kafka1", properties, fields...), "4.3.0", "${TAG}", 1)
}

func gateWithFile(t *testing.T, name, content, config string) *gate {
	t.Helper()
	g := &gate{t: t, dir: t.TempDir()}
	g.write(name, content)
	g.init(config)
	g.expectNoMarker(g.tryPlan())
	g.expectNothingUnchecked()
	return g
}

func (g *gate) remove(name string) {
	g.t.Helper()
	if err := os.Remove(filepath.Join(g.dir, name)); err != nil {
		g.t.Fatal(err)
	}
}

func TestDotEnvIsComparedForKafkasConfigsThatAreNoSecrets(t *testing.T) {
	t.Parallel()
	g := gateWithFile(t, ".env", dotEnv, composeWithVariables("command: start ${PRIVATE}"))
	for _, c := range []struct{ old, replacement, keys string }{
		{"720", "1", "log.retention.hours"},
		{"k.invalid", "localhost", "advertised.listeners"},
		{"HOST=", "PORT=1\nHOST=", "advertised.listeners"},
		{"1g", "32m", "heap"},
		{"4.3.0", "3.9.1", "release"},
		{"MARKER", "MARKER2", ""},
	} {
		g.write(".env", strings.Replace(dotEnv, c.old, c.replacement, 1))
		if got := keysOf(g.plan().Untested.Differences); got != c.keys {
			t.Errorf("differences after %s = %q, want %q", c.replacement, got, c.keys)
		}
	}
}

func TestOnePasteWithoutDotEnvServesBothMachinesAndComparesTheTextAroundAVariable(t *testing.T) {
	t.Parallel()
	compose := composeWithVariables()
	g := gateWithFile(t, ".env", dotEnv, compose)
	g.remove(".env")
	g.accept(g.plan().Untested.Differences.Edits())
	g.expectNothingUnchecked()
	g.write(".env", strings.Replace(dotEnv, "k.invalid", "MARKER", 1))
	g.expectNothingUnchecked()
	const before = "advertised.listeners changed INTERNAL://${...}:9092,CLIENTS://k:${...:-9094}>"
	g.write("config", strings.Replace(compose, "//k:", "//localhost:", 1))
	g.expectDifferences(before + "INTERNAL://${...}:9092,CLIENTS://localhost:${...:-9094}")
	g.write("config", strings.Replace(compose, `$HOST`, `${HOST:-localhost}`, 1))
	g.expectDifferences(before + "INTERNAL://${...:-localhost}:9092,CLIENTS://k:${...:-9094}")
	g.write("config", strings.Replace(compose, `${HEAP:-2g}`, `${OTHER:-2g}`, 1))
	if got := keysOf(g.plan().Untested.Differences); !strings.Contains(got, "KAFKA_HEAP_OPTS") {
		t.Errorf("differences = %q, want the variable", got)
	}
}

func TestAnEnvFileGivesOnlyKafkasConfigsAndMayBeAbsentOnceAccepted(t *testing.T) {
	t.Parallel()
	const file = "KAFKA_LOG_RETENTION_HOURS=720\nKAFKA_SSL_KEY_PASSWORD=MARKER\nKAFKA_EXAMPLE_MODE=MARKER\nKAFKA_OPTS=-Dx=MARKER\nOTHER=MARKER\n"
	g := gateWithFile(t, "k.env", file, "services:\n"+service("kafka1", healthy, "env_file: [{path: k.env, required: false}]"))
	g.write("k.env", strings.ReplaceAll(file, "MARKER", "MARKER2"))
	g.expectDifferences()
	g.write("k.env", strings.Replace(file, "720", "1", 1)+"MORE=MARKER\n")
	g.expectDifferences("log.retention.hours changed 720>1", "service.environment.MORE added >${...}")
	g.remove("k.env")
	g.expectDifferences("log.retention.hours changed 720>${...}", "ssl.key.password changed present>${...}")
	g.accept(g.plan().Untested.Differences.Edits())
	g.expectNothingUnchecked()
	g.write("k.env", file)
	g.expectNothingUnchecked()
}

func TestAVariablesNameHidesNoSettingOfClients(t *testing.T) {
	t.Parallel()
	compose := "services:\n" + service("kafka1", edited(healthy, "ssl.client.auth=${SSL_CLIENT_AUTH:-required}",
		"delegation.token.max.lifetime.ms=${TOKEN_LIFETIME}\nsasl.enabled.mechanisms=${AUTH}"), "mem_limit: ${MEMORY}")
	compose = changed(compose, "apache/kafka:4.3.0", "example.com/kafka:${TAG}")
	const file = "TOKEN_LIFETIME=1000000\nAUTH=PLAIN\nTAG=4.1.0\nMEMORY=8g\n"
	g := gateWithFile(t, ".env", file, compose)
	for _, c := range []struct{ old, replacement, keys string }{
		{":-required", ":-none", "ssl.client.auth"},
		{"=1000000", "=1", "delegation.token.max.lifetime.ms"},
		{"AUTH=PLAIN", "AUTH=PLAIN,SCRAM-SHA-512", "sasl.enabled.mechanisms"},
		{"4.1.0", "3.3.0", "release"},
		{"8g", "300m", "memory"},
		{"${SSL_CLIENT_AUTH", "${SSL_CLENT_AUTH", "variables"},
	} {
		g.write(".env", changed(file, c.old, c.replacement))
		if got := keysOf(g.differences(changed(compose, c.old, c.replacement))); got != c.keys {
			t.Errorf("differences after %s = %q, want %q", c.replacement, got, c.keys)
		}
	}
}

func TestOnePasteWithoutAnEnvironmentFileServesBothMachines(t *testing.T) {
	t.Parallel()
	withFile := func(id int) string {
		return changed(member(id), "    hostname", "    env_file: [{path: k.env, required: false}]\n    hostname")
	}
	const settings = "FOO=a\nKAFKA_LOG_RETENTION_HOURS=720\nKAFKA_HEAP_OPTS=-Xmx1g\n"
	for _, c := range []struct{ name, content, services string }{
		{".env", "HOST=kafka1\n", service("kafka1", edited(healthy, "controller.quorum.voters=1@${HOST}:9093"))},
		{".env", "HEAP=-Xmx1g\n", service("kafka1", edited(healthy, "heap.opts=${HEAP:-}"))},
		{"k.env", settings, changed(withFile(1), "  k1:\n", "  kafka1:\n") + member(2) + member(3)},
		{"k.env", settings, changed(member(1), "  k1:\n", "  kafka1:\n") + withFile(2) + member(3)},
	} {
		g := gateWithFile(t, c.name, c.content, "services:\n"+c.services)
		g.remove(c.name)
		g.accept(g.plan().Untested.Differences.Edits())
		g.expectDifferences()
		g.write(c.name, c.content)
		g.expectDifferences()
	}
}
