package clients

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// doubleReporters is the release whose admin client configures each reporter twice.
const doubleReporters = "4.0.0"

// pushJVM runs testdata/push with the jar of brokerlab clients jar. It constructs one client at a time.
type pushJVM struct {
	in  io.Writer
	out *bufio.Scanner
	// hold runs while a client with test.hold is open.
	hold func(*testing.T)
}

// pushRun holds what the test JVM observed while it constructed and ran one client with the config push reporter.
type pushRun struct {
	Delay       int    // how long the reporter delayed the client's constructor, in milliseconds
	Interrupted bool   // the constructing thread had its interrupt flag set after the reporter returned
	ThreadStays bool   // the reporter's own thread was still alive after the reporter returned
	Failed      bool   // constructing or running the client threw a KafkaException
	Left        string // the names of the threads that outlived the client, separated by commas
	Beans       string

	log []string // the lines that Kafka's classes and the reporter logged
}

// mavenJar returns the path of a jar that programs/jars.xml lists. If the jar is missing, mavenJar fetches all listed
// jars, and skips t if that is impossible. The tests need jars such as kafka-streams, which the server's libraries do
// not include.
func mavenJar(t *testing.T, env *buildEnv, module, version string) string {
	t.Helper()
	jar := filepath.Join(env.cacheDir, "jars", module+"-"+version+".jar")
	if _, err := os.Stat(jar); err == nil {
		return jar
	}
	err := env.install("jars")
	if reason, missing := unavailableReason(err); missing {
		t.Skipf("missing dependency: %s: %s", module, reason)
	}
	must(t, err)
	_, err = os.Stat(jar)
	must(t, err)
	return jar
}

// startPushJVM builds the config push jar and testdata/push/Push.java against a release of Kafka's Java client, and
// starts that program. It skips t if Java or the release is missing.
func startPushJVM(t *testing.T, env *buildEnv, version string) *pushJVM {
	t.Helper()
	currentLibs, err := kafkaLibs()
	libs := filepath.Join(currentLibs, "..", "..", version, "libs")
	jars := libs + "/*"
	// `make kafka` does not fetch this release. Take its client from Maven, and the logging jars from the current
	// release.
	if version == doubleReporters {
		libs, jars = currentLibs, mavenJar(t, env, "kafka-clients", version)+":"+currentLibs+"/*"
	}
	if _, statErr := os.Stat(libs); err != nil || statErr != nil || requireCommands("java", "javac") != nil {
		t.Skipf("missing dependency: Java and Apache Kafka %s", version)
	}
	dir := t.TempDir()
	classpath := strings.Join([]string{dir, dir + "/push.jar", mavenJar(t, env, "kafka-streams", version), jars}, ":")
	_, err = runBuild(dir, nil, env.brokerBinary, "clients", "jar", "--output", "push.jar")
	must(t, err)
	_, err = runBuild(".", nil, "javac", "-J-XX:TieredStopAtLevel=1", "--release", "11", "-proc:none", "-d", dir, "-cp", classpath, "testdata/push/Push.java")
	must(t, err)
	must(t, os.WriteFile(dir+"/hosts", []byte("127.0.0.1 localhost\n127.0.0.2 twice\n127.0.0.1 twice\n"), 0o600))
	command := append(javaCommand(), "-Djdk.net.hosts.file="+dir+"/hosts", "-Dlog4j2.configurationFile=testdata/push/log4j2.properties",
		"-Dlog4j.configuration=file:testdata/push/log4j.properties", "-cp", classpath, "Push")
	// Kafka 4 uses Log4j 2, which would take -Dlog4j.configuration as a request to read the Log4j 1 format.
	if strings.HasPrefix(version, "4.") {
		command = slices.DeleteFunc(command, func(arg string) bool { return strings.HasPrefix(arg, "-Dlog4j.") })
	}
	cmd := exec.CommandContext(t.Context(), kit.JavaForSASL(t, version), command[1:]...)
	in, err := cmd.StdinPipe()
	must(t, err)
	out, err := cmd.StdoutPipe()
	must(t, err)
	cmd.Stderr = cmd.Stdout
	must(t, cmd.Start())
	watchdog := time.AfterFunc(2*kit.Timeout, func() { _ = cmd.Process.Kill() })
	t.Cleanup(func() {
		watchdog.Stop()
		_ = cmd.Wait() // the test's context is cancelled before cleanups run, which kills the JVM
	})
	return &pushJVM{in: in, out: bufio.NewScanner(out)}
}

// run constructs a client, uses it and closes it. Of two settings with one key the last counts.
func (j *pushJVM) run(t *testing.T, kind string, settings ...string) pushRun {
	t.Helper()
	reporters := "metric.reporters=Push$Before,brokerlab.ConfigPush,Push$After,org.apache.kafka.common.metrics.JmxReporter"
	_, err := fmt.Fprintln(j.in, strings.Join(append([]string{kind, reporters}, settings...), "\t"))
	must(t, err)
	var r pushRun
	for j.out.Scan() {
		text := j.out.Text()
		if result, ok := strings.CutPrefix(text, "RESULT "); ok {
			must(t, json.Unmarshal([]byte(result), &r))
			if r.Left != "" {
				t.Errorf("threads after the client closed = %s, want none", r.Left)
			}
			return r
		}
		if text == "HOLDING" {
			t.Run(kind, j.hold)
			_, err = fmt.Fprintln(j.in)
			must(t, err)
		}
		r.log = append(r.log, text)
	}
	t.Fatalf("the JVM ended: %v\n%s", j.out.Err(), strings.Join(r.log[max(0, len(r.log)-2*kit.LogTailLines):], "\n"))
	return r
}

// messages returns the log lines of the reporter, and the lines other than INFO that Kafka's classes logged on the
// reporter's thread.
func (r *pushRun) messages() []string {
	return slices.DeleteFunc(slices.Clone(r.log), func(l string) bool {
		fromReporter := strings.Contains(l, "] brokerlab.ConfigPush ")
		onReporterThread := strings.Contains(l, "[brokerlab-config-push]")
		keep := fromReporter || onReporterThread && !strings.HasPrefix(l, "INFO")
		return !keep
	})
}

// mustHaveLogged checks that messages returns one line for each text in want, in order, and that each line contains its
// text.
func (r *pushRun) mustHaveLogged(t *testing.T, want ...string) {
	t.Helper()
	if got := r.messages(); !slices.EqualFunc(got, want, strings.Contains) {
		t.Errorf("log = %q, want lines with %q", got, want)
	}
}

// storedPush is a client in the output of brokerlab clients show.
type storedPush struct {
	ClientID, Principal, SoftwareName, SoftwareVersion string
	Connections                                        int
	Configurations                                     []struct {
		Pushes, Bytes int
		Open          bool
		Entries       []struct {
			Key, Value, Type  string
			Default, Redacted bool
		}
	}
}

// entries returns "value type set" or "value type default" for each key.
func (s *storedPush) entries() map[string]string {
	all := map[string]string{}
	for _, e := range s.Configurations[0].Entries {
		all[e.Key] = e.Value + " " + e.Type + map[bool]string{true: " default", false: " set"}[e.Default]
	}
	return all
}

func (b *broker) plaintext() string { return fmt.Sprint("127.0.0.1:", b.port["PLAINTEXT"]) }

// pushes returns the stored clients whose ID starts with prefix, sorted by ID.
func (b *broker) pushes(t *testing.T, prefix string) []storedPush {
	t.Helper()
	out, err := runBuild(b.dir, nil, b.env.brokerBinary, "clients", "show", "--all", "--format", "json", "--bootstrap-server", b.plaintext())
	must(t, err)
	var doc struct{ Clients []storedPush }
	must(t, json.Unmarshal([]byte(out), &doc))
	slices.SortFunc(doc.Clients, func(x, y storedPush) int { return strings.Compare(x.ClientID, y.ClientID) })
	return slices.DeleteFunc(doc.Clients, func(c storedPush) bool { return !strings.HasPrefix(c.ClientID, prefix) })
}

// onePush returns the only client whose ID starts with prefix, which must have pushed once.
func (b *broker) onePush(t *testing.T, prefix string) *storedPush {
	t.Helper()
	all := b.pushes(t, prefix)
	if len(all) != 1 || len(all[0].Configurations) != 1 || all[0].Configurations[0].Pushes != 1 {
		t.Fatalf("pushes of %s = %+v, want one", prefix, all)
	}
	return &all[0]
}

// pushSettings connect a client with an ID to a listener. The deadline is long enough for a busy machine.
func (b *broker) pushSettings(protocol, id string, more ...string) []string {
	settings := []string{
		fmt.Sprint("bootstrap.servers=localhost:", b.port[protocol]), "security.protocol=" + protocol, "config.push.timeout.ms=120000",
		"ssl.truststore.type=PEM", "ssl.truststore.location=" + b.env.pki.CA,
	}
	if id != "" {
		settings = append(settings, "client.id="+id)
	}
	switch protocol {
	case "SSL":
		settings = append(settings, "ssl.keystore.type=PEM", "ssl.keystore.location="+b.env.pki.ClientStore)
	case "SASL_SSL":
		settings = append(settings, "sasl.mechanism=SCRAM-SHA-512", jaas("org.apache.kafka.common.security.scram.ScramLoginModule", password))
	}
	return append(settings, more...)
}

func jaas(module, secret string) string {
	return fmt.Sprintf(`sasl.jaas.config=%s required username="alice" password=%q;`, module, secret)
}
