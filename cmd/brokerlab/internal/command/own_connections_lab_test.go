package command

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/netlab"
)

// upLab builds a lab with the subnet office, and opens it.
func upLab(t *testing.T, text string) *kafkaLab {
	t.Helper()
	testenv.NeedRoot(t)
	file, name := writeLabFile(t, text+"\nsubnets: {office: {cidr: 10.1.0.0/24}}\n")
	lab := &kafkaLab{tb: t}
	lab.command("lab", "up", file)
	lab.Lab = must(netlab.Open(name, netlab.Options{}))
	t.Cleanup(func() { _ = lab.Close() })
	lab.office = must(lab.Subnet("office"))
	return lab
}

// accepted returns how many connections the PLAINTEXT listener of a broker has accepted, without the one that asks.
func (k *kafkaLab) accepted(node string) uint64 {
	k.tb.Helper()
	cl := must(kgo.NewClient(kgo.SeedBrokers(node+":9092"), kgo.Dialer(k.office.Dialer(k.office.Addr(0))), admin.Versions()))
	defer cl.Close()
	req := protocol.NewPtrDescribeKernelRequest()
	req.ListenerFilter = new("PLAINTEXT")
	return must(req.RequestWith(k.tb.Context(), cl.SeedBrokers()[0])).Ports[0].Broker.Accepted - 1
}

func TestAWatchKeepsOneConnectionWhileAnotherBrokerJoinsAndStops(t *testing.T) {
	t.Parallel()
	lab := upLab(t, "brokers: 3\ndefaults: {broker: {config: {broker.session.timeout.ms: 3000, broker.heartbeat.interval.ms: 500}}}")
	lab.command("lab", "stop", lab.Name(), "broker3")
	before := map[string]uint64{"broker1": lab.accepted("broker1") + 1, "broker2": lab.accepted("broker2") + 1}

	ctx, stop := context.WithCancel(t.Context())
	var out lineBuffer
	done := make(chan int)
	go func() {
		args := strings.Fields("brokerlab limits watch --interval 50ms --format json --lab " + lab.Name())
		done <- Run(ctx, args, cli.Env{Stdin: strings.NewReader(""), Stdout: &out, Stderr: io.Discard})
	}()
	defer func() { stop(); <-done }()
	awaitBrokers := func(want int) {
		testenv.Eventually(t, "a sample of each running broker", func() bool {
			var sample struct{ Brokers []json.RawMessage }
			lines := out.lines()
			return json.Unmarshal([]byte(lines[len(lines)-1]), &sample) == nil && len(sample.Brokers) == want
		})
	}
	for range 2 {
		awaitBrokers(2)
		lab.command("lab", "start", lab.Name(), "broker3")
		awaitBrokers(3)
		lab.command("lab", "stop", lab.Name(), "broker3")
	}
	awaitBrokers(2)
	for node, earlier := range before {
		if got := lab.accepted(node) - earlier; got != 1 {
			t.Errorf("%s has accepted %d connections of the watch, want 1", node, got)
		}
	}
}

func TestALabListenerAtADynamicLimitGivesNoAnswerAndEvictsNobody(t *testing.T) {
	t.Parallel()
	lab := upLab(t, "nodes: {broker1: {kind: broker}}")
	var clients []*kgo.Client
	for range 2 {
		cl := must(kgo.NewClient(kgo.SeedBrokers("broker1:9092"), kgo.Dialer(lab.office.Dialer(lab.office.Addr(0))), admin.Versions(),
			kgo.ConnIdleTimeout(10*testenv.Timeout)))
		t.Cleanup(cl.Close)
		must(protocol.NewPtrListClientConnectionsRequest().RequestWith(t.Context(), cl.SeedBrokers()[0]))
		clients = append(clients, cl)
	}
	lab.command("configs", "--lab", lab.Name(), "--alter", "--broker", "1", "--add-config", "listener.name.plaintext.max.connections=2")
	properties := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(properties, []byte("default.api.timeout.ms=1000\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	got := run(t, "brokerlab", "connections", "list", "--lab", lab.Name(), "--command-config", properties)
	if got.code != 1 || got.out != "" || !strings.Contains(got.errout, "max.connections") {
		t.Errorf("connections list = %+v, want exit status 1, no list, and the limit", got)
	}
	req := protocol.NewPtrDescribeClosedConnectionsRequest()
	for _, c := range must(req.RequestWith(t.Context(), clients[0].SeedBrokers()[0])).Connections {
		if strings.HasPrefix(c.Reason, "evicted") {
			t.Errorf("the broker has closed %+v", c)
		}
	}
}
