package kafkaagent

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

func list(t *testing.T, a *Agent) (Listing, map[netip.AddrPort]Channel) {
	t.Helper()
	listing, err := a.List(t.Context())
	check(t, err)
	byClient := map[netip.AddrPort]Channel{}
	for i := range listing.Channels {
		byClient[listing.Channels[i].Remote] = listing.Channels[i]
	}
	return listing, byClient
}

// connectEveryKind opens connections in every state, and returns the channels that they must be listed as.
func connectEveryKind(t *testing.T, k *kafka) map[netip.AddrPort]Channel {
	t.Helper()
	want := map[netip.AddrPort]Channel{}
	add := func(c client, state, principal string, source PrincipalSource, channel Channel) {
		for name, address := range k.addresses {
			if address.String() == c.RemoteAddr().String() {
				channel.Listener, channel.Protocol, channel.Local = name, protocols[name], address
			}
		}
		if conn, ok := c.Conn.(*tls.Conn); ok {
			if channel.TLS == nil {
				channel.TLS = &TLS{}
			}
			channel.TLS.Version, channel.TLS.ServerName = "TLSv1.3", "kafka.test"
			channel.TLS.Cipher = tls.CipherSuiteName(conn.ConnectionState().CipherSuite)
		}
		channel.Remote, channel.State, channel.Principal, channel.PrincipalSource = c.address(), state, principal, source
		want[channel.Remote] = channel
	}
	certificate := func(subject string) Channel {
		return Channel{TLS: &TLS{PeerSubject: subject, PeerSerial: "4660", PeerNotAfter: notAfter.UnixMilli()}}
	}
	const anonymous = "User:ANONYMOUS"
	bob, carol := plain.Auth{User: "bob", Pass: "secret"}.AsMechanism(), scram.Auth{User: "carol", Pass: "secret"}.AsSha256Mechanism()
	encode := base64.RawURLEncoding.EncodeToString
	dave := oauth.Auth{Token: encode([]byte(`{"alg":"none"}`)) + "." + encode(fmt.Appendf(nil, `{"sub":"d\"ä\u0001ve","exp":%d}`, notAfter.Unix())) + "."}
	long := strings.Repeat("x", 30000)

	add(k.dial(t, "PLAIN"), "open", anonymous, FromBuilder, Channel{})
	add(k.dial(t, "CONTROLLER"), "open", anonymous, FromBuilder, Channel{})
	add(k.dial(t, "PLAIN").software("app"), "open", anonymous, FromBuilder, Channel{SoftwareName: "app", SoftwareVersion: "1.2"})
	add(k.dial(t, "PLAIN").software(long), "open", anonymous, FromBuilder, Channel{SoftwareName: long[:256] + "...", SoftwareVersion: "1.2"})
	add(k.dial(t, "TLS"), "handshaking", "", "", Channel{})
	add(k.dial(t, "TLS").tls(), "open", anonymous, FromBuilder, Channel{})
	add(k.dial(t, "TLS").tls(k.certificates["Alice"]), "open", "User:alice", FromBuilder, certificate("CN=Alice,O=Test"))
	add(k.dial(t, "TLS").tls(k.certificates["unmapped"]), "open", "", "", certificate("CN=unmapped,O=Other"))
	add(k.dial(t, "SASL").tls(), "authenticating", "", "", Channel{})
	add(k.dial(t, "SASL").tls().saslHandshake("PLAIN"), "authenticating", "", "", Channel{})
	add(k.dial(t, "SASL").tls().sasl(bob), "open", "User:bob", FromBuilder, Channel{SASLMechanism: "PLAIN"})
	add(k.dial(t, "SASL").tls().sasl(carol), "open", "User:carol", FromBuilder, Channel{SASLMechanism: "SCRAM-SHA-256"})
	add(k.dial(t, "SASL").tls().sasl(dave.AsMechanism()), "open", "User:d\"ä\x01ve", FromBuilder, Channel{SASLMechanism: "OAUTHBEARER"})
	add(k.dial(t, "SASL").tls().sasl(bob).saslHandshake("PLAIN"), "reauthenticating", "User:bob", FromBuilder, Channel{SASLMechanism: "PLAIN"})
	add(k.dial(t, "SASL").tls().sasl(bob).sasl(bob), "open", "User:bob", FromBuilder, Channel{SASLMechanism: "PLAIN"})

	add(k.dial(t, "CUSTOMTLS").tls(), "open", "", "", Channel{})
	add(k.dial(t, "CUSTOMTLS").tls(k.certificates["Alice"]), "open", "User:CN=Alice,O=Test", FromCertificate, certificate("CN=Alice,O=Test"))
	add(k.dial(t, "CUSTOMSASL").sasl(bob), "open", "User:bob", FromSASLName, Channel{SASLMechanism: "PLAIN"})
	principal, source := "Team:custom", FromBuilder // Kafka keeps the builder's result from the first request on
	if k.version < "4.4" {
		principal, source = "User:bob", FromSASLName
	}
	add(k.dial(t, "CUSTOMSASL").sasl(bob).software("app"), "open", principal, source,
		Channel{SASLMechanism: "PLAIN", SoftwareName: "app", SoftwareVersion: "1.2"})
	return want
}

func wantEveryKindListed(t *testing.T, k *kafka, a *Agent) {
	t.Helper()
	want := connectEveryKind(t, k)
	var (
		listing Listing
		diff    string
	)
	defer func() {
		if diff != "" {
			t.Errorf("channels (-want +got):\n%s", diff)
		}
	}()
	testenv.Eventually(t, "the channels", func() bool {
		var got map[netip.AddrPort]Channel
		listing, got = list(t, a)
		maps.DeleteFunc(got, func(client netip.AddrPort, _ Channel) bool { return want[client].State == "" }) // Kafka's own
		diff = cmp.Diff(want, got, cmpopts.EquateComparable(netip.AddrPort{}), cmpopts.IgnoreFields(Channel{}, "ID"))
		return diff == ""
	})
	for i := range listing.Channels {
		if c := &listing.Channels[i]; !strings.HasPrefix(c.ID, fmt.Sprintf("%s-%s-", c.Local, c.Remote)) {
			t.Errorf("the connection from %s has the ID %q", c.Remote, c.ID)
		}
	}
	if listing.NodeID != 7 || listing.KafkaVersion != k.version || listing.Incomplete || len(listing.Listeners) != len(protocols) {
		t.Errorf("node %d, Kafka %s, incomplete %v, listeners %v", listing.NodeID, listing.KafkaVersion, listing.Incomplete, listing.Listeners)
	}
	for _, l := range listing.Listeners {
		if l != (Listener{l.Name, protocols[l.Name], k.addresses[l.Name], l.Name == "CONTROLLER"}) {
			t.Errorf("listener %+v", l)
		}
	}
	log := k.log()
	if byKafka, byAgent := strings.Count(log, "builder called by data-plane"), strings.Count(log, "builder called by brokerlab"); byKafka == 0 || byAgent > 0 {
		t.Errorf("Kafka called the custom builder %d times and the agent %d times, want some and none", byKafka, byAgent)
	}
	t.Logf("Kafka %s on Java %s", listing.KafkaVersion, listing.JavaVersion)
}

// It runs each Kafka in BROKERLAB_KAFKA_DIR on each installed JDK.
func TestEveryKindOfConnectionIsListedAndNoCustomBuilderIsCalled(t *testing.T) {
	testenv.Long(t, "starts Apache Kafka")
	homes := must(filepath.Glob(kafkaDir() + "/[0-9]*/libs"))
	if len(homes) == 0 || len(javas()) == 0 {
		t.Skip("missing dependency: Apache Kafka and a JDK")
	}
	for _, libs := range homes {
		for major, java := range javas() {
			version := filepath.Base(filepath.Dir(libs))
			if version >= "4" && major < 17 {
				continue
			}
			t.Run(fmt.Sprintf("Kafka %s on JDK %d", version, major), func(t *testing.T) {
				k := startKafka(t, kafka{version: version, java: java})
				wantEveryKindListed(t, k, connect(t, k.pid, Options{Attach: true}))
			})
		}
	}
}

func TestJavaagentListsKafkaWithDynamicLoadingOff(t *testing.T) {
	k := startKafka(t, kafka{options: []string{javaagent(), "-XX:-EnableDynamicAgentLoading", "-XX:+DisableAttachMechanism"}})
	wantEveryKindListed(t, k, connect(t, k.pid, Options{}))
}

func TestKafkaOfAnotherUserInItsOwnNamespacesIsListed(t *testing.T) {
	testenv.NeedRoot(t)
	for _, tool := range []string{"jattach", "jcmd"} {
		t.Run(tool, func(t *testing.T) {
			testenv.NeedPrograms(t, tool, "unshare", "nsenter", "setpriv", "ip", "bash")
			k := startKafka(t, kafka{isolated: true})
			a := connect(t, k.pid, Options{Attach: true, Tool: tool})
			if p := a.process; p.uid != nobody || p.innerPID != "1" || p.sharesWithSelf("ns/mnt") || p.sharesWithSelf("ns/net") {
				t.Fatalf("Kafka is not isolated: %+v", p)
			}
			address := k.addresses["TLS"]
			startEcho(t, exec.Command("nsenter", "-n", "-t", strconv.Itoa(k.pid), "bash", "-c",
				fmt.Sprintf("exec 3<>/dev/tcp/%s/%d && exec cat", address.Addr(), address.Port())))
			testenv.Eventually(t, "the client's channel", func() bool {
				listing, _ := list(t, a)
				return slices.ContainsFunc(listing.Channels, func(c Channel) bool { return c.Local == address && c.State == "handshaking" })
			})
			if os.WriteFile(a.tmp.path("filler"), make([]byte, 6<<20), 0o600) == nil {
				t.Fatal("Kafka's /tmp is not full")
			}
			if _, err := a.List(t.Context()); err == nil || !strings.Contains(err.Error(), "less than 1 MiB free in its /tmp") {
				t.Errorf("List = %v, want a refusal for the full /tmp", err)
			}
			a.tmp.remove("filler")
			list(t, a)
			if files := must(filepath.Glob(a.tmp.path(".brokerlab*"))); len(files) > 0 {
				t.Errorf("files are left: %v", files)
			}
		})
	}
}

func TestHeldConnectionsAreInEveryListingUnderChurn(t *testing.T) {
	k := startKafka(t, kafka{options: []string{javaagent()}})
	a := connect(t, k.pid, Options{})
	held := hold(t, k, a, 500)
	ctx, cancel := context.WithCancel(t.Context())
	var churn sync.WaitGroup
	defer churn.Wait()
	defer cancel()
	churned := 0
	churn.Go(func() {
		for ctx.Err() == nil {
			if conn, err := net.DialTimeout("tcp", k.addresses["PLAIN"].String(), 10*time.Millisecond); err == nil {
				conn.Close()
				churned++
			}
		}
	})
	for range 100 {
		listing, got := list(t, a)
		if missing := slices.DeleteFunc(slices.Clone(held), func(c netip.AddrPort) bool { return got[c].State == "open" }); len(missing) > 0 {
			t.Fatalf("%d held connections are missing; incomplete: %v", len(missing), listing.Incomplete)
		}
	}
	cancel()
	churn.Wait()
	t.Logf("%d connections opened and closed meanwhile", churned)
	if churned == 0 {
		t.Error("there was no churn")
	}
}

// hold opens connections, every fifth with a client certificate, and waits until all are listed.
func hold(t *testing.T, k *kafka, a *Agent, n int) (clients []netip.AddrPort) {
	t.Helper()
	for i := range n {
		if i%5 == 0 {
			clients = append(clients, k.dial(t, "TLS").tls(k.certificates["Alice"]).software("held").address())
		} else {
			clients = append(clients, k.dial(t, "PLAIN").software("held").address())
		}
	}
	testenv.Eventually(t, "the held connections", func() bool {
		_, got := list(t, a)
		return !slices.ContainsFunc(clients, func(c netip.AddrPort) bool { return got[c].State != "open" })
	})
	return clients
}

func TestAThousandListingsDoNotGrowTheJVM(t *testing.T) {
	testenv.NeedPrograms(t, "jcmd")
	// Without these options the JVM itself starts and ends threads, and keeps dead objects in a full collection.
	k := startKafka(t, kafka{options: []string{
		"-XX:-UseDynamicNumberOfGCThreads", "-XX:-UseDynamicNumberOfCompilerThreads", "-XX:MarkSweepDeadRatio=0",
	}})
	hold(t, k, connect(t, k.pid, Options{Attach: true}), 500)
	type usage struct{ threads, descriptors, liveBytes int }
	measureAfter := func(listings int) (u usage) {
		for range listings {
			a := must(Connect(t.Context(), k.pid, Options{Attach: true}))
			list(t, a)
			check(t, a.Close())
		}
		u.threads, u.descriptors = threadsNamed(k.pid, ""), len(must(os.ReadDir(fmt.Sprintf("/proc/%d/fd", k.pid))))
		_, total, _ := strings.Cut(run(t, "jcmd", strconv.Itoa(k.pid), "GC.class_histogram"), "\nTotal")
		var objects int
		must(fmt.Sscan(total, &objects, &u.liveBytes))
		return u
	}
	measureAfter(50)
	before, after := measureAfter(50), measureAfter(1000)
	t.Logf("before %+v, after %+v", before, after)
	// Kafka's timers start a few threads and open a few files. The heap may grow by 400 bytes per listing.
	if after.threads > before.threads+3 || after.descriptors > before.descriptors+3 || after.liveBytes > before.liveBytes+400_000 {
		t.Error("the JVM grew")
	}
}
