package connbench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/condition/wait"
	"github.com/brokerlab/brokerlab/internal/kernel/proc"
	"github.com/brokerlab/brokerlab/internal/tlsparams"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// ErrInterrupted is the error of a run whose context ended before it began to measure.
var ErrInterrupted = errors.New("interrupted")

// ErrWrongProcess is wrapped by the error of a run whose [Target.PID] is not the process that serves the target.
var ErrWrongProcess = errors.New("wrong process")

// begin tries one connection to each target, reads its limits and starts the client processes.
func (r *run) begin(ctx context.Context) error {
	r.doing("connecting", 0)
	if how := r.exhausted(); how != "" {
		return fmt.Errorf("the target ran out of memory before this run, so restart it: %s", how)
	}
	if err := r.guardDescriptors(); err != nil {
		return err
	}
	for i := range r.o.Targets {
		t := &r.o.Targets[i]
		r.known[t.Name] = &known{}
		err := r.probe(ctx, t)
		if err == nil {
			r.askLimits(ctx, t)
		}
		if ctx.Err() != nil {
			return ErrInterrupted
		}
		if err != nil {
			return err
		}
		if c, ok := t.Control.(*Cluster); ok {
			c.borrow(ctx, measured{r, t.Name})
		}
	}
	if r.o.RefuseEviction {
		if err := r.checkEviction(); err != nil {
			return err
		}
	}
	if r.o.Workers != nil {
		return r.gather(ctx)
	}
	per := r.o.PerProcess
	if per == 0 {
		per = perProcess()
	}
	most := slices.Max(r.o.Steps)
	r.result.Load.Processes = max(1, (most+per-1)/per)
	var err error
	r.workers, err = fleet.StartWorkers(context.WithoutCancel(ctx), r.result.Load.Processes, r.o.Worker)
	return err
}

// measured sends requests over one of the connections that the workers hold to a target.
type measured struct {
	run    *run
	target string
}

// Request implements [kmsg.Requestor]. The run's timeout bounds it.
func (m measured) Request(_ context.Context, req kmsg.Request) (resp kmsg.Response, err error) {
	resp, m.run.lastCall, err = m.run.workers.Call(m.target, req)
	return resp, err
}

// retryClosed repeats try a few times while the target closes its connection without a response. The connections that prepare a run
// follow each other closely, and a broker with a low per-address limit may not have freed the slot of the previous one yet.
func retryClosed(ctx context.Context, try func() error) error {
	err := try()
	for _, pause := range []time.Duration{100 * time.Millisecond, 300 * time.Millisecond, time.Second} {
		closed := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
		if client, ok := errors.AsType[*fleet.ClientError](err); ok {
			closed = client.Outcome == fleet.ClosedByBroker || client.Outcome == fleet.Reset
		}
		if !closed || wait.Sleep(ctx, pause) != nil {
			break
		}
		err = try()
	}
	return err
}

// probe makes one connection, because what is wrong with the first is wrong with all.
func (r *run) probe(ctx context.Context, t *Target) error {
	// A SASL listener responds to ApiVersions before authentication, so only another request shows that a client is admitted.
	var unserved error
	accepted, served := proc.PID(t.PID).WatchSockets(), true
	err := r.once(ctx, t, func(f *fleet.Fleet) {
		served = accepted()
		_, unserved = f.Call(ctx, 0, brokersRequest())
	})
	client, _ := errors.AsType[*fleet.ClientError](err)
	switch {
	case client != nil && client.Detail == fleet.SpeaksTLSText:
		return fmt.Errorf("%s: this port speaks TLS: give --command-config with security.protocol=SSL or SASL_SSL", t.Name)
	case client != nil && client.Phase == fleet.Handshaking && client.Outcome != fleet.TimedOut && r.o.TLS.KeyExchange != 0:
		return fmt.Errorf("no TLS handshake with %s: does it support the key exchange %s? %w", t.Name, tlsparams.KeyExchangeOf(r.o.TLS.KeyExchange), err)
	case err != nil:
		return fmt.Errorf("the first connection to %s failed: %w", t.Name, err)
	case !served:
		return fmt.Errorf("%w: %d (%s) does not serve %s: it opened no socket for a test connection",
			ErrWrongProcess, t.PID, proc.PID(t.PID).Program(), t.Name)
	case unserved == nil:
		return nil
	}
	if mechanisms := r.saslMechanisms(ctx, t); len(mechanisms) > 0 && !r.o.Protocol.SASL() {
		protocol := fleet.SASLPlaintext
		if r.o.Protocol.TLS() {
			protocol = fleet.SASLSSL
		}
		return fmt.Errorf("%s: this listener wants SASL (%s): give --command-config with security.protocol=%s and credentials",
			t.Name, strings.Join(mechanisms, ", "), protocol)
	}
	r.unknown(fmt.Sprintf("whether %s serves more than ApiVersions: a Metadata request failed: %v", t.Name, unserved))
	return nil
}

// saslMechanisms are those that the target offers to a new client; none if it does not expect SASL.
func (r *run) saslMechanisms(ctx context.Context, t *Target) (mechanisms []string) {
	req := kmsg.NewPtrSASLHandshakeRequest()
	req.Version, req.Mechanism = 1, fleet.Plain
	_ = r.once(ctx, t, func(f *fleet.Fleet) { // without a connection there are none
		resp, _ := f.Call(ctx, 0, req)
		if h, ok := resp.(*kmsg.SASLHandshakeResponse); ok && h.ErrorCode != kerr.IllegalSaslState.Code {
			mechanisms = h.SupportedMechanisms
		}
	})
	return mechanisms
}

// once connects one client to t, calls use with its fleet if it came up, and closes it.
func (r *run) once(ctx context.Context, t *Target, use func(*fleet.Fleet)) error {
	g := r.o.group(t, nil, 1)
	if len(r.o.Sources) > 0 {
		source, err := r.o.resolve(r.o.Sources[0])
		if err != nil {
			return err
		}
		g.Source = source
	}
	r.known[t.Name].setup = append(r.known[t.Name].setup, time.Now())
	return retryClosed(ctx, func() error {
		f, err := fleet.Open(ctx, fleet.Plan{Groups: []fleet.Group{g}, Timeout: r.o.Timeout})
		if f != nil {
			defer f.Close() //nolint:errcheck // one connection, and the run tells of what comes
		}
		if err == nil {
			err = f.FirstError()
		}
		if err == nil {
			use(f)
		}
		return err
	})
}

// askLimits reads the limits of t, and notes what could not be read.
func (r *run) askLimits(ctx context.Context, t *Target) {
	if t.Control == nil {
		r.unknown("limits: they were not requested from the target")
		return
	}
	k := r.known[t.Name]
	k.setup = append(k.setup, time.Now())
	err := retryClosed(ctx, func() (err error) {
		k.limits, err = t.Control.Limits(ctx)
		return err
	})
	if err != nil {
		r.unknown("limits: " + err.Error())
	}
	k.guard = guardOf(ctx, t, k.limits, err)
	l := k.limits
	if l == nil {
		return
	}
	k.quotas, r.windows = err == nil, l.Windows
	r.result.Target.Protected = r.result.Target.Protected || l.Protected
	if l.Listener == "" {
		r.unknown("the name of the listener at " + t.Name + ": no listener of the broker has that port")
	} else if !slices.Contains(r.result.Target.Listeners, l.Listener) {
		r.result.Target.Listeners = append(r.result.Target.Listeners, l.Listener)
	}
	if len(r.o.Targets) > 1 {
		for i := range l.Apply {
			l.Apply[i].Target = t.Name
		}
	}
	r.result.Limits = append(r.result.Limits, l.Apply...)
}

// warmUp lets connections come and go, so that what a first one allocates for all is not counted as theirs.
func (r *run) warmUp(ctx context.Context) error {
	sources := r.o.Sources
	if r.proxied() {
		addr := r.result.Target.Proxies[0].Addr
		sources = []fleet.SourceSpec{{Prefix: netip.PrefixFrom(addr, addr.BitLen())}}
	}
	n := int(min(float64(r.o.WarmUp), warmUpRoom(r.result.Limits, r.windows, sources)))
	r.setWarmUp(n)
	if n == 0 {
		return nil
	}
	r.doing("warming up", n)
	if _, err := r.connect(ctx, n, nil); err != nil {
		return err
	}
	if r.full != nil {
		r.setWarmUp(r.up())
		r.full = nil // closing makes room again
	}
	r.guard.room(r.up()) // learns what a connection costs
	if failed := r.progress().Failed; failed > 0 {
		r.unknown(fmt.Sprintf("figures of a warm target: %d connections of the warm-up failed", failed))
	}
	if err := r.closeAll(); err != nil {
		return err
	}
	r.guard.awaitRelease(ctx)
	// These are taken and dropped, so that the first step does not count the warm-up.
	_, err := r.workers.Latencies()
	if err == nil {
		_, err = r.workers.Activity(false)
	}
	if err == nil {
		_, err = r.workers.Handshakes()
	}
	return err
}

// setWarmUp records the size of the warm-up.
func (r *run) setWarmUp(n int) {
	r.result.Load.WarmUp = n
	if n < r.o.WarmUp {
		r.unknown(fmt.Sprintf("figures of a warm target: the warm-up was cut from %s to %s connections to stay clear of the limits", number(r.o.WarmUp), number(n)))
	}
}

// warmUpRoom is how many connections a warm-up may have: half of a limit on their number, because the broker frees their slots only
// while the first step begins, and a tenth of a rate's burst, because they stay in its windows.
func warmUpRoom(limits []LimitValue, w Windows, sources []fleet.SourceSpec) float64 {
	addresses := math.Inf(1) // all sources get the same number of clients, so the smallest one fills first
	for _, s := range sources {
		addresses = min(addresses, float64(fleet.Addresses(s.Prefix)*len(sources)))
	}
	if len(sources) == 0 {
		addresses = 1
	}
	room := math.Inf(1)
	for i := range limits {
		l := &limits[i]
		n := l.Value / 2
		if l.rate() {
			n = w.burst(l.Value) / 10
		}
		if l.perAddress() {
			n *= addresses
		}
		if l.owner() == "" || contain(sources, l.ownerAddr()) {
			room = min(room, n)
		}
	}
	return room
}

func contain(sources []fleet.SourceSpec, addr netip.Addr) bool {
	return slices.ContainsFunc(sources, func(s fleet.SourceSpec) bool { return s.Prefix.Contains(addr) })
}
