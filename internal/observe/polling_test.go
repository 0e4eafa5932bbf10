package observe

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// fastRefresh makes kgo refresh its metadata every 10 ms instead of every five minutes, and counts the Metadata requests.
type fastRefresh struct{ requests atomic.Int64 }

func (f *fastRefresh) options(*admin.ClientConfig) []kgo.Opt {
	return []kgo.Opt{kgo.MetadataMinAge(10 * time.Millisecond), kgo.MetadataMaxAge(10 * time.Millisecond), kgo.WithHooks(f)}
}

func (f *fastRefresh) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, _ kgo.BrokerE2E) {
	if key == kmsg.Metadata.Int16() {
		f.requests.Add(1)
	}
}

// await returns after three more refreshes. The caller must send nothing meanwhile.
func (f *fastRefresh) await(t *testing.T) {
	t.Helper()
	before := f.requests.Load()
	testenv.Eventually(t, "three metadata refreshes", func() bool { return f.requests.Load() >= before+3 })
}

// acceptedBy returns how many connections the broker at address has accepted, without the one that asks.
func acceptedBy(t *testing.T, address string) int {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(address), admin.Versions())
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	counts, err := protocol.NewPtrDescribeKernelRequest().RequestWith(t.Context(), cl.SeedBrokers()[0])
	if err != nil {
		t.Fatal(err)
	}
	return int(counts.Ports[0].Broker.Accepted) - 1
}

func startBroker(t *testing.T, properties ...string) (address string) {
	t.Helper()
	return admintest.Real(t, append(properties, "listeners=PLAINTEXT://127.0.0.1:0")).Addr("PLAINTEXT").String()
}

func watch(t *testing.T, address string) *Watcher {
	t.Helper()
	w, err := Watch(t.Context(), &target.Selection{Servers: address}, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Close)
	return w
}

func TestAWatcherOpensOneConnectionHoweverOftenMetadataIsRefreshed(t *testing.T) {
	t.Parallel()
	address, refresh := startBroker(t), new(fastRefresh)
	w := watch(t, address)
	w.probes[0].link.selection.More = refresh.options
	for range 3 {
		if err := w.Check(t.Context()); err != nil {
			t.Fatal(err)
		}
		refresh.await(t)
	}
	if got := acceptedBy(t, address); got != 1 {
		t.Errorf("the broker has accepted %d connections, want 1", got)
	}
}

func TestAWatcherKeepsItsBootstrapConnectionWhileTheAdvertisedAddressIsUnreachable(t *testing.T) {
	t.Parallel()
	unreachable := admintest.Start(t, &admintest.Broker{Down: true}).Addr(0)
	address := startBroker(t, "advertised.listeners=PLAINTEXT://"+unreachable)
	w := watch(t, address)
	for range 5 {
		if err := w.Check(t.Context()); err == nil {
			t.Fatal("Check() = nil, want the error of the advertised address")
		}
	}
	const want = 2 // the first is closed, to leave its slot to the connection to the advertised address
	if got := acceptedBy(t, address); got != want {
		t.Errorf("the broker has accepted %d connections, want %d", got, want)
	}
}

func TestAPollingClientOpensOneConnectionForEachAddress(t *testing.T) {
	t.Parallel()
	for host, want := range map[string]int{"127.0.0.1": 1, "localhost": 2} { // the broker advertises the first
		address, refresh := startBroker(t), new(fastRefresh)
		_, port, _ := net.SplitHostPort(address)
		options := target.Options{Servers: net.JoinHostPort(host, port), PollInterval: time.Second, More: refresh.options}
		cl, err := options.Dial(io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(cl.Kgo.Close)
		for range 3 {
			if _, err := cl.Admin.ListClientConnections(t.Context(), admin.ListFilter{}); err != nil {
				t.Fatal(err)
			}
			if _, err := cl.Admin.DescribeConnections(t.Context(), admin.DescribeFilter{Address: new("no address")}); err == nil {
				t.Fatal("DescribeConnections(an invalid address) = nil, want an error, which must not cost the connection")
			}
			refresh.await(t)
		}
		if got := acceptedBy(t, address); got != want {
			t.Errorf("bootstrap server %s: the broker has accepted %d connections, want %d", host, got, want)
		}
	}
}

func TestAPollingClientKeepsItsConnectionForALongInterval(t *testing.T) {
	t.Parallel()
	for _, interval := range []time.Duration{time.Minute, 14 * time.Minute, 24 * time.Hour} {
		cl, err := (&target.Options{Servers: "127.0.0.1:1", PollInterval: interval}).Dial(io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		const kafkasIdleTimeout = 10 * time.Minute
		if idle, _ := cl.Kgo.OptValue(kgo.ConnIdleTimeout).(time.Duration); idle <= min(interval, kafkasIdleTimeout) {
			t.Errorf("with an interval of %v, the client closes a connection after %v", interval, idle)
		}
		cl.Kgo.Close()
	}
}
