package connbench

import (
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func producing(t *testing.T, properties ...string) *Options {
	t.Helper()
	o := against(t, fleet.Plaintext, properties...)
	o.Clients = Clients{Behaviour: fleet.Produce, Every: time.Second, Topic: "records"}
	o.Timeout = 3 * time.Second
	return o
}

func createRecords(t *testing.T, o *Options) {
	t.Helper()
	if err := o.Targets[0].Control.(*Cluster).CreateTopic(t.Context(), o.Clients.Topic); err != nil {
		t.Fatal(err)
	}
}

func TestEachActiveClientGetsAResponseInEachStep(t *testing.T) {
	t.Parallel()
	o := producing(t)
	o.WarmUp = 3
	createRecords(t, o)
	r := ran(t, o)
	if r.Verdict.Kind != EndMax || r.Load.Behaviour != "produce" || r.Load.EverySecs != 1 {
		t.Fatalf("verdict %+v with load %+v, want all clients up and producing", r.Verdict, r.Load)
	}
	for i := range r.Steps {
		s := &r.Steps[i]
		if q := s.Requests; !q.Served() || q.Responses < s.Connections || q.Latency.Count == 0 {
			t.Errorf("requests of the step to %d = %+v, want a response for each client", s.Want, q)
		}
	}
}

func TestResponsesWithAnErrorEndTheRamp(t *testing.T) {
	t.Parallel()
	o := producing(t)          // without the topic
	o.Targets[0].Control = nil // which would notice that
	r := ran(t, o)
	if r.Verdict.Kind != EndRequests || len(r.Steps) != 1 || r.Steps[0].Requests.ByError["UNKNOWN_TOPIC_OR_PARTITION"] < 5 {
		t.Errorf("verdict %+v after %+v, want the errors of the first step", r.Verdict, r.Steps)
	}
}

func TestActiveClientsAreServedAtALimit(t *testing.T) {
	t.Parallel()
	o := producing(t, "max.connections=20")
	createRecords(t, o)
	r := ran(t, o)
	if r.Verdict.Kind != EndLimit || r.Verdict.Connections != 20 || !r.Steps[1].Requests.Served() {
		t.Errorf("verdict %+v with %+v, want the limit and served clients", r.Verdict, r.Steps[1].Requests)
	}
}

// tamper puts a relay in front of o's broker. Once the run holds its clients, the relay calls fault before it passes on a request.
func tamper(t *testing.T, o *Options, fault func(client net.Conn)) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	t.Cleanup(func() {
		_ = l.Close()
		all.Wait()
	})
	var held atomic.Bool
	o.Watch = func(live Live) { held.CompareAndSwap(false, live.Doing == phaseRequests) }
	broker := o.Targets[0].Addr.String()
	o.Targets[0].Addr = netip.MustParseAddrPort(l.Addr().String())
	o.Targets[0].PID = 0
	relay := func(client net.Conn) {
		defer client.Close()
		server, err := net.Dial("tcp", broker)
		if err != nil {
			return
		}
		defer server.Close()
		all.Go(func() { _, _ = io.Copy(client, server) })
		request := make([]byte, 4096)
		for {
			n, err := client.Read(request)
			if err != nil {
				return
			}
			if held.Load() {
				fault(client)
			}
			_, _ = server.Write(request[:n]) // if not, the client times out
		}
	}
	all.Go(func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			all.Go(func() { relay(client) })
		}
	})
}

func TestTroubleAfterTheLastClientHasConnectedShowsInTheStepAndTheVerdict(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		fault func(net.Conn)
		shows func(*Step) bool
	}{
		"dropped": {
			func(client net.Conn) { _ = client.Close() },
			func(s *Step) bool { return s.Requests.Dropped > 0 && s.Failed > 0 && s.Connections < 5 },
		},
		"stalled": {
			func(client net.Conn) { _, _ = io.Copy(io.Discard, client) },
			func(s *Step) bool { return s.Requests.Stalled > 0 && s.Failed > 0 && s.Connections < 5 },
		},
		"slower than the schedule": {
			func(net.Conn) { <-time.After(400 * time.Millisecond) },
			func(s *Step) bool { return s.Requests.Behind && s.Requests.Missed > 0 && s.Failed == 0 },
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := against(t, fleet.Plaintext)
			o.Steps = []int{5}
			o.Timeout = 3 * time.Second
			o.Clients = Clients{Behaviour: fleet.Metadata, Every: 100 * time.Millisecond}
			tamper(t, o, c.fault)
			r := ran(t, o)
			if s := &r.Steps[0]; r.Verdict.Kind == EndMax || s.Requests.Served() || !c.shows(s) {
				t.Errorf("verdict %+v after %+v with %+v", r.Verdict, s, s.Requests)
			}
		})
	}
}
