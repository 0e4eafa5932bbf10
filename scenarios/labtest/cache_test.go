package labtest_test

import (
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
)

// goTest runs the real `go test` on a package in testdata/cached. The files of its lab are outside the module, where
// Go's cache does not look by itself.
type goTest struct {
	t   *testing.T
	pkg string
	dir string
	env []string
}

func newGoTest(t *testing.T, pkg string) *goTest {
	t.Helper()
	needLabs(t)
	env := []string{"BROKERLAB_BINARY=" + testenv.Binary(t), "BROKERLAB_TARGET=", "BROKERLAB_REPORT_DIR=", "BROKERLAB_WAIT=no"}
	return &goTest{t: t, pkg: "./testdata/cached/" + pkg, dir: t.TempDir(), env: env}
}

// setenv sets a variable for later runs. DIR in its value is the directory of the files.
func (g *goTest) setenv(name, value string) {
	g.env = append(g.env, name+"="+strings.ReplaceAll(value, "DIR", g.dir))
}

// write adds text to a file. DIR in it is the directory of the files.
func (g *goTest) write(name, text string) {
	g.t.Helper()
	path := filepath.Join(g.dir, name)
	old, _ := os.ReadFile(path) // the file may be new
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		g.t.Fatal(err)
	}
	if err := os.WriteFile(path, append(old, strings.ReplaceAll(text, "DIR", g.dir)...), 0o600); err != nil {
		g.t.Fatal(err)
	}
}

func (g *goTest) writeTrustStore(name string) {
	g.t.Helper()
	ca := testenv.Certificate(g.t, testenv.CATemplate("own CA"), nil).Leaf
	g.write(name, testenv.CertificatePEM(ca))
}

// The results of a run.
const (
	passed = "passed"
	cached = "cached"
	failed = "failed"
)

// expect runs go test once for each result.
func (g *goTest) expect(change string, results ...string) {
	g.t.Helper()
	for i, want := range results {
		// Go keeps one list of inputs for each command line. -skip matches no test, and separates this one from others.
		cmd := exec.CommandContext(g.t.Context(), "go", "test", "-skip", "^"+url.PathEscape(g.dir), g.pkg)
		cmd.Env = append(cmd.Environ(), g.env...)
		out, err := cmd.CombinedOutput()
		got := passed
		if err != nil {
			got = failed
		} else if strings.Contains(string(out), "(cached)") {
			got = cached
		}
		if got != want {
			g.t.Fatalf("run %d after %s: go test = %s, want %s\n%s", i+1, change, got, want, out)
		}
	}
}

func TestGoTestRunsAgainWhenAFileOfTheLabHasChanged(t *testing.T) {
	t.Parallel()
	g := newGoTest(t, "plain")
	g.setenv("LAB_FILE", `
		nodes:
		  composed:
		    kind: broker
		    config-file: DIR/compose.yaml
		    config:
		      authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
		      listener.name.sasl_ssl.ssl.truststore.location: DIR/own ca.pem
		  plain:
		    kind: broker
		    config-file: DIR/server.properties
		    config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}
		acl-file: DIR/acls.csv
		user-file: DIR/users.jsonl`)
	g.setenv("KAFKA_OPTS", "-Djava.security.auth.login.config=DIR/jaas.conf")
	g.write("acls.csv", "KafkaPrincipal,ResourceType,PatternType,ResourceName,Operation,PermissionType,Host\n")
	g.write("acls.csv", "User:alice,Topic,LITERAL,orders,Write,Allow,*\n")
	g.write("users.jsonl", `{"name": "carol"}`+"\n")
	g.write("compose.yaml", "services:\n  kafka:\n    image: apache/kafka\n    env_file: kafka.env\n    extends: {file: base.yaml, service: base}\n")
	g.write("base.yaml", "services:\n  base:\n    environment: {KAFKA_NUM_PARTITIONS: 2}\n")
	g.write("kafka.env", "KAFKA_MAX_CONNECTIONS=100\n")
	g.write("server.properties", `config.providers=file,dir
		config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
		config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
		max.connections=${dir:DIR/secrets:limit}
		ssl.truststore.type=PEM
		listener.name.ssl.ssl.keystore.location=DIR/missing.pem
		listener.name.sasl_ssl.ssl.truststore.location=${file:DIR/provided.properties:store}
		`)
	g.write("secrets/limit", "100")
	g.write("provided.properties", "store=DIR/provided.pem\n")
	g.write("jaas.conf", "")
	g.writeTrustStore("own ca.pem")
	g.writeTrustStore("provided.pem")
	g.expect("the start", passed, cached)

	g.write("unused.txt", "\n")
	g.expect("a file that the lab does not use", cached)
	for _, name := range []string{
		"acls.csv", "users.jsonl", "server.properties", "own ca.pem", "provided.properties", "provided.pem", "secrets/limit", "jaas.conf",
		"compose.yaml", "base.yaml", "kafka.env",
		".env", // it was missing
	} {
		g.write(name, "\n")
		g.expect(name, passed, cached)
	}
	g.write("missing.pem", "") // the lab replaces an empty store like a missing one
	g.expect("a new key store", passed, cached)
	g.write("compose.override.yaml", "services: {kafka: {environment: {KAFKA_MAX_CONNECTIONS_PER_IP: oops}}}\n")
	g.expect("a new file with an invalid value", failed)
}

func TestGoTestRunsAgainWhenAVariableOfTheLabHasChanged(t *testing.T) {
	t.Parallel()
	g := newGoTest(t, "plain")
	g.setenv("LAB_FILE", `
		nodes:
		  broker:
		    kind: broker
		    config:
		      config.providers: env
		      config.providers.env.class: org.apache.kafka.common.config.provider.EnvVarConfigProvider
		      max.connections: "${env:LIMIT}"`)
	g.setenv("LIMIT", "100")
	g.expect("the start", passed, cached)

	g.setenv("UNUSED", "1")
	g.expect("a variable that the lab does not use", cached)
	for name, value := range map[string]string{
		"LIMIT": "200", "BROKERLAB_KAFKA_DIR": "DIR", "JAVA_HOME": "DIR", "JAVA_TOOL_OPTIONS": "-Dchanged",
		"KAFKA_HEAP_OPTS": "-Xmx333m", "KAFKA_JVM_PERFORMANCE_OPTS": "-Dchanged", "KAFKA_LOG4J_OPTS": "-Dchanged",
		"KAFKA_OPTS": "-Dchanged", "GOMEMLIMIT": "3333MiB",
	} {
		g.setenv(name, value)
		g.expect(name, passed, cached)
	}
	g.setenv("BROKERLAB_TARGET", "kafka")
	g.expect("a target that is missing", failed)
}

func TestGoTestAlwaysRunsALabWithAProgram(t *testing.T) {
	t.Parallel()
	g := newGoTest(t, "plain")
	g.setenv("LAB_FILE", `nodes: {service: {kind: exec, cmd: [sleep, infinity]}}`)
	g.expect("no change", passed, passed)
}

func TestGoTestRunsASuiteAgainWhenAnInputOfItsStageHasChanged(t *testing.T) {
	t.Parallel()
	g := newGoTest(t, "specs")
	g.setenv("BROKER_CONFIG", "ssl.truststore.location=DIR/ca.pem")
	g.writeTrustStore("ca.pem")
	g.expect("the start", passed, cached)
	g.writeTrustStore("ca.pem")
	g.expect("the trust store", passed, cached)
	g.setenv("KAFKA_OPTS", "-Dchanged")
	g.expect("KAFKA_OPTS", passed, cached)
}

func TestLongGoTestRunsAgainWhenAReleaseOfKafkaHasChanged(t *testing.T) {
	testenv.Long(t, "it starts Apache Kafka")
	release, err := kafkahome.Find(kafkahome.Default)
	if err != nil {
		t.Skip("missing dependency:", err)
	}
	for _, pkg := range []string{"plain", "specs"} {
		t.Run(pkg, func(t *testing.T) {
			g := newGoTest(t, pkg)
			home := g.dir + "/kafka"
			if err := os.CopyFS(home+"/libs", os.DirFS(release.Folder+"/libs")); err != nil {
				t.Fatal(err)
			}
			g.setenv("LAB_FILE", "nodes: {broker: {kind: broker}}")
			g.setenv("BROKER_CONFIG", "num.partitions=2")
			g.setenv("BROKERLAB_KAFKA_DIR", "DIR/unpacked")
			if out, err := exec.Command("tar", "-czf", home+".tgz", "-C", g.dir, "kafka").CombinedOutput(); err != nil {
				t.Fatalf("tar = %v\n%s", err, out)
			}
			server := fmt.Sprintf("%s/libs/kafka_2.13-%s.jar", home, release.Version)
			for target, file := range map[string]string{home: server, home + ".tgz": home + ".tgz"} {
				g.setenv("BROKERLAB_TARGET", "kafka:"+target)
				g.expect("a new target", passed, cached)
				if err := os.Truncate(file, 0); err != nil {
					t.Fatal(err)
				}
				g.expect("damage to "+file, failed)
			}
		})
	}
}
