package command

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

// brokerlabAPIKeys returns the keys of the connection APIs that a brokerlab broker supports.
func brokerlabAPIKeys() []int16 {
	return []int16{
		protocol.DefaultListClientConnectionsKey, protocol.DefaultDescribeConnectionsKey, protocol.DefaultDescribeKernelKey,
		protocol.DefaultDescribeClosedKey, protocol.DefaultDescribeLimitsKey, protocol.DefaultCloseConnectionsKey,
		protocol.DefaultDescribeTimelineKey, protocol.DefaultDescribeClientConfigsKey,
	}
}

// startStandaloneBroker starts a real single-node broker. It also returns a fake broker that forwards requests to the
// real broker. Several such fake brokers can be combined into a fake cluster.
func startStandaloneBroker(t *testing.T, node int32, properties ...string) (b *broker.Broker, proxy *admintest.Broker) {
	t.Helper()
	b = admintest.Real(t, append([]string{"node.id=" + strconv.Itoa(int(node)), "listeners=PLAINTEXT://127.0.0.1:0"}, properties...))
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr("PLAINTEXT").String()), admin.Versions(protocol.DefaultKeys()), kgo.ClientID("face"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return b, &admintest.Broker{NodeID: node, Keys: brokerlabAPIKeys(), Handle: func(req kmsg.Request) kmsg.Response {
		resp, err := cl.Request(t.Context(), req)
		if err != nil {
			t.Errorf("broker %d: %T: %v", node, req, err)
			return nil
		}
		return resp
	}}
}

// hangingBroker returns a fake broker that accepts connections, but blocks on every connection API until the test ends.
func hangingBroker(t *testing.T, node int32) *admintest.Broker {
	t.Helper()
	return &admintest.Broker{NodeID: node, Keys: brokerlabAPIKeys(), Handle: func(kmsg.Request) kmsg.Response {
		<-t.Context().Done()
		return nil
	}}
}

// failedNodeIDs returns the IDs of the brokers that the JSON documents in text report as failed.
func failedNodeIDs(t *testing.T, text string) []int32 {
	t.Helper()
	var nodeIDs []int32
	for decoder := json.NewDecoder(strings.NewReader(text)); decoder.More(); {
		var doc any
		if err := decoder.Decode(&doc); err != nil {
			t.Fatalf("%v in %s", err, text)
		}
		rows, ok := doc.([]any) // the kernel commands print an array, with the error in each broker's row
		if !ok {
			rows, _ = doc.(map[string]any)["errors"].([]any)
		}
		for _, r := range rows {
			entry, _ := r.(map[string]any)
			node, ok := entry["nodeId"].(float64)
			if !ok {
				node, _ = entry["node"].(float64)
			}
			if entry["error"] != nil && entry["error"] != "" && !slices.Contains(nodeIDs, int32(node)) {
				nodeIDs = append(nodeIDs, int32(node))
			}
		}
	}
	return nodeIDs
}

// Every command that queries all brokers prints the results of those that respond, reports the others, and exits with
// status 1.
func TestCommandsShowRespondingBrokersAndReportFailedOnes(t *testing.T) {
	t.Parallel()
	const storeConfigs = "client.config.policy.class.name=store"
	one, proxyOne := startStandaloneBroker(t, 1, storeConfigs)
	_, proxyTwo := startStandaloneBroker(t, 2, storeConfigs)
	proxies := admintest.Start(t, proxyOne, proxyTwo, &admintest.Broker{NodeID: 3, Down: true}, hangingBroker(t, 4))
	kernelCluster := admintest.Start(t, exactCounts(3, 3).broker(1), exactCounts(3, 3).broker(2), &admintest.Broker{NodeID: 3, Down: true}, hangingBroker(t, 4))
	properties := writeProperties(t, "request.timeout.ms=3000", "socket.connection.setup.timeout.ms=3000")
	openConnections(t, one.Addr("PLAINTEXT").String(), 1)
	for _, tt := range []struct {
		args    string
		cluster *admintest.Cluster
		shows   [2]string // text that the output must contain for broker 1 and for broker 2; "" checks nothing
	}{
		{"connections list", proxies, [2]string{one.Addr("PLAINTEXT").String(), ""}},
		{"connections list --wide", proxies, [2]string{"node 1 ", "node 2 "}},
		{"connections list --closed", proxies, [2]string{}},
		{"connections list --group-by software", proxies, [2]string{}},
		{"connections watch --count 1", proxies, [2]string{}},
		{"connections timeline --listener PLAINTEXT", proxies, [2]string{"of broker 1,", "of broker 2,"}},
		{"connections close --client-address 192.0.2.1", proxies, [2]string{}},
		{"limits show", proxies, [2]string{"broker 1,", "broker 2,"}},
		{"limits watch --count 1", proxies, [2]string{"node=1 ", "node=2 "}},
		{"clients list", proxies, [2]string{}},
		{"clients show", proxies, [2]string{}},
		{"kernel show", kernelCluster, [2]string{"broker 1:", "broker 2:"}},
		{"kernel watch --count 1", kernelCluster, [2]string{"node=1 ", "node=2 "}},
		{"kernel reconcile", kernelCluster, [2]string{"broker 1:", "broker 2:"}},
	} {
		t.Run(tt.args, func(t *testing.T) {
			t.Parallel()
			args := append([]string{"brokerlab"}, strings.Fields(tt.args)...)
			args = append(args, "--bootstrap-server", tt.cluster.Addr(0), "--command-config", properties)
			got := run(t, args...)
			if got.code != 1 || !strings.Contains(got.errout, "broker 3 (") || !strings.Contains(got.errout, "broker 4 (") || strings.Contains(got.errout, "broker 1 (") {
				t.Errorf("%s = %+v, want the errors of brokers 3 and 4 alone, and exit status 1", tt.args, got)
			}
			for _, want := range tt.shows {
				if !strings.Contains(got.out, want) {
					t.Errorf("%s printed\n%s\nwant %q in it", tt.args, got.out, want)
				}
			}
			got = run(t, append(args, "--format", "json")...)
			if missing := failedNodeIDs(t, got.out); got.code != 1 || !slices.Equal(missing, []int32{3, 4}) {
				t.Errorf("%s as JSON = %+v\nnames %v, want 3 and 4", tt.args, got, missing)
			}
			got = run(t, append(args, "--node", "2", "--node", "1")...)
			// these commands may fail because nothing matches
			mayMatchNothing := strings.Contains(tt.args, "timeline") || strings.Contains(tt.args, "clients show")
			if strings.Contains(got.errout, "broker 3") || got.code != 0 && !mayMatchNothing {
				t.Errorf("%s of brokers 1 and 2 = %+v", tt.args, got)
			}
		})
	}
}

// A broker that fails in consecutive samples is reported once, and again when it recovers.
func TestWatchReportsABrokerWhenItFailsAndWhenItRecovers(t *testing.T) {
	t.Parallel()
	l := new(fakeConnections)
	flaky := l.broker(2)
	handle, requests := flaky.Handle, 0
	flaky.Handle = func(req kmsg.Request) kmsg.Response {
		if _, ok := req.(*protocol.ListClientConnectionsRequest); ok {
			requests++
			if requests == 2 || requests == 3 {
				l.errorCode = 31 // CLUSTER_AUTHORIZATION_FAILED
			} else {
				l.errorCode = 0
			}
		}
		return handle(req)
	}
	c := admintest.Start(t, new(fakeConnections).broker(1), flaky)
	got := run(t, "brokerlab", "connections", "watch", "--bootstrap-server", c.Addr(0), "--interval", "10ms", "--count", "4", "--format", "json")
	if lines := strings.Split(strings.TrimSpace(got.errout), "\n"); got.code != 0 || len(lines) != 2 ||
		!strings.Contains(lines[0], "CLUSTER_AUTHORIZATION_FAILED") || lines[1] != "brokerlab: broker 2: responds again" {
		t.Errorf("watch = %+v, want two lines of errors and exit status 0", got)
	}
	if n := strings.Count(got.out, `"nodeId":2`); n != 2 {
		t.Errorf("watch printed\n%s\nnamed broker 2 %d times, want 2", got.out, n)
	}
}

func TestACommandWithSeveralRequestsWaitsForAHangingBrokerOnce(t *testing.T) {
	t.Parallel()
	c := admintest.Start(t, new(fakeConnections).broker(1), &admintest.Broker{NodeID: 2, Hangs: true})
	properties := writeProperties(t, "default.api.timeout.ms=8000")
	begin := time.Now()
	got := run(t, "brokerlab", "connections", "list", "--group-by", "listener", "--bootstrap-server", c.Addr(0), "--command-config", properties)
	if got.code != 1 || strings.Count(got.errout, "\n") != 1 || !strings.Contains(got.errout, "broker 2 (") || !strings.Contains(got.out, "LISTENER") {
		t.Errorf("list after %v = %+v, want the error of broker 2 alone", time.Since(begin), got)
	}
}
