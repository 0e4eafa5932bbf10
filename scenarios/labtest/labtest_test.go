package labtest_test

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/scenarios/labtest"
)

func TestMain(m *testing.M) { labtest.Main(m) }

const oneBroker = `
	nodes: {broker: {kind: broker}}
	subnets: {office: {cidr: [10.20.0.0/24, "fd00:20::/64"]}}`

func needLabs(t *testing.T) {
	t.Helper()
	if err := netlab.Privileges(); err != nil {
		t.Skip("missing dependency:", err)
	}
}

// newClient returns a franz-go client that has nothing but the settings.
func newClient(t *testing.T, settings *netlab.ClientSettings) *kgo.Client {
	t.Helper()
	options := []kgo.Opt{kgo.SeedBrokers(settings.Seeds...), kgo.Dialer(settings.DialTLSContext)}
	switch settings.Mechanism {
	case "PLAIN":
		options = append(options, kgo.SASL(plain.Auth{User: settings.Username, Pass: settings.Password}.AsMechanism()))
	case "SCRAM-SHA-512":
		options = append(options, kgo.SASL(scram.Auth{User: settings.Username, Pass: settings.Password}.AsSha512Mechanism()))
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func produce(t *testing.T, client *kgo.Client) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	return client.ProduceSync(ctx, &kgo.Record{Topic: "orders"}).FirstErr()
}

// awaitClients polls until the lab's connections are those of these clients, each written as "NODE LISTENER PRINCIPAL
// ADDRESS".
func awaitClients(t *testing.T, lab *labtest.Lab, want ...string) {
	t.Helper()
	deadline := time.Now().Add(30 * time.Second)
	for {
		var got []string
		for _, c := range lab.Connections() {
			got = append(got, fmt.Sprint(c.Node, " ", c.Listener, " ", c.Principal, " ", c.Address))
		}
		slices.Sort(got)
		if got = slices.Compact(got); slices.Equal(got, want) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("clients = %q, want %q", got, want)
		}
	}
}

func TestAClientIsListedWithItsAddressAndPrincipalUntilItCloses(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"broker", "kafka"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			needLabs(t)
			if _, err := kafkahome.Find(kafkahome.Default); kind == "kafka" && err != nil {
				t.Skip("missing dependency:", err)
			}
			lab := labtest.Start(t, strings.Replace(oneBroker, "kind: broker", "kind: "+kind, 1)+"\n\ttopics: {orders: {}}")
			for _, c := range []struct{ subnet, address, listener, user, want string }{
				{"office", "", "PLAINTEXT", "", "PLAINTEXT User:ANONYMOUS 10.20.0.1"},
				{"office", "10.20.0.7", "ssl", "alice", "SSL User:alice 10.20.0.7"},
				{"office", "10.20.0.7", "SSL", "", "SSL User:ANONYMOUS 10.20.0.7"},
				{"10.20.0.0/24", "10.20.0.8", "SASL_PLAINTEXT", "bob", "SASL_PLAINTEXT User:bob 10.20.0.8"},
				{"fd00:20::/64", "", "SASL_SSL", "bob", "SASL_SSL User:bob fd00:20::1"},
			} {
				if strings.Contains(c.subnet, ":") && netlab.IPv6() != nil {
					continue
				}
				client := newClient(t, lab.ClientSettings(c.subnet, c.address, c.listener, c.user))
				if err := produce(t, client); err != nil {
					t.Fatalf("%+v: %v", c, err)
				}
				awaitClients(t, lab, "broker "+c.want)
				client.Close()
				awaitClients(t, lab)
			}
		})
	}
}

func TestTheConnectionsOfAllRunningBrokersAreListed(t *testing.T) {
	t.Parallel()
	needLabs(t)
	lab := labtest.Start(t, "brokers: 2\nsubnets: {office: {cidr: 10.20.0.0/24}}")
	settings := lab.ClientSettings("office", "", "PLAINTEXT", "")
	for _, seed := range settings.Seeds {
		if _, err := netip.ParseAddrPort(seed); err != nil {
			t.Errorf("seed %s needs DNS", seed)
		}
		conn, err := settings.Dial("tcp", seed)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
	}
	awaitClients(t, lab, "broker1 PLAINTEXT User:ANONYMOUS 10.20.0.1", "broker2 PLAINTEXT User:ANONYMOUS 10.20.0.1")
	node, err := lab.Node("broker1")
	if err == nil {
		err = node.Stop(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	awaitClients(t, lab, "broker2 PLAINTEXT User:ANONYMOUS 10.20.0.1")
}

func TestTheUsersAndACLsOfTheFileApply(t *testing.T) {
	t.Parallel()
	needLabs(t)
	lab := labtest.Start(t, `
		nodes:
		  broker:
		    kind: broker
		    config:
		      authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
		      sasl.enabled.mechanisms: SCRAM-SHA-512
		subnets: {office: {cidr: 10.20.0.0/24}}
		users: {reporting: {password: other}}
		topics: {orders: {}}
		acls: [{principal: "User:reporting", host: 10.20.0.0/28, operation: WRITE, resource: "Topic:orders"}]`)
	for address, want := range map[string]error{"10.20.0.7": nil, "10.20.0.77": kerr.TopicAuthorizationFailed} {
		client := newClient(t, lab.ClientSettings("office", address, "SASL_SSL", "reporting"))
		if err := produce(t, client); !errors.Is(err, want) {
			t.Errorf("produce from %s = %v, want %v", address, err, want)
		}
	}
}

func TestAClientWithoutADialerUsesAPortOnLoopback(t *testing.T) {
	t.Parallel()
	needLabs(t)
	lab := labtest.Start(t, fmt.Sprintf(`
		nodes: {broker: {kind: broker, expose: [%d]}}
		topics: {orders: {}}`, labtest.FreePort(t)))
	bootstrap := lab.LoopbackSettings("PLAINTEXT", "").Seeds[0]
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	if err := produce(t, client); err != nil {
		t.Fatal(err)
	}
	awaitClients(t, lab, "broker EXPOSED_"+strings.TrimPrefix(bootstrap, "127.0.0.1:")+" User:ANONYMOUS 169.254.0.1")
}

func TestTheLabIsRemovedWithItsTest(t *testing.T) {
	needLabs(t)
	var name string
	t.Run("test", func(t *testing.T) { name = labtest.Start(t, oneBroker).Name() })
	if leaks, err := netlab.Leaks(name, netlab.Options{}); err != nil || len(leaks) > 0 {
		t.Errorf("Leaks = %v, %v, want none", leaks, err)
	}
}

// failingTest records the fatal error that a test is expected to have.
type failingTest struct {
	testing.TB
	message string
}

func (f *failingTest) Fatal(args ...any) { f.Fatalf("%s", fmt.Sprint(args...)) }

func (f *failingTest) Fatalf(format string, args ...any) {
	f.message = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// fatalError runs body, and returns the message with which it failed.
func fatalError(t *testing.T, body func(testing.TB)) string {
	t.Helper()
	test := &failingTest{TB: t}
	done := make(chan struct{})
	go func() {
		defer close(done)
		body(test)
	}()
	<-done
	return test.message
}

func TestBadInputFailsTheTestAndNamesTheValue(t *testing.T) {
	t.Parallel()
	needLabs(t)
	for text, want := range map[string]string{
		"\nnodes: {b: {kind: broker, config: {max.conections: 1}}}":    "lab file:2: max.conections",
		"nodes: {b: {kind: broker, config: {min.insync.replicas: 2}}}": "min.insync.replicas",
		"nodes: {b: {kind: brokr}}":                                    "brokr",
		"nodes: {b: {kind: kafka, version: 3.7.0}}":                    "kafka fetch 3.7.0",
		"nodes: {b: {kind: broker}}\nsteps: [{restart: b}]":            "steps",
	} {
		if got := fatalError(t, func(tb testing.TB) { tb.Helper(); labtest.Start(tb, text) }); !strings.Contains(got, want) {
			t.Errorf("Start(%q) fails with %q, want %q in it", text, got, want)
		}
	}
	for want, args := range map[string][4]string{
		"home":              {"home", "", "SSL", "alice"},
		"10.21.0.1":         {"office", "10.21.0.1", "SSL", "alice"},
		"SASL_SSL, SSL":     {"office", "", "TLS", "alice"},
		"admin, alice, bob": {"office", "", "SSL", "carol"},
	} {
		got := fatalError(t, func(tb testing.TB) {
			tb.Helper()
			labtest.Start(tb, oneBroker).ClientSettings(args[0], args[1], args[2], args[3])
		})
		if !strings.Contains(got, want) {
			t.Errorf("ClientSettings(%q) fails with %q, want %q in it", args, got, want)
		}
	}
}

func TestATargetThatIsMissingFailsTheTest(t *testing.T) {
	needLabs(t)
	t.Setenv("BROKERLAB_TARGET", "kafka")
	t.Setenv(kafkahome.Variable, t.TempDir())
	if got := fatalError(t, func(tb testing.TB) { tb.Helper(); labtest.Start(tb, oneBroker) }); !strings.Contains(got, "kafka fetch") {
		t.Errorf("Start fails with %q, want the remedy", got)
	}
}

func TestThisTestBinaryIsNotTakenForBrokerlab(t *testing.T) {
	needLabs(t)
	t.Setenv("BROKERLAB_BINARY", "/proc/self/exe")
	if got := fatalError(t, func(tb testing.TB) { tb.Helper(); labtest.Start(tb, oneBroker) }); !strings.Contains(got, "BROKERLAB_BINARY") {
		t.Errorf("Start fails with %q, want the variable in it", got)
	}
}

func TestTheTextMayBeWrittenInAnyCommonForm(t *testing.T) {
	t.Parallel()
	needLabs(t)
	for _, text := range []string{
		"{nodes: {b: {kind: broker}}}",
		"nodes:\n\t\t  b: {kind: broker}\n\t",
		"name: mine\nnodes:\n  b: {kind: broker}",
		"nodes:\n\t\t  b: {kind: broker}\n\t\ttopics: {orders: {}}\n\t",
		"\n    # a comment\n    nodes:\n      b: {kind: broker}\n",
	} {
		if _, err := labtest.Start(t, text).Node("b"); err != nil {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func TestConnectionsThatCannotBeListedFailTheTest(t *testing.T) {
	t.Parallel()
	needLabs(t)
	for want, disturb := range map[string]func(*labtest.Lab){
		"exited": func(lab *labtest.Lab) {
			status, _ := lab.Nodes()[0].Status(t.Context())
			if status.PID > 0 {
				_ = syscall.Kill(status.PID, syscall.SIGKILL)
			}
			for status.State == netlab.StateRunning {
				status, _ = lab.Nodes()[0].Status(t.Context())
			}
		},
		"not up": func(lab *labtest.Lab) { _ = lab.Down(t.Context()) },
		"max.connections=2": func(lab *labtest.Lab) {
			settings := lab.ClientSettings("office", "", "SSL", "alice")
			for range 2 {
				if conn, err := settings.DialTLSContext(t.Context(), "tcp", settings.Seeds[0]); err == nil {
					t.Cleanup(func() { conn.Close() })
				}
			}
		},
	} {
		got := fatalError(t, func(tb testing.TB) {
			tb.Helper()
			lab := labtest.Start(tb, strings.Replace(oneBroker, "kind: broker", "kind: broker, config: {max.connections: 2}", 1))
			awaitClients(t, lab)
			disturb(lab)
			lab.Connections()
		})
		if !strings.Contains(got, want) {
			t.Errorf("Connections fails with %q, want %q in it", got, want)
		}
	}
}

func TestTheLabOfATestThatHasAlreadyDiedDoesNotStay(t *testing.T) {
	t.Parallel()
	needLabs(t)
	test := exec.CommandContext(t.Context(), "true")
	if err := test.Run(); err != nil {
		t.Fatal(err)
	}
	pid := strconv.Itoa(test.Process.Pid)
	ctx, cancel := context.WithTimeout(t.Context(), 45*time.Second) // less than the owner waits for the lab's lock
	defer cancel()
	up := exec.CommandContext(ctx, testenv.Binary(t), "lab", "up", "--for-test", pid, "-")
	up.Stdin = strings.NewReader("nodes: {b: {kind: broker}}")
	out, _ := up.CombinedOutput() // it fails, unless it is done before the owner has noticed
	if !strings.Contains(string(out), "test-"+pid) {
		t.Fatalf("lab up did not begin:\n%s", out)
	}
	gomega.NewWithT(t).Eventually(func() ([]string, error) { return netlab.List(netlab.Options{}) }).
		WithTimeout(time.Minute).ShouldNot(gomega.ContainElement(gomega.HavePrefix("test-" + pid + "-")))
}
