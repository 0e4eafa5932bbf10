package connbench

import (
	"context"
	"errors"
	"math"
	"net"
	"net/netip"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/kafkalimits"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestARampIsRefusedOnlyIfItCanEvictOtherClients(t *testing.T) {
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
		"clients not counted":     {two, "INTERNAL", "max.connections=700", nil, 10, "refused"},
		"no limit":                {two, "INTERNAL", "max.connections=2147483647", nil, 1000, ""},
		"another listener":        {two, "CLIENTS", "max.connections=700", nil, 1000, ""},
		"the only listener":       {"INTERNAL://:1", "INTERNAL", "max.connections=700", nil, 1000, ""},
		"a lower listener limit":  {two, "INTERNAL", "max.connections=700 listener.name.internal.max.connections=600", map[string]int{"CLIENTS": 100}, 1000, ""},
		"an unidentified target":  {two, "", "max.connections=700", nil, 1000, "warned"},
		"configs that are hidden": {two, "INTERNAL", "", nil, 1000, "warned"},
	} {
		t.Run(name, func(t *testing.T) {
			got, k := "", &known{}
			r := newRun(&Options{Targets: []Target{{Name: "b"}}, Steps: []int{c.steps}, Warn: func(string) { got = "warned" }})
			if r.known["b"] = k; c.configs != "" {
				k.limits = configsOf(c.configs+" inter.broker.listener.name=INTERNAL listeners="+c.listeners).limits(c.target, c.listeners == two, false)
			}
			if c.open != nil {
				k.others = &others{byListener: c.open}
			}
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

func TestALimitThatOtherClientsHelpToFillIsNamed(t *testing.T) {
	for limits, want := range map[string]string{
		"max.connections=700,listener.name.ssl.max.connections=137": "137 reached: 117 of this run, 20 others",
		"max.connections=142,listener.name.ssl.max.connections=138": "142 reached: 117 of this run, 25 others",
		"max.connections=143,listener.name.ssl.max.connections=138": "undetermined at 117",
	} {
		e := seen(limits, evenly(117, 1000), false)
		e.rest = &others{byListener: map[string]int{"SSL": 20, "INTERNAL": 5}}
		v := Verdict{Connections: 117}
		v.attribute(e.waited(client(fleet.TimedOut, time.Second, 2*time.Second)), "")
		if !strings.Contains(v.Text, want) {
			t.Errorf("verdict with %s = %q, want %q", limits, v.Text, want)
		}
	}
	e := seen("max.connections.per.ip=9", evenly(5, 1000), false)
	e.rest = &others{byAddress: map[netip.Addr]int{netip.MustParseAddr("10.0.0.1"): 4}}
	if got := judged(e.closed(client(fleet.ClosedByBroker, time.Second, time.Second))); got != MaxPerIP {
		t.Errorf("verdict with others at the same address = %q, want %s", got, MaxPerIP)
	}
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
	limits := configsOf("listeners=A://"+l.Addr().String()).limits("A", false, false)
	if o := otherSockets(target, limits, []fleet.Record{own}); o == nil || o.on("A") != 2 || o.byAddress[own.Local.Addr()] != 2 {
		t.Errorf("otherSockets() = %+v, want 2", o)
	}
	own.Local = netip.MustParseAddrPort("10.0.0.1:4000")
	if o := otherSockets(target, limits, []fleet.Record{own}); o != nil {
		t.Errorf("otherSockets() behind NAT = %+v, want nil", o)
	}
	if target.PID = 0; otherSockets(target, limits, nil) != nil {
		t.Error("otherSockets() counted a program that may be a tunnel")
	}
}

func TestCPUTimeEndsAtTheLastAdmission(t *testing.T) {
	t.Parallel()
	o := against(t, fleet.Plaintext, "max.connections=10")
	o.Steps, o.Timeout = []int{20}, 2*time.Second
	s := ran(t, o).Steps[0]
	if s.Failed == 0 || s.New == 0 {
		t.Fatalf("step = %+v, want it to end at the limit", s)
	}
	// CPU time divided by the cores that it kept busy is the time that was measured.
	if measured := s.CPU.TargetMicros * float64(s.New) / s.CPU.TargetCores / 1e6; !(math.Abs(measured-s.Seconds) < 0.001) {
		t.Errorf("CPU time covers %.3f s, want the %.3f s until the last admission", measured, s.Seconds)
	}
}

func TestABrokerIsRecognisedByItsIPv6Address(t *testing.T) {
	c := &Cluster{Name: "[::1]:9093", Addr: netip.MustParseAddrPort("[::1]:9093")}
	for _, host := range []string{"::1", "0:0:0:0:0:0:0:1", "[::1]"} {
		c.borrowed = brokersAt{{NodeID: 1, Host: host, Port: 9092}, {NodeID: 2, Host: host, Port: 9093}}
		if node, err := c.node(t.Context()); node != 2 || err != nil {
			t.Errorf("node() of brokers at %s = %d, %v, want 2", host, node, err)
		}
	}
}

// brokersAt responds to Metadata.
type brokersAt []kmsg.MetadataResponseBroker

func (b brokersAt) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return &kmsg.MetadataResponse{Brokers: b}, nil
}
