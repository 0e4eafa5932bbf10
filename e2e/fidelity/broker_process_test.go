package fidelity

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/fstest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

const (
	kafkaVersion = "4.4.0"
	clusterID    = kit.KafkaClusterID
	// responseTimeout limits the wait for something that a broker does immediately on an idle machine. It is generous,
	// because the cases compare what happens and not how soon.
	responseTimeout = 3 * time.Minute
)

// plainUserCount is the number of PLAIN users named u0, u1 and so on. See [brokerProcess.defaultProperties].
const plainUserCount = 1000

// brokerProcess is one of the two brokers that are compared. Its dial and requestAs methods, and the methods that they
// call, are safe for concurrent use. Methods that start, stop or configure the broker are not.
type brokerProcess struct {
	name string  // "ours" for brokerlab, or "kafka"
	dir  string  // the directory with the broker's data and server.properties
	pki  kit.PKI // the broker's CA and certificate, and a client certificate for the user carol
	pid  int     // valid while the process runs

	jvmOptions []string // for Kafka; they override those of [kit.QuickJVM]

	properties    map[string]string // the contents of server.properties, by key
	propertyOrder []string          // the keys of properties, in the order in which they were first set
	ports         map[string]int    // by listener name; kept across restarts
	cmd           *exec.Cmd
	exited        chan struct{}
	output        *kit.Log
	logStart      int // the offset in output at which the latest process began

	timeouts atomic.Int64 // the number of requests that got REQUEST_TIMED_OUT, or no response within [responseTimeout]

	mu       sync.Mutex
	topics   map[[16]byte]string // topic names by ID, for [brokerProcess.view]
	sessions map[string]*conn    // idle connections by user, for [brokerProcess.requestAs]
}

// defaultProperties returns the properties that both brokers get unless a test overrides them. There is a listener for
// each security protocol on 127.0.0.1, with PEM certificates and optional client authentication. The PLAIN users are
// root, broker, alice, bob, carol and u0 to u999, and each password is the user's name. root and broker are super
// users. [brokerProcess.createSCRAMUsers] adds SCRAM users.
func (p *brokerProcess) defaultProperties() []string {
	var users strings.Builder
	for _, user := range []string{"root", "broker", "alice", "bob", "carol"} {
		fmt.Fprintf(&users, ` user_%s="%s"`, user, user)
	}
	for i := range plainUserCount {
		fmt.Fprintf(&users, ` user_u%d="u%d"`, i, i)
	}
	plain := `org.apache.kafka.common.security.plain.PlainLoginModule required username="broker" password="broker"` + users.String() + ";"
	scram := "org.apache.kafka.common.security.scram.ScramLoginModule required;"
	return []string{
		"node.id=1",
		"listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0",
		"inter.broker.listener.name=SASL_PLAINTEXT",
		"log.dirs=" + filepath.Join(p.dir, "data"),
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + p.pki.Server,
		"ssl.truststore.type=PEM", "ssl.truststore.location=" + p.pki.CA,
		"ssl.client.auth=requested",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config=" + plain,
		"listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=" + scram,
		"listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=" + scram,
		"listener.name.sasl_ssl.plain.sasl.jaas.config=" + plain,
		"listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config=" + scram,
		"listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=" + scram,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"super.users=User:root;User:broker",
		"offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1",
		"transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
		"share.coordinator.state.topic.num.partitions=1", "share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1",
		"group.initial.rebalance.delay.ms=0",
	}
}

// brokerlabOnlyProperties returns the settings that brokerlab needs as properties, and that Kafka reads from its
// formatted storage.
func brokerlabOnlyProperties() []string { return []string{"cluster.id=" + clusterID} }

// kafkaOnlyProperties returns the properties that make Kafka a single-node cluster. The controller listener uses SASL,
// so that the anonymous user need not be a super user.
func (p *brokerProcess) kafkaOnlyProperties() []string {
	return []string{
		"process.roles=broker,controller",
		"controller.listener.names=CONTROLLER",
		"controller.quorum.voters=1@127.0.0.1:" + strconv.Itoa(p.port("CONTROLLER")),
		"sasl.mechanism.controller.protocol=PLAIN",
		"listener.name.controller.sasl.enabled.mechanisms=PLAIN",
		"sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.controller.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required " +
			`username="broker" password="broker" user_broker="broker";`,
	}
}

// newBrokerProcess returns a broker that has not been started. The name is "ours" for brokerlab, or "kafka". The broker
// keeps its files in a subdirectory of dir.
func newBrokerProcess(name, dir string) *brokerProcess {
	return &brokerProcess{
		name: name, dir: filepath.Join(dir, name), ports: map[string]int{}, output: &kit.Log{},
		topics: map[[16]byte]string{}, sessions: map[string]*conn{},
	}
}

// start starts the broker with the given properties and waits until it is ready.
func (p *brokerProcess) start(properties []string) error {
	if p.pki == (kit.PKI{}) {
		if err := os.MkdirAll(p.dir, 0o700); err != nil {
			return err
		}
		var err error
		if p.pki, err = kit.NewPKI(p.dir, "fidelity"); err != nil {
			return err
		}
	}
	release := p.configure(properties)
	file := filepath.Join(p.dir, "server.properties")
	if err := os.WriteFile(file, []byte(p.propertiesText()), 0o600); err != nil {
		return err
	}
	var err error
	if p.cmd, err = p.command(file, release); err != nil {
		return err
	}
	p.cmd.Stdout, p.cmd.Stderr = p.output, p.output
	p.cmd.Dir = p.dir
	p.logStart = len(p.log())
	killOnParentExit(p.cmd)
	if err := p.cmd.Start(); err != nil {
		return err
	}
	p.pid = p.cmd.Process.Pid
	p.exited = make(chan struct{})
	go func(cmd *exec.Cmd, ended chan struct{}) {
		_ = cmd.Wait()
		close(ended)
	}(p.cmd, p.exited)
	return p.awaitReady()
}

// configure merges properties with the defaults and assigns the listeners' ports. Lines with the prefix "ours:" or
// "kafka:" apply only to that broker. For Kafka it also adds the controller's listener and settings. It returns the
// metadata.version at which to format the storage, or "" for the default.
func (p *brokerProcess) configure(properties []string) string {
	p.properties, p.propertyOrder = map[string]string{}, nil
	set := func(lines []string) {
		for _, line := range lines {
			if target, rest, ok := strings.Cut(line, ":"); ok && (target == "ours" || target == "kafka") {
				if target != p.name {
					continue
				}
				line = rest
			}
			key, value, _ := strings.Cut(line, "=")
			if !slices.Contains(p.propertyOrder, key) {
				p.propertyOrder = append(p.propertyOrder, key)
			}
			p.properties[key] = value
		}
	}
	set(p.defaultProperties())
	if p.name == "ours" {
		set(brokerlabOnlyProperties())
	}
	set(properties)
	listeners, names := []string{}, []string{}
	for listener := range strings.SplitSeq(p.properties["listeners"], ",") {
		name, _, _ := strings.Cut(listener, "://")
		name = strings.TrimSpace(name)
		if withoutPort, ok := strings.CutSuffix(listener, ":0"); ok {
			listener = withoutPort + ":" + strconv.Itoa(p.port(name))
		} else if colon := strings.LastIndex(listener, ":"); colon > 0 {
			p.ports[name], _ = strconv.Atoi(listener[colon+1:])
		}
		listeners, names = append(listeners, strings.TrimSpace(listener)), append(names, name)
	}
	p.properties["listeners"] = strings.Join(listeners, ",")
	release := p.properties["metadata.version"]
	if p.name == "ours" {
		return release
	}
	delete(p.properties, "metadata.version")
	protocolMap := []string{p.properties["listener.security.protocol.map"]}
	if protocolMap[0] == "" {
		protocolMap = nil
		for _, name := range names {
			protocolMap = append(protocolMap, name+":"+name)
		}
	}
	set(append(p.kafkaOnlyProperties(),
		"listeners="+p.properties["listeners"]+",CONTROLLER://127.0.0.1:"+strconv.Itoa(p.port("CONTROLLER")),
		"listener.security.protocol.map="+strings.Join(append(protocolMap, "CONTROLLER:SASL_PLAINTEXT"), ",")))
	// Apply the "kafka:" lines again, so that they override the controller's settings.
	kafkaLines := slices.DeleteFunc(slices.Clone(properties), func(line string) bool { return !strings.HasPrefix(line, "kafka:") })
	set(kafkaLines)
	return release
}

// propertiesText returns the contents of server.properties. It leaves out keys with empty values.
func (p *brokerProcess) propertiesText() string {
	var b strings.Builder
	for _, key := range p.propertyOrder {
		if value := p.properties[key]; value != "" {
			fmt.Fprintf(&b, "%s=%s\n", key, strings.ReplaceAll(value, `\`, `\\`))
		}
	}
	return b.String()
}

// command returns the command that runs the broker with the given properties file. If Kafka's storage is not formatted
// yet, command first formats it at the metadata.version named by release.
func (p *brokerProcess) command(file, release string) (*exec.Cmd, error) {
	if p.name == "ours" {
		path, err := kit.FindBinary()
		if err != nil {
			return nil, err
		}
		return exec.Command(path, "broker", "--properties", file), nil
	}
	dataDir := p.properties["log.dirs"]
	if _, err := os.Stat(filepath.Join(dataDir, "meta.properties")); err != nil {
		if err := formatStorage(file, dataDir, release); err != nil {
			return nil, err
		}
	}
	log4j := filepath.Join(p.dir, "log4j2.properties")
	if err := os.WriteFile(log4j, []byte(log4jText), 0o600); err != nil {
		return nil, err
	}
	options := append(kit.QuickJVM(), "-Xmx768m", "-Dlog4j2.configurationFile="+log4j)
	line := kafkaRelease.Command(append(options, p.jvmOptions...), "kafka.Kafka", file)
	return exec.Command(line[0], line[1:]...), nil
}

const log4jText = `status=error
appender.out.type=Console
appender.out.name=out
appender.out.layout.type=PatternLayout
appender.out.layout.pattern=%d{HH:mm:ss.SSS} %p %m (%c)%n
rootLogger.level=info
rootLogger.appenderRef.out.ref=out
logger.authorizer.name=kafka.authorizer.logger
logger.authorizer.level=warn
`

// formattedStorage caches a freshly formatted data directory for each metadata.version, so that Kafka's tool runs once
// per version. formatMu guards it.
var (
	formatMu         sync.Mutex
	formattedStorage = map[string]fstest.MapFS{}
)

// formatStorage formats dataDir with kafka.tools.StorageTool. If the tool has run for the same release before, it
// copies the cached result instead.
func formatStorage(propertiesFile, dataDir, release string) error {
	formatMu.Lock()
	defer formatMu.Unlock()
	if cached, ok := formattedStorage[release]; ok {
		return os.CopyFS(dataDir, cached)
	}
	ctx, cancel := context.WithTimeout(context.Background(), responseTimeout)
	defer cancel()
	var args []string
	if release != "" {
		args = append(args, "--release-version", release)
	}
	if err := kafkaRelease.Format(ctx, propertiesFile, args...); err != nil {
		return err
	}
	files := fstest.MapFS{}
	err := filepath.WalkDir(dataDir, func(path string, entry os.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		name, err := filepath.Rel(dataDir, path)
		if err != nil {
			return err
		}
		content, err := os.ReadFile(path)
		files[filepath.ToSlash(name)] = &fstest.MapFile{Data: content, Mode: 0o600}
		return err
	})
	if err != nil {
		return fmt.Errorf("keep what formatting made: %w", err)
	}
	formattedStorage[release] = files
	return nil
}

// awaitReady polls checkReady until it succeeds. It returns an error if the process exits or responseTimeout expires
// first.
func (p *brokerProcess) awaitReady() error {
	deadline := time.Now().Add(responseTimeout)
	var lastErr error
	for tick := time.NewTicker(50 * time.Millisecond); time.Now().Before(deadline); <-tick.C {
		select {
		case <-p.exited:
			return fmt.Errorf("it ended at once:\n%s", p.logTail())
		default:
		}
		if lastErr = p.checkReady(); lastErr == nil {
			return nil
		}
	}
	return fmt.Errorf("not there within %v: %w\n%s", responseTimeout, lastErr, p.logTail())
}

// checkReady returns nil if the broker responds to Metadata and lists at least one broker. It uses the inter-broker
// listener, or else the first listener, and logs in as root if that requires SASL.
func (p *brokerProcess) checkReady() error {
	// Kafka opens its listeners one after another. A connection to each would count towards its limits.
	if p.name != "ours" && !strings.Contains(p.log()[p.logStart:], "Kafka Server started") {
		return errors.New("not all listeners are open")
	}
	name := p.properties["inter.broker.listener.name"]
	if _, ok := p.ports[name]; !ok {
		name, _, _ = strings.Cut(p.properties["listeners"], "://")
	}
	c, err := p.connect(context.Background(), name, dialOptions{user: "root"})
	if err != nil {
		return err
	}
	defer c.close()
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.Topics = 12, []kmsg.MetadataRequestTopic{}
	resp, failure := c.exchange(req, responseTimeout)
	if failure != "" {
		return errors.New(failure)
	}
	if brokers := resp.(*kmsg.MetadataResponse).Brokers; len(brokers) == 0 {
		return errors.New("no broker is registered")
	}
	return nil
}

// stop closes the cached connections, sends SIGTERM and waits for the process to exit. It kills a process that takes
// longer than shutdownTimeout, which is an error only for brokerlab.
func (p *brokerProcess) stop() error {
	p.mu.Lock()
	for user, c := range p.sessions {
		c.close()
		delete(p.sessions, user)
	}
	p.mu.Unlock()
	if p.cmd == nil || p.cmd.Process == nil || p.exited == nil {
		return nil
	}
	_ = p.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-p.exited:
		return nil
	case <-time.After(p.shutdownTimeout()):
		_ = p.cmd.Process.Kill()
		<-p.exited
		if p.name == "ours" {
			return fmt.Errorf("it did not end within %v of SIGTERM", p.shutdownTimeout())
		}
		return nil
	}
}

// shutdownTimeout returns how long stop waits before it kills the process. Kafka's is short, because it does not always
// exit while clients are blocked.
func (p *brokerProcess) shutdownTimeout() time.Duration {
	if p.name == "kafka" {
		return 20 * time.Second
	}
	return responseTimeout
}

// log returns the broker's output so far, including that from before a restart.
func (p *brokerProcess) log() string { return p.output.String() }

// logTail returns the last lines of the broker's output.
func (p *brokerProcess) logTail() string { return kit.LastLines(p.log(), kit.LogTailLines) }

// address returns the host:port at which to dial the named listener. The default listeners are named after their
// protocols.
func (p *brokerProcess) address(listener string) string {
	host := "127.0.0.1"
	for entry := range strings.SplitSeq(p.properties["listeners"], ",") {
		if hostPort, ok := strings.CutPrefix(entry, listener+"://"); ok {
			host = strings.Trim(hostPort[:strings.LastIndex(hostPort, ":")], "[]")
		}
	}
	switch host {
	case "", "0.0.0.0":
		host = "127.0.0.1"
	case "::":
		host = "::1"
	}
	return net.JoinHostPort(host, strconv.Itoa(p.ports[listener]))
}

// protocol returns the security protocol of the named listener.
func (p *brokerProcess) protocol(listener string) string {
	for entry := range strings.SplitSeq(p.properties["listener.security.protocol.map"], ",") {
		if name, protocol, _ := strings.Cut(strings.TrimSpace(entry), ":"); name == listener {
			return protocol
		}
	}
	return listener
}

// port returns the port of the named listener. The first call for a name picks a free port.
func (p *brokerProcess) port(name string) int {
	if port, ok := p.ports[name]; ok {
		return port
	}
	p.ports[name] = kit.FreePort()
	return p.ports[name]
}

// kafkaRelease is the release to compare with. If Kafka cannot run here, kafkaMissingReason holds the reason.
var kafkaRelease, kafkaMissingReason = findKafka()

func findKafka() (release kit.Kafka, reason string) {
	if _, err := exec.LookPath("java"); err != nil {
		return release, "Kafka cannot run: java is not installed (make deps installs it)"
	}
	if _, err := exec.LookPath("javac"); err != nil {
		return release, "javac is not installed: the comparison with Kafka needs a JDK"
	}
	release, err := kit.FindKafka(kafkaVersion)
	if err != nil {
		return release, err.Error()
	}
	return release, ""
}

// needKafka skips t if Kafka cannot be started here. Its first call builds every program that a case runs, so that no
// compiler competes with a broker for CPU time.
func needKafka(t *testing.T) {
	t.Helper()
	if kafkaMissingReason != "" {
		knownDifferences.incomplete.Store(true)
		t.Skip("missing dependency: " + kafkaMissingReason)
	}
	for _, build := range []func() (string, error){kit.FindBinary, javaClassPath} {
		if _, err := build(); err != nil {
			t.Fatal(err)
		}
	}
}

// javaClassPath returns the class path of the Java programs Authorize and Beans. The first call compiles them.
var (
	classesDir    string
	javaClassPath = sync.OnceValues(func() (string, error) {
		var err error
		if classesDir, err = os.MkdirTemp("", "brokerlab-fidelity-java-"); err != nil {
			return "", err
		}
		libs := filepath.Join(kafkaRelease.Libs, "*")
		javac := exec.Command("javac", "-proc:none", "-encoding", "UTF-8", "-d", classesDir, "-cp", libs, "../java/Authorize.java", "testdata/Beans.java")
		if out, err := javac.CombinedOutput(); err != nil {
			return "", fmt.Errorf("compile the Java programs: %w\n%s", err, out)
		}
		return classesDir + string(os.PathListSeparator) + libs, nil
	})
)
