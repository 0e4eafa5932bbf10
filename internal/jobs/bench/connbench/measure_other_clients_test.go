package connbench

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/observe/kafkalimits"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestARampIsRefusedOnlyIfItMayEvictOtherClients(t *testing.T) {
	const two = "INTERNAL://:1,CLIENTS://:2"
	for name, c := range map[string]struct {
		listeners, target, configs string
		open                       map[string]int // nil: not known
		steps                      int
		want                       string
	}{
		"beyond the limit":        {two, "INTERNAL", "max.connections=700", map[string]int{"CLIENTS": 100}, 601, "refused"},
		"up to the limit":         {two, "INTERNAL", "max.connections=700", map[string]int{"CLIENTS": 100}, 600, ""},
		"with other brokers":      {two, "INTERNAL", "max.connections=700", map[string]int{"CLIENTS": 100, "INTERNAL": 1}, 600, "refused"},
		"no other clients":        {two, "INTERNAL", "max.connections=700", map[string]int{"INTERNAL": 3}, 1000, ""},
		"clients not counted":     {two, "INTERNAL", "max.connections=700", nil, 1, "refused"},
		"no limit":                {two, "INTERNAL", "max.connections=2147483647", nil, 1000, ""},
		"another listener":        {two, "CLIENTS", "max.connections=700", nil, 1000, ""},
		"the only listener":       {"INTERNAL://:1", "INTERNAL", "max.connections=700", nil, 1000, ""},
		"a lower listener limit":  {two, "INTERNAL", "max.connections=700 listener.name.internal.max.connections=600", map[string]int{"CLIENTS": 100}, 1000, ""},
		"an unidentified target":  {two, "", "max.connections=700", nil, 1000, "refused"},
		"configs that are hidden": {two, "INTERNAL", "", nil, 1000, "refused"},
	} {
		t.Run(name, func(t *testing.T) {
			got := ""
			var facts evictionFacts
			r := newRun(&Options{Targets: []Target{{Name: "b"}}, Steps: []int{c.steps}, RefuseEviction: true})
			if c.configs != "" {
				facts.limits = configsOf(c.configs+" inter.broker.listener.name=INTERNAL listeners="+c.listeners).limits(c.target, false)
			}
			if c.open != nil {
				facts.others = &otherConnections{byListener: c.open}
			}
			r.eviction["b"] = facts
			if errors.Is(r.checkEviction(), ErrEviction) {
				got = "refused"
			}
			if got != c.want {
				t.Errorf("checkEviction() = %q, want %q", got, c.want)
			}
		})
	}
}

func configsOf(settings string) brokerConfigs {
	b := brokerConfigs{kafkalimits.Configs{}}
	for setting := range strings.FieldsSeq(settings) {
		key, value, _ := strings.Cut(setting, "=")
		b.Configs[key] = kmsg.DescribeConfigsResponseResourceConfig{Value: &value}
	}
	return b
}

func TestOtherSocketsAreCountedOnlyIfTheRunsOwnAreRecognised(t *testing.T) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var own fleet.Record
	for range 3 {
		c, errDial := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
		s, errAccept := l.Accept()
		if err = errors.Join(errDial, errAccept); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = c.Close(), s.Close() })
		own = fleet.Record{Outcome: fleet.Up, Local: netip.MustParseAddrPort(c.LocalAddr().String())}
	}
	target := &Target{Addr: netip.MustParseAddrPort(l.Addr().String()), PID: os.Getpid()}
	limits := configsOf("listeners=A://"+l.Addr().String()).limits("A", false)
	clients := []brokerClient{{&own, "A"}}
	if o := countOtherSockets(target, limits, clients); o == nil || o.count("A") != 2 || o.byAddress[own.Local.Addr()] != 2 {
		t.Errorf("countOtherSockets() = %+v, want 2", o)
	}
	own.Local = netip.MustParseAddrPort("10.0.0.1:4000")
	if o := countOtherSockets(target, limits, clients); o != nil {
		t.Errorf("countOtherSockets() behind NAT = %+v, want nil", o)
	}
	target.PID = 0
	if countOtherSockets(target, limits, nil) != nil {
		t.Error("countOtherSockets() counted without a process")
	}
}

// The test is not parallel, because its clients must be admitted within their timeout.
func TestCPUTimeEndsAtTheLastAdmission(t *testing.T) {
	o := against(t, fleet.Plaintext, "max.connections=10")
	o.Steps, o.Timeout = []int{20}, 2*time.Second
	s := ran(t, o).Steps[0]
	if s.Failed == 0 || s.New == 0 {
		t.Fatalf("step = %+v, want it to end at the limit", s)
	}
	if s.Seconds >= o.Timeout.Seconds() {
		t.Errorf("step took %.3f s, want less than the timeout of %v", s.Seconds, o.Timeout)
	}
	// CPU time divided by the cores that it kept busy is the time that was measured.
	if measured := s.CPU.TargetMicros * float64(s.New) / s.CPU.TargetCores / 1e6; !(measured > s.Seconds-0.001 && measured < o.Timeout.Seconds()) {
		t.Errorf("CPU time covers %.3f s, want the %.3f s until the last admission", measured, s.Seconds)
	}
}

func TestAShortStepEndsAtItsLastAdmissionAndNotAtATick(t *testing.T) {
	begin := time.Unix(1e9, 0)
	readings := cpuReadings{{at: begin}, {at: begin.Add(10 * time.Millisecond)}, {at: begin.Add(time.Second)}}
	records := []fleet.Record{
		{Started: begin, Ready: 3 * time.Millisecond}, {Started: begin, Ready: time.Millisecond}, {Started: readings[1].at},
	}
	last := lastAdmission(records)
	if reading := readings.atOrAfter(last); last.Sub(begin) != 3*time.Millisecond || !reading.at.Equal(readings[1].at) {
		t.Errorf("the step ends at %v with the reading at %v, want 3ms and 10ms", last.Sub(begin), reading.at.Sub(begin))
	}
	if last := lastAdmission(nil); !last.IsZero() {
		t.Errorf("lastAdmission() without records = %v, want the zero time", last)
	}
}

func TestOneSourcePortCountsOnEachListener(t *testing.T) {
	var listeners []string
	var target Target
	dialer := net.Dialer{Control: func(_, _ string, c syscall.RawConn) (err error) {
		return errors.Join(c.Control(func(fd uintptr) { err = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) }), err)
	}, LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}
	for _, name := range []string{"B", "A"} {
		l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })
		c, err := dialer.DialContext(t.Context(), "tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		s, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = c.Close(), s.Close() })
		dialer.LocalAddr, listeners = c.LocalAddr(), append(listeners, name+"://"+l.Addr().String())
		target = Target{Addr: netip.MustParseAddrPort(l.Addr().String()), PID: os.Getpid()}
	}
	limits := configsOf("listeners="+strings.Join(listeners, ",")).limits("A", false)
	own := &fleet.Record{Outcome: fleet.Up, Local: netip.MustParseAddrPort(dialer.LocalAddr.String())}
	if o := countOtherSockets(&target, limits, []brokerClient{{own, "A"}}); o == nil || o.count("A") != 0 || o.count("B") != 1 {
		t.Errorf("other connections = %+v, want 1 on B", o)
	}
}

func TestARampIsRefusedAtAnAddressThatNoBrokerAdvertises(t *testing.T) {
	addr := netip.MustParseAddrPort("127.0.0.1:9092")
	c := &Cluster{Name: "alias:9092", Addr: addr, Timeout: time.Minute, measured: secondOfTwo{}}
	r := newRun(&Options{Targets: []Target{{Name: c.Name, Addr: addr, Control: c}}, Steps: []int{1000}, RefuseEviction: true})
	r.readLimits(t.Context(), &r.options.Targets[0])
	if err := r.checkEviction(); !errors.Is(err, ErrEviction) {
		t.Errorf("checkEviction() = %v, want ErrEviction", err)
	}
	if r.result.LimitsKnown() || len(r.result.Limits) > 0 {
		t.Errorf("limits of the result = %v, want them unknown", r.result.Limits)
	}
}

// secondOfTwo is broker 2 of a cluster. Like Apache Kafka, it describes only its own configs.
type secondOfTwo struct{}

func (secondOfTwo) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	switch req := req.(type) {
	case *kmsg.MetadataRequest:
		return brokersAt{{NodeID: 1, Host: "one", Port: 9092}, {NodeID: 2, Host: "two", Port: 9092}}.Request(ctx, req)
	case *kmsg.DescribeConfigsRequest:
		var resource kmsg.DescribeConfigsResponseResource
		if req.Resources[0].ResourceName != "2" {
			resource.ErrorCode = kerr.InvalidRequest.Code
		}
		for name, config := range configsOf("max.connections=700 listeners=PLAINTEXT://:9092,CLIENTS://:9094").Configs {
			config.Name = name
			resource.Configs = append(resource.Configs, config)
		}
		return &kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{resource}}, nil
	}
	return req.ResponseKind(), nil
}

func TestABrokerIsRecognisedByItsIPv6Address(t *testing.T) {
	c := &Cluster{Name: "[::1]:9093", Addr: netip.MustParseAddrPort("[::1]:9093")}
	for _, host := range []string{"::1", "0:0:0:0:0:0:0:1", "[::1]"} {
		c.measured = brokersAt{{NodeID: 1, Host: host, Port: 9092}, {NodeID: 2, Host: host, Port: 9093}}
		if node, err := c.nodeID(t.Context()); node != 2 || err != nil {
			t.Errorf("nodeID() of brokers at %s = %d, %v, want 2", host, node, err)
		}
	}
}

// brokersAt responds to Metadata.
type brokersAt []kmsg.MetadataResponseBroker

func (b brokersAt) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return &kmsg.MetadataResponse{Brokers: b}, nil
}
