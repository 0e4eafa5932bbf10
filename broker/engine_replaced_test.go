package broker_test

import (
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// restartHost is the address of the engines in this file, which are restarted on the same ports.
const restartHost = "127.0.0.19"

// freePorts finds n consecutive free ports on restartHost, and returns the first.
func freePorts(t *testing.T, n int) int {
	t.Helper()
	const maxAttempts = 100
	for range maxAttempts {
		first, err := net.Listen("tcp", restartHost+":0")
		if err != nil {
			t.Fatal(err)
		}
		port := first.Addr().(*net.TCPAddr).Port
		sockets := []net.Listener{first}
		for len(sockets) < n {
			l, err := net.Listen("tcp", restartHost+":"+strconv.Itoa(port+len(sockets)))
			if err != nil {
				break
			}
			sockets = append(sockets, l)
		}
		for _, l := range sockets {
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
		}
		if len(sockets) == n {
			return port
		}
	}
	t.Fatalf("no %d ports one after another are free", n)
	return 0
}

// admitsNewClient reports whether a listener responds to a new connection.
func admitsNewClient(t *testing.T, b *broker.Broker, listener string) bool {
	t.Helper()
	r := dial(t, b.Addr(listener))
	defer r.close()
	if _, err := r.conn.Write(encodeFrame(kmsg.ApiVersions.Int16(), 0, false, nil)); err != nil {
		return false
	}
	_, err := r.readResponse(false)
	return err == nil
}

// An engine that is restarted without its data directory no longer has the cluster's metadata log, whether the log has
// its own address or not. The brokers must fence themselves, log the reason, and create no topic in the empty engine.
// They are unfenced when the engine is restarted with its data directory.
func TestBrokersAreFencedWhileEngineServesAnotherCluster(t *testing.T) {
	t.Parallel()
	for name, separateLog := range map[string]bool{"log of its own": true, "log beside the topics": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const nodes = 3
			port := freePorts(t, 2+nodes) // the bootstrap port, one per node, and the metadata log
			cfg := broker.EngineConfig{Listen: restartHost + ":" + strconv.Itoa(port)}
			if separateLog {
				cfg.Metadata = restartHost + ":" + strconv.Itoa(port+1+nodes)
			}
			withData := cfg
			withData.Dir = t.TempDir()
			bootstrap, metadata, stop := startEngine(t, withData)
			if !separateLog {
				metadata = bootstrap
			}
			var logs [2]logText
			var brokers [2]*broker.Broker
			for i := range brokers {
				brokers[i] = start(t, proxyConfig(t, i+1, bootstrap, metadata, "authorizer.class.name="+broker.StandardAuthorizer, "super.users=User:ANONYMOUS"),
					broker.WithLog(slog.New(slog.NewTextHandler(&logs[i], nil))))
			}
			awaitEachOther(t, brokers[:]...)
			ctx := testContext(t)
			rule := kadm.NewACLs().Allow("User:alice").AllowHosts("*").Topics("orders").Operations(kadm.OpRead).ResourcePatternType(kadm.ACLPatternLiteral)
			if _, err := kadm.NewClient(client(t, brokers[0].Addr("PLAINTEXT"))).CreateACLs(ctx, rule); err != nil {
				t.Fatal(err)
			}
			stop()

			_, _, stop = startEngine(t, cfg) // restart the engine without its data directory
			const otherClusterMessage = "its address now serves cluster"
			for i, b := range brokers {
				testenv.Eventually(t, "the broker to refuse new clients", func() bool { return !admitsNewClient(t, b, "PLAINTEXT") })
				testenv.Eventually(t, "the broker to log why", func() bool { return strings.Contains(logs[i].String(), otherClusterMessage) })
				if !admitsNewClient(t, b, "INTERNAL") {
					t.Errorf("broker %d refuses whoever looks after it, too", i+1)
				}
				if n := strings.Count(logs[i].String(), otherClusterMessage); n != 1 {
					t.Errorf("broker %d says %d times that %s, want once", i+1, n, otherClusterMessage)
				}
			}
			for _, at := range []string{bootstrap, metadata} {
				topics, err := kadm.NewClient(client(t, addrPort(t, at))).ListTopicsWithInternal(ctx)
				if err != nil || len(topics) > 0 {
					t.Errorf("the engine with other data has the topics %v, %v, want none", topics.Names(), err)
				}
			}
			stop()

			startEngine(t, withData)
			for i, b := range brokers {
				const unfencedMessage = "this broker is no longer fenced"
				testenv.Eventually(t, "the broker to be let in again", func() bool {
					return admitsNewClient(t, b, "PLAINTEXT") && strings.Contains(logs[i].String(), unfencedMessage)
				})
				lines := slices.Collect(strings.Lines(logs[i].String()))
				lastLineWith := func(text string) int {
					at := -1
					for i, line := range lines {
						if strings.Contains(line, text) {
							at = i
						}
					}
					return at
				}
				reachableLine, unfencedLine := lastLineWith(`msg="metadata log is reachable again" to=read`), lastLineWith(unfencedMessage)
				if reachableLine < 0 || unfencedLine < reachableLine {
					t.Errorf("broker %d is let in by line %d of its log and reads the metadata by line %d, want it to read first:\n%s", i+1, unfencedLine, reachableLine, strings.Join(lines, ""))
				}
				found, err := kadm.NewClient(client(t, b.Addr("PLAINTEXT"))).DescribeACLs(ctx, rule)
				if err != nil || len(found) != 1 || len(found[0].Described) != 1 {
					t.Errorf("DescribeACLs at broker %d = %+v, %v, want the rule that was made", i+1, found, err)
				}
			}
		})
	}
}

func addrPort(t *testing.T, text string) netip.AddrPort {
	t.Helper()
	at, err := netip.ParseAddrPort(text)
	if err != nil {
		t.Fatal(err)
	}
	return at
}
