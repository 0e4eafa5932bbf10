package connbench

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition/wait"
	"github.com/brokerlab/brokerlab/internal/kernel/proc"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// ErrNoProposal is wrapped by the error of a [MeasureSize] that cannot propose a limit. It comes with what was measured.
var ErrNoProposal = errors.New("no limit is proposed")

// ErrNeedsMemory is the error of a [MeasureSize] without [SizeOptions.Memory] whose target is not a JVM.
var ErrNeedsMemory = errors.New("the broker is not a JVM, so no heap size bounds its memory")

// SizeOptions says how much memory a broker may use, and how to measure what its connections take of it.
type SizeOptions struct {
	Options // of which Steps are ignored; one target, with TLS and a PID

	Memory      int64   // bytes for the whole process; for a JVM, 0 leaves it to the heap's size
	Reserve     float64 // share of it that stays free, and of the heap that the idle broker leaves
	Connections int     // of each kind, while they are measured; fewer if a heap has too little room

	// Restart, unless nil, has the proposal verified. It restarts the target with these configs added, and returns its new PID.
	Restart func(ctx context.Context, configs map[string]string) (pid int, _ error)
}

// Size is what TLS connections of a broker cost, and how many of them its memory allows. Sizes are in bytes.
type Size struct {
	Target TargetInfo `json:"target"`
	Memory int64      `json:"memoryBytes"` // 0: not given
	Base   Memory     `json:"base"`        // without connections, after a warm-up
	Kinds  []KindSize `json:"kinds"`
	// Points are the readings with idle connections, from none on.
	Points []SizePoint `json:"points"`
	// KernelBytes is the kernel's by connection at the broker's end; absent: unknown.
	KernelBytes *float64 `json:"kernelBytesPerConnection,omitempty"`
	Bounds      []Bound  `json:"bounds"` // the lowest is the proposal
	// Ceiling is the lowest ceiling of the bounds, and RunsOut is that bound's Name.
	Ceiling   int      `json:"ceiling,omitempty"`
	RunsOut   string   `json:"runsOut,omitempty"`
	Reserve   float64  `json:"reserve"`
	Proposal  int      `json:"proposal,omitempty"` // absent with [ErrNoProposal]
	Key       string   `json:"key"`                // the config to set: Apache Kafka has no max.ssl.connections
	Reasoning []string `json:"reasoning"`
	Unknown   []string `json:"unknown"`
	// NoProposal says why there is no proposal.
	NoProposal   string        `json:"noProposal,omitempty"`
	Verification *Verification `json:"verification,omitempty"`
}

// SizePoint is the target's memory with so many idle connections.
type SizePoint struct {
	Connections int    `json:"connections"`
	Resident    int64  `json:"residentBytes"`
	Heap        *int64 `json:"heapBytes,omitempty"`
}

// KindSize is what one kind of connection costs.
type KindSize struct {
	Kind        string   `json:"kind"` // idle, in handshake or active
	Connections int      `json:"connections"`
	Bytes       float64  `json:"bytesPerConnection"` // resident
	Heap        *float64 `json:"heapBytesPerConnection,omitempty"`
}

// Bound is how many connections one thing allows.
type Bound struct {
	What        string `json:"what"`
	Name        string `json:"name"`              // heap, memory or file descriptors
	Ceiling     int    `json:"ceiling,omitempty"` // the idle connections at which it runs out; absent: not known
	Connections int    `json:"connections"`       // of the largest kind, that leave its reserve free
	Why         string `json:"why"`
}

// sizing is a measurement under way.
type sizing struct {
	*run

	o      *SizeOptions
	size   *Size
	pid    proc.PID
	isJava bool
	sample int // how many connections of each kind are measured
	files  int // that the target had open without connections
}

// activeFor is how long active clients are watched, each sending a request every activeEvery.
const (
	activeFor   = 4 * time.Second
	activeEvery = time.Second
)

// MeasureSize measures the three kinds of TLS connections of o's target, one after the other, and proposes a limit.
func MeasureSize(ctx context.Context, o *SizeOptions) (*Size, error) {
	if err := o.validate(); err != nil {
		return nil, err
	}
	options := o.Options
	s := &sizing{run: newRun(&options), o: o, pid: proc.PID(o.Targets[0].PID), sample: o.Connections}
	s.isJava = s.pid.IsJava()
	if !s.isJava && o.Memory == 0 {
		return nil, ErrNeedsMemory
	}
	defer s.watchMemory()()
	if begun := s.begin(ctx); begun != nil {
		return nil, begun
	}
	s.size = &Size{
		Memory: o.Memory, Reserve: o.Reserve, Target: s.result.Target, Key: s.key(ctx),
		Kinds: []KindSize{}, Points: []SizePoint{}, Bounds: []Bound{}, Reasoning: []string{},
	}
	stopSampling := s.startSampling(ctx)
	err := s.measureAll(ctx)
	stopSampling()
	err = s.explain(ctx, err)
	if closed := s.workers.Close(); err == nil { //nolint:contextcheck // closing waits by its own clock
		err = closed
	}
	if err == nil {
		err = s.propose()
	}
	s.size.Unknown = s.result.Unknown
	if errors.Is(err, ErrNoProposal) {
		s.size.NoProposal = strings.TrimPrefix(err.Error(), ErrNoProposal.Error()+": ")
		return s.size, err
	}
	if err != nil {
		return nil, err
	}
	if o.Restart != nil {
		s.size.Verification = s.verify(ctx)
	}
	return s.size, nil
}

func (o *SizeOptions) validate() error {
	o.Steps = []int{o.Connections}
	if err := o.Validate(); err != nil {
		return err
	}
	if !o.Protocol.TLS() {
		return fmt.Errorf("the target's protocol is %s: only TLS connections are measured, so use an SSL or SASL_SSL listener", o.Protocol)
	}
	if len(o.Targets) != 1 || o.Targets[0].PID == 0 {
		return errors.New("need exactly one target and its PID, to measure its memory")
	}
	return nil
}

func noProposal(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrNoProposal, fmt.Sprintf(format, args...))
}

// explain replaces the result of a measurement if the target has run out of memory or ended meanwhile.
func (s *sizing) explain(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ErrInterrupted
	}
	records, _ := s.records() // a lost worker has failed the measurement
	v, bad := s.badEnd(ctx, records)
	if !bad {
		return err
	}
	text := strings.Join(append([]string{v.Text}, v.LogLines()...), "\n")
	if v.Kind == EndMemory {
		return noProposal("the measurement ended, %s", text)
	}
	return errors.New(text)
}

func (s *sizing) measureAll(ctx context.Context) error {
	if s.isJava {
		if err := s.fitSampleToHeap(ctx); err != nil {
			return err
		}
	}
	if err := s.warmUp(ctx); err != nil {
		return err
	}
	base, err := s.read(ctx, settling)
	if err != nil {
		return err
	}
	s.size.Base = *base
	if open, _, unread := s.pid.Files(); unread == nil {
		s.files = open
	}
	idle, err := s.idle(ctx, base)
	if err != nil {
		return err
	}
	active, err := s.while(ctx, "active", func(g *fleet.Group) { g.Behaviour, g.Every = fleet.Metadata, activeEvery })
	if err != nil {
		return err
	}
	hello, err := clientHello(&s.o.TLS)
	if err != nil {
		return err
	}
	handshake, err := s.while(ctx, "in handshake", func(g *fleet.Group) {
		g.Behaviour, g.Payload, g.TLS = fleet.Raw, hello, fleet.TLS{}
	})
	if err != nil {
		return err
	}
	s.size.Kinds = []KindSize{idle, handshake, active}
	return nil
}

// read returns the target's memory once it has settled.
func (s *sizing) read(ctx context.Context, doing string) (*Memory, error) {
	now := s.settled(ctx, doing)
	return now, s.checkReading(ctx, now)
}

func (s *sizing) checkReading(ctx context.Context, now *Memory) error {
	if now == nil {
		return errors.Join(ctx.Err(), errors.New("the target's memory cannot be read"))
	}
	if s.isJava && now.Heap == nil {
		return noProposal("the live heap could not be read at %s connections", number(s.up()))
	}
	if s.up() == 0 {
		return nil
	}
	activity, err := s.workers.Activity(false)
	if err != nil {
		return err
	}
	if lost := s.up() - activity.Progress.Up; lost > 0 { // their memory would be missing
		return noProposal("the broker closed %s of %s connections while they were measured: is %s too low?", number(lost), number(s.up()), maxIdleKey)
	}
	return nil
}

// clientHello is a whole first flight: the broker answers it, and waits for the second with all that a handshake holds.
func clientHello(t *fleet.TLS) ([]byte, error) {
	hello, err := fleet.ClientHello(&tls.Config{
		InsecureSkipVerify: true, MinVersion: tls.VersionTLS12, //nolint:gosec // nothing is trusted: the flight is all that is sent
		CurvePreferences: t.KeyExchanges(),
	})
	if err != nil {
		return nil, fmt.Errorf("create a ClientHello: %w", err)
	}
	return hello, nil
}

// idle measures connections that had one response and rest. They are opened in parts, to show how the memory grows.
func (s *sizing) idle(ctx context.Context, base *Memory) (KindSize, error) {
	s.size.addPoint(0, base)
	parts := 1
	if s.isJava { // resident memory would have to settle after each
		parts = min(4, s.sample)
	}
	s.guard.awaitRelease(ctx)
	now := base
	for part := 1; part <= parts; part++ {
		want := s.sample * part / parts
		err := s.open(ctx, "idle", want, nil)
		if err != nil {
			return KindSize{}, err
		}
		if part == parts {
			now, err = s.read(ctx, "idle, settling")
		} else {
			now = s.memory(ctx, true)
			err = s.checkReading(ctx, now)
		}
		if err != nil {
			return KindSize{}, err
		}
		s.size.addPoint(want, now)
	}
	const exact = 4 << 20 // beside what a broker allocates and frees for other reasons
	if grown := now.Growing - base.Growing; grown < exact && !s.isJava {
		s.unknown(fmt.Sprintf("the exact size of an idle connection: %s connections took only %s, which is within the noise (raise --connections)",
			number(s.sample), sizeText(grown)))
	}
	if now.Kernel != nil && base.Kernel != nil {
		if each, ok := now.Kernel.by(base.Kernel, s.sample); ok {
			s.size.KernelBytes = new(each / 2) // both ends of a connection are on this machine and of one size
		} else {
			s.unknown("kernel memory: other programs opened or closed sockets meanwhile")
		}
	}
	return s.kind("idle", base, now), s.closeAll()
}

func (z *Size) addPoint(connections int, m *Memory) {
	z.Points = append(z.Points, SizePoint{Connections: connections, Resident: m.Resident, Heap: m.Heap})
}

// while measures connections that do something: the most that they took at a time.
func (s *sizing) while(ctx context.Context, kind string, change func(*fleet.Group)) (KindSize, error) {
	s.guard.awaitRelease(ctx)
	before, err := s.read(ctx, settling)
	if err != nil {
		return KindSize{}, err
	}
	base := s.size.Base
	base.Heap = before.Heap // without what earlier connections have left in caches
	err = s.open(ctx, kind, s.sample, change)
	if err != nil {
		return KindSize{}, err
	}
	var most *Memory
	for deadline := time.Now().Add(activeFor); time.Now().Before(deadline); {
		if now := s.memory(ctx, false); most == nil || now != nil && now.Growing > most.Growing {
			most = now
		}
		if wait.Sleep(ctx, sampleEvery) != nil {
			return KindSize{}, ctx.Err()
		}
	}
	last := s.memory(ctx, true) // by now the broker has read what each client sent
	err = s.checkReading(ctx, last)
	if err != nil {
		return KindSize{}, err
	}
	if most != nil {
		last.Growing = max(last.Growing, most.Growing)
	}
	return s.kind(kind, &base, last), s.closeAll()
}

func (s *sizing) kind(kind string, base, now *Memory) KindSize {
	n := float64(s.sample)
	k := KindSize{Kind: kind, Connections: s.sample, Bytes: float64(now.Growing-base.Growing) / n}
	if now.Heap != nil && base.Heap != nil {
		k.Heap = new(float64(*now.Heap-*base.Heap) / n)
	}
	return k
}

// open opens connections of one kind until there are so many, all of which have to come up.
func (s *sizing) open(ctx context.Context, kind string, want int, change func(*fleet.Group)) error {
	s.doing(kind, want)
	start := time.Now()
	if _, err := s.connect(ctx, want-s.up(), change); err != nil {
		return err
	}
	up := s.up()
	if up >= want {
		return nil
	}
	if s.full != nil {
		return fmt.Errorf("open %s connections: %s, or lower --connections", number(s.sample), stoppedShort(up, s.full).Text)
	}
	records, err := s.records()
	if err != nil {
		return err
	}
	return fmt.Errorf("open %s connections: %s", number(s.sample), s.ended(ctx, records, start).Text)
}
