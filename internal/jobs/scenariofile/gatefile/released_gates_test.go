package gatefile_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/gatefile"
)

// The commits of releases, which name the directories of their gates. All are for the configs in the first.
const (
	release8  = "f4c1385b"
	release10 = "7df1c8ca"
)

// releasedGate copies a gate that lab init of a release wrote, and returns it with the text of its config.
func releasedGate(t *testing.T, release, format string) (g *gate, config string) {
	t.Helper()
	g = &gate{t: t, dir: t.TempDir()}
	read := func(release, name string) []byte {
		content, err := os.ReadFile(filepath.Join("testdata", release, format+"."+name))
		if err != nil {
			t.Fatal(err)
		}
		g.write(name, string(content))
		return content
	}
	g.write(".env", "PORT=9094\nCODEC=lz4\n")
	g.Gate = &gatefile.Gate{Text: read(release, "gate.yaml")}
	return g, string(read(release8, "config"))
}

// upgrade pastes what the first run of a released gate prints.
func (g *gate) upgrade(format string) {
	g.t.Helper()
	g.accept(g.plan().Untested.Differences.Edits())
	if format == "compose" { // its image has no tag, and so is the latest Kafka
		g.override(map[string]string{"process.roles": ""})
	}
	g.expectNothingUnchecked()
}

func TestAReleasedGatePassesAfterOnePasteWhateverItsVersion(t *testing.T) {
	t.Parallel()
	for format, version := range map[string]string{"properties": "", "compose": "1", "strimzi": "2"} {
		g, _ := releasedGate(t, release8, format)
		if version != "" {
			g.replace("    accepted:\n", "    accepted-version: "+version+"\n    accepted:\n")
		}
		g.run(2)
		g.upgrade(format)
		g.run(0)
	}
}

func TestAGateOfRelease10PassesAfterOnePasteAndThenComparesDotEnv(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"properties", "strimzi", "compose"} {
		g, _ := releasedGate(t, release10, format)
		g.upgrade(format)
		if format == "compose" {
			g.write(".env", "PORT=9094\nCODEC=zstd\n")
			g.expectDifferences("compression.type changed lz4>zstd")
		}
	}
}

// 0.8.0 exited 2 after each of these edits.
func TestAReleasedGateStillStopsItsChanges(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ format, old, replacement string }{
		{"properties", "kafka1.invalid:9094", "localhost:9094"},
		{"properties", "max.connections=100", "max.connections=90"},
		{"properties", "ssl.keystore.password=x\n", ""},
		{"compose", "-Xmx1g", "-Xmx2g"},
		{"compose", "HOURS: 168", "HOURS: ${HOURS}"},
		{"compose", "${LIMIT:-500}", "${LIMIT:-50}"},
		{"compose", "${RACK_HOST}", "${RACK_HOST:-localhost}"},
		{"compose", "OUT:PLAINTEXT", "OUT:SSL"},
		{"strimzi", "nodePort: 32100", "nodePort: 32101"},
		{"strimzi", "advertisedHost: k.invalid", "advertisedHost: localhost"},
		{"strimzi", "allowOnError: false", "allowOnError: true"},
		{"strimzi", "accessTokenIsJwt: true", "accessTokenIsJwt: false"},
		{"strimzi", "replicas: 3", "replicas: 4"},
	} {
		g, config := releasedGate(t, release8, c.format)
		g.upgrade(c.format)
		g.write("config", strings.Replace(config, c.old, c.replacement, 1))
		if p, err := g.tryPlan(); err == nil && len(p.Unchecked) == 0 {
			t.Errorf("%s: nothing is unchecked after %q became %q", c.format, c.old, c.replacement)
		}
	}
}
