package broker_test

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
)

// childDirEnv is the environment variable that makes this test binary run as a broker. Its value is the data directory.
const childDirEnv = "BROKERLAB_TEST_BROKER_DIR"

// childAuthorizerEnv gives the child broker an authorizer with allow.everyone.if.no.acl.found=true.
const childAuthorizerEnv = "BROKERLAB_TEST_BROKER_AUTHORIZER"

// childPolicyEnv sets the child broker's client.config.policy.class.name.
const childPolicyEnv = "BROKERLAB_TEST_BROKER_POLICY"

func TestMain(m *testing.M) {
	if dir := os.Getenv(childDirEnv); dir != "" {
		os.Exit(runChildBroker(dir))
	}
	os.Exit(m.Run())
}

// runChildBroker runs a broker until it is killed or its standard input is closed. It prints the broker's address as
// the first line, and returns the exit status.
func runChildBroker(dir string) int {
	cfg := plainConfig()
	cfg.LogDirs = []string{dir}
	if os.Getenv(childAuthorizerEnv) != "" {
		cfg.Authorizer, cfg.AllowEveryone = broker.StandardAuthorizer, true
	}
	cfg.ConfigPolicy = os.Getenv(childPolicyEnv)
	b, err := broker.New(cfg)
	if err != nil {
		_, _ = fmt.Fprintln(os.Stderr, err)
		return 2
	}
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // returns when the parent closes the pipe or exits
		stop()
	}()
	if _, err := fmt.Fprintln(os.Stdout, b.Addr("PLAINTEXT")); err != nil {
		return 2
	}
	if err := b.Serve(ctx); err != nil {
		_, _ = fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// childProcess is a broker that runs in a separate process.
type childProcess struct {
	cmd  *exec.Cmd
	addr string
}

// startChild runs this test binary as a broker on the data directory dir, and waits until the child has printed its
// address. env holds additional NAME=value variables. The child is killed when the test ends.
func startChild(t *testing.T, dir string, env ...string) *childProcess {
	t.Helper()
	exe, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(context.WithoutCancel(t.Context()), exe)
	cmd.Env = append(os.Environ(), childDirEnv+"="+dir)
	cmd.Env = append(cmd.Env, env...)
	cmd.Stderr = t.Output()
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err = cmd.Start(); err != nil {
		t.Fatal(err)
	}
	c := &childProcess{cmd: cmd}
	t.Cleanup(func() {
		_ = stdin.Close() // the pipe is closed already if the child was killed
		c.kill()
	})
	line := make([]byte, 64) // enough for an address and port
	n, err := stdout.Read(line)
	if err != nil {
		t.Fatalf("the child broker said nothing: %v", err)
	}
	c.addr = strings.TrimSpace(string(line[:n]))
	return c
}

// kill sends SIGKILL and waits for the process to exit.
func (c *childProcess) kill() {
	_ = c.cmd.Process.Kill() // the process may have exited already
	_ = c.cmd.Wait()
}

func TestAcknowledgedWritesSurviveKill9(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	ctx := testContext(t)
	var want []string
	var cluster string
	for round := range 3 {
		b := startChild(t, dir)
		c, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("kept"))
		if err != nil {
			t.Fatal(err)
		}
		admin := kadm.NewClient(c)
		meta, err := admin.BrokerMetadata(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if cluster == "" {
			cluster = meta.Cluster
		}
		if meta.Cluster != cluster || len(cluster) != 22 {
			t.Errorf("round %d: cluster id %q, want %q", round, meta.Cluster, cluster)
		}
		for i := range 20 {
			value := fmt.Sprintf("%d/%d", round, i)
			if err = c.ProduceSync(ctx, kgo.StringRecord(value)).FirstErr(); err != nil {
				t.Fatalf("round %d: produce: %v", round, err)
			}
			want = append(want, value)
		}
		user := fmt.Sprint("user", round)
		if _, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "x"}}); err != nil {
			t.Fatal(err)
		}
		b.kill()
		c.Close()
	}

	b := startChild(t, dir)
	c, err := kgo.NewClient(kgo.SeedBrokers(b.addr), kgo.ConsumeTopics("kept"))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var got []string
	for len(got) < len(want) {
		f := c.PollFetches(ctx)
		if err = f.Err(); err != nil {
			t.Fatalf("poll after %d of %d records: %v", len(got), len(want), err)
		}
		for r := range f.RecordsAll() {
			got = append(got, string(r.Value))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("read %v, want %v", got, want)
	}
	users, err := kadm.NewClient(c).DescribeUserSCRAMs(ctx)
	if err != nil || len(users) != 3 {
		t.Errorf("DescribeUserSCRAMs = %v, %v, want three users", users, err)
	}
}

func TestDataDirectoryIsLockedByOneBroker(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	cfg := plainConfig()
	cfg.LogDirs = []string{dir}
	start(t, cfg)
	second := plainConfig()
	second.LogDirs = []string{dir}
	if b, err := broker.New(second); err == nil || !strings.Contains(err.Error(), "in use by another process") {
		t.Errorf("New = %v, %v, want an error: the directory is in use", b, err)
	}
}

func TestADirectoryOfAnotherClusterOrBrokerIsRefused(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	text := "version=1\ncluster.id=abc\nnode.id=7\n"
	if err := os.WriteFile(filepath.Join(dir, "meta.properties"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(*broker.Config){
		"stored node id 7 doesn't match node id 1": func(*broker.Config) {},
		"expected xyz, but read abc":               func(c *broker.Config) { c.NodeID, c.ClusterID = 7, "xyz" },
	} {
		cfg := plainConfig()
		cfg.LogDirs = []string{dir}
		change(cfg)
		if b, err := broker.New(cfg); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("New = %v, %v, want %q", b, err, want)
		}
	}
}

// After New has failed, the same port can be bound and the same directory can be locked.
func TestFailedStartReleasesAllResources(t *testing.T) {
	t.Parallel()
	otherBroker := start(t, plainConfig())
	dir := t.TempDir()
	cfg := plainConfig()
	cfg.LogDirs = []string{dir}
	first := broker.ListenerConfig{Name: "FIRST", Protocol: broker.Plaintext, Host: "127.0.0.1", Threads: 1}
	second := first
	second.Name, second.Port = "SECOND", int(otherBroker.Addr("PLAINTEXT").Port())
	cfg.Listeners = []broker.ListenerConfig{first, second}
	if b, err := broker.New(cfg); err == nil || !strings.Contains(err.Error(), "listener SECOND") {
		t.Fatalf("New = %v, %v, want an error of listener SECOND", b, err)
	}
	cfg.Listeners = []broker.ListenerConfig{first}
	b, err := broker.New(cfg)
	if err != nil {
		t.Fatalf("New afterwards: %v", err)
	}
	firstAddr := b.Addr("FIRST")
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := b.Shutdown(ctx); err != nil {
		t.Fatalf("Shutdown of a broker that never served: %v", err)
	}
	first.Port = int(firstAddr.Port())
	cfg.Listeners = []broker.ListenerConfig{first}
	start(t, cfg)
}

func TestShutdownEndsPendingRequests(t *testing.T) {
	t.Parallel()
	cfg := plainConfig()
	b, err := broker.New(cfg, broker.WithLog(testLog(t)))
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- b.Serve(context.WithoutCancel(t.Context())) }()
	<-b.Ready()
	r := dial(t, b.Addr("PLAINTEXT"))
	roundTrip[*kmsg.MetadataResponse](r, autoCreateRequest("waited-for"))
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Version = 12
	fetch.MaxWaitMillis = 60_000
	fetch.MinBytes = 1
	fetch.MaxBytes = 1 << 20
	p := kmsg.NewFetchRequestTopicPartition()
	p.PartitionMaxBytes = 1 << 20
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "waited-for", Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	r.send(fetch)
	began := time.Now()
	if err := b.Shutdown(testContext(t)); err != nil {
		t.Errorf("Shutdown: %v", err)
	}
	if err := <-served; err != nil {
		t.Errorf("Serve: %v", err)
	}
	if took := time.Since(began); took > 30*time.Second {
		t.Errorf("Shutdown took %v: it waited for a long poll", took)
	}
	r.wantClosedWithoutResponse("a long poll at shutdown")
}

// autoCreateRequest returns a Metadata request that creates the topic if it is missing.
func autoCreateRequest(topic string) *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.Version, req.AllowAutoTopicCreation = 4, true
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	return req
}
