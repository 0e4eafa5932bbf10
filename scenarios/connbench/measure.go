package connbench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"github.com/dustin/go-humanize"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/kernel/proc"
	"github.com/brokerlab/brokerlab/internal/observe/jvm"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

const (
	// mostPerProcess is how many clients a process holds where its files would allow more: collections stay short.
	mostPerProcess = 15000
	// spareFiles of a client process are not for connections.
	spareFiles = 400
	// sampleEvery is the time between two samples.
	sampleEvery = 250 * time.Millisecond
	// settleAtMost bounds the wait for memory that does not settle.
	settleAtMost = 30 * time.Second
	// busyShare is the share of a machine's processors above which it is what keeps a storm from being faster.
	busyShare = 0.85

	connecting, settling, closing = "connecting", "settling", "closed, settling" // names of phases
)

// run is a ramp under way. Its methods are called by one goroutine, but for those that say otherwise.
type run struct {
	o         *Options
	result    *Result
	workers   *fleet.Workers
	remote    *remote // nil unless the workers are those of [Options.Workers]
	started   time.Time
	known     map[string]*known // by the name of a target
	windows   Windows
	turn      int           // clients spread so far
	used      map[route]int // addresses taken so far
	lastCall  time.Duration // how long the last control request over a measured connection took
	short     string        // why the clients' side cannot hold the next step
	guard     descriptorGuard
	watches   []processWatch
	full      *descriptors // of the process that had no room for more connections
	inside    *inside
	batches   []batch
	roundTrip time.Duration // the fastest TCP connect of the last step
	wholeStep *CPU          // of the last step, with the wait of the clients that failed

	mu   sync.Mutex // guards the rest, and what the sampler adds to the result
	live Live
	told fleet.Progress // of the workers
}

// Run ramps connections as o says. Its error says why the run could not begin; how it ended is in the result's verdict. When ctx ends
// the run does, and the result has what was measured until then.
func Run(ctx context.Context, o *Options) (*Result, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	r := newRun(o)
	defer r.watchMemory()()
	if err := r.begin(ctx); err != nil {
		return nil, err
	}
	defer r.remote.close() //nolint:contextcheck // it bounds itself
	stopSampling := r.startSampling(ctx)
	err := r.measure(ctx)
	stopSampling()
	// The signal that interrupts a run may also have ended its workers.
	ended := r.end(context.WithoutCancel(ctx))
	lostWorker := err != nil && r.result.Verdict.Kind == EndWorkerLost // closing reports it a second time
	if ctx.Err() == nil && !lostWorker {
		err = errors.Join(err, ended)
	}
	r.result.Seconds, r.result.Windows = time.Since(r.started).Seconds(), &r.windows
	return r.result, err
}

// defaultWindows are Kafka's.
func defaultWindows() Windows { return Windows{Samples: 11, Size: time.Second} }

func newRun(o *Options) *run {
	r := &run{o: o, started: time.Now(), known: map[string]*known{}, used: map[route]int{}, windows: defaultWindows()}
	r.result = &Result{
		Schema: Schema, Started: r.started, Host: report.ThisHost(), Limits: []LimitValue{}, Steps: []Step{}, Samples: []Sample{}, Unknown: []string{},
		Target: TargetInfo{Product: o.Product, Protocol: string(o.Protocol), MutualTLS: o.TLS.Certificate != "" && o.Protocol == fleet.SSL, Mechanism: o.Mechanism},
		Load: Load{
			Steps: o.Steps, Rate: o.Rate, Parallel: o.Parallel, TimeoutSecs: o.Timeout.Seconds(), MaxLatency: o.MaxLatency.Seconds(),
			WarmUp: o.WarmUp,
		},
	}
	if o.Protocol.TLS() {
		r.result.TLS = newTLSInfo(&o.TLS)
	}
	o.Clients.record(&r.result.Load)
	info := &r.result.Target
	info.Configs = recordedConfigs(o.Configs)
	for i := range o.Targets {
		t := &o.Targets[i]
		info.Servers = append(info.Servers, t.Name)
		if t.Proxy != nil {
			info.Proxies = append(info.Proxies, *t.Proxy)
		}
		if t.PID != 0 && !slices.Contains(info.PIDs, t.PID) {
			info.PIDs = append(info.PIDs, t.PID)
			info.Programs = append(info.Programs, proc.PID(t.PID).Program())
		}
	}
	if len(info.PIDs) == 0 {
		r.unknown("memory, CPU time and file descriptor limit of the target: its process is not known (use --pid or --lab)")
	}
	if r.proxied() {
		r.unknown("accept queue overflows and kernel memory: the proxy has its own accept queue and sockets")
	}
	return r
}

func (r *run) proxied() bool { return len(r.result.Target.Proxies) > 0 }

func (r *run) unknown(text string) {
	if !slices.Contains(r.result.Unknown, text) {
		r.result.Unknown = append(r.result.Unknown, text)
	}
}

// perProcess is how many connections a process can hold here.
func perProcess() int {
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) != nil {
		return 1000
	}
	return max(1, int(min(limit.Max, mostPerProcess+spareFiles))-spareFiles)
}

func (o *Options) resolve(s fleet.SourceSpec) (fleet.Source, error) {
	if o.Resolve != nil {
		return o.Resolve(s)
	}
	return fleet.Loopback(s.Prefix), nil
}

// measure is the ramp. Unless it returns an error, it leaves a verdict.
func (r *run) measure(ctx context.Context) error {
	err := r.ramp(ctx)
	explained := ctx.Err() != nil || r.exited() != nil || r.exhausted() != ""
	if err != nil && !explained {
		r.result.Verdict.Connections = r.up()
		return err
	}
	records, err := r.records()
	if err != nil {
		r.unknown("totals of all steps: " + err.Error())
	} else {
		r.total(ctx, records)
	}
	r.conclude(ctx, records)
	r.suspectIdleTimeout(records)
	r.judgeRequests()
	r.judgeWorkers(ctx, records)
	canGoOn := !r.result.Verdict.endedBadly() && ctx.Err() == nil
	if r.inside != nil && canGoOn {
		r.atLimit(ctx)
	}
	return nil
}

func (r *run) ramp(ctx context.Context) error {
	if err := r.warmUp(ctx); err != nil {
		return err
	}
	if r.o.AtLimit {
		if err := r.openInside(ctx); err != nil || r.full != nil {
			return err
		}
	}
	if r.o.Settle == 0 {
		r.unknown("memory per connection: it is not measured with --settle 0")
	}
	r.result.Baseline = r.settled(ctx, settling)
	for _, want := range r.o.Steps {
		if more, err := r.step(ctx, want); err != nil || !more || ctx.Err() != nil {
			return err
		}
	}
	return nil
}

// closeAll closes the workers' clients.
func (r *run) closeAll() error {
	_, err := r.workers.CloseAll(fleet.RST)
	r.mu.Lock()
	r.told.Up = 0
	r.mu.Unlock()
	return err
}

// plan is a plan for n more clients. Each source continues with its next address, so that all of its addresses fill evenly.
func (r *run) plan(n int) fleet.Plan {
	p := r.o.plan(n, r.turn)
	r.turn += n
	for i := range p.Groups {
		g := &p.Groups[i]
		key := route{g.From, g.Name}
		g.FirstAddress = 1 + r.used[key] // the probe had address 0, whose slot may not be free yet
		r.used[key] += g.Count
		g.KeepAlive = r.known[g.Name].keepAlive()
	}
	return p
}

// route is a source and the name of a target.
type route struct {
	from   *fleet.SourceSpec
	target string
}

// plans shares n more clients between the workers. change, unless nil, alters each group.
func (r *run) plans(n int, change func(*fleet.Group)) []fleet.Plan {
	count := len(r.workers.PIDs())
	plans := make([]fleet.Plan, count)
	for i := range plans {
		part := share(n, count, i)
		plans[i] = r.plan(part)
		plans[i].Parallel = max(1, r.o.Parallel/count)
		plans[i].Rate = r.o.Rate * float64(part) / float64(n)
		plans[i].StopAtFailure = true
		r.o.Clients.apply(&plans[i])
		if change == nil {
			continue
		}
		for k := range plans[i].Groups {
			change(&plans[i].Groups[k])
		}
	}
	return plans
}

// connect opens n more clients, and returns when each that was started is up or has failed. change, unless nil, alters their groups.
// Near the target's descriptor limit it opens them in parts, and sets r.full if not all fit.
func (r *run) connect(ctx context.Context, n int, change func(*fleet.Group)) (parts int, _ error) {
	r.full = nil
	start := time.Now()
	before := r.progress()
	for left := n; left > 0; parts++ {
		room, fullest := r.guard.room(r.up())
		if room == 0 {
			r.full = fullest
			break
		}
		part := left
		if left > room {
			part = (room + 1) / 2 // the other half is for what else the target opens until the next reading
		}
		left -= part
		err := r.add(ctx, r.plans(part, change), start, before.Up)
		stopped := r.full != nil || r.progress().Failed > before.Failed || r.exhausted() != ""
		if err != nil || stopped {
			return parts + 1, err
		}
	}
	return parts, nil
}

// add opens the clients of plans. It abandons clients halfway only if the target runs out of descriptors or memory, so the count at
// any other limit is exact. The live rate counts from start, when upBefore clients were up.
func (r *run) add(ctx context.Context, plans []fleet.Plan, start time.Time, upBefore int) error {
	return r.workers.Add(ctx, plans, func(p fleet.Progress) bool {
		if r.full == nil {
			r.full = r.guard.overrun()
		}
		hasMemory := r.exhausted() == ""
		r.mu.Lock()
		defer r.mu.Unlock()
		r.told = p
		r.live.PerSecond = float64(max(0, p.Up-upBefore)) / time.Since(start).Seconds()
		return r.full == nil && hasMemory
	})
}

func (r *run) progress() fleet.Progress {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.told
}

// up is how many connections there are, those inside this process included.
func (r *run) up() int { return r.progress().Up + r.inside.count() }

// step goes on to want connections. more is false where the run ends here.
func (r *run) step(ctx context.Context, want int) (more bool, _ error) {
	before := r.up()
	if want <= before {
		return true, nil
	}
	if room, fullest := r.guard.room(before); room == 0 {
		r.full = fullest
		return false, nil
	}
	s := Step{Want: want}
	r.doing(connecting, want)
	if _, err := r.workerLoads(); err != nil { // so that the step's own begin here
		return false, err
	}
	failed := r.progress().Failed
	overflows := r.overflows()
	began := r.clock()
	parts := 0
	clocks, err := r.clocksDuring(func() (err error) {
		parts, err = r.connect(ctx, want-before, nil)
		return err
	})
	if err != nil {
		// Found before the first socket, by the process that would have held it.
		if _, text, ok := strings.Cut(err.Error(), fleet.ShortageText); ok {
			r.short, _, _ = strings.Cut(text, "\n")
			return false, nil
		}
		return false, err
	}
	spent := r.clock()
	if parts > 1 {
		r.unknown(fmt.Sprintf("figures of an unbroken step to %s connections: it ran in %d parts, to stay below the target's file descriptor limit",
			number(want), parts))
	}
	opened := r.opened(span{began.at, spent.at})
	r.batches = append(r.batches, batch{opened.from, opened.to, want - before})
	s.Storm = r.memory(ctx, false)
	s.Connections, s.Failed, s.Seconds = r.up(), r.progress().Failed-failed, opened.length().Seconds()
	s.New = max(0, s.Connections-before)
	r.wholeStep = spent.since(began, s.New)
	if s.Failed > 0 && s.New > 0 { // the wait of those that fail is no cost of those that came up
		records, _ := r.workers.Records() // without them the whole step counts
		var last time.Time
		last, spent = lastAdmission(records, opened.from, append(clocks, spent))
		s.Seconds = last.Sub(opened.from).Seconds()
	}
	s.PerSecond = float64(s.New) / s.Seconds
	r.mu.Lock()
	r.live.PerSecond = s.PerSecond
	r.mu.Unlock()
	s.CPU = spent.since(began, s.New)
	err = r.readWorkers(&s)
	if err != nil {
		return false, err
	}
	if now := r.overflows(); now >= 0 && overflows >= 0 {
		s.Overflows = new(now - overflows)
	}
	latencies, err := r.workers.Latencies()
	if err != nil {
		return false, err
	}
	s.latencies(latencies)
	if h := latencies[fleet.ConnectLatency]; h != nil {
		r.roundTrip = time.Duration(h.Min()) * time.Microsecond
	}
	if err := r.countHandshakes(&s); err != nil {
		return false, err
	}
	s.Bottleneck = r.bottleneck(&s)
	r.readIdle(ctx, &s)
	if err := errors.Join(r.hold(ctx, &s, latencies[fleet.RequestLatency]), r.rereadWorkers(&s)); err != nil {
		return false, err
	}
	r.mu.Lock()
	r.result.Steps = append(r.result.Steps, s)
	r.mu.Unlock()
	late := r.o.MaxLatency > 0 && s.First.P99 > r.o.MaxLatency.Microseconds()
	return s.complete() && !late && r.pausedWorker(&s) == "" && r.exhausted() == "", nil
}

// readIdle adds to a step what its connections cost once they rest. A target that is out of memory is left alone.
func (r *run) readIdle(ctx context.Context, s *Step) {
	if r.exhausted() == "" {
		s.Settled = r.settled(ctx, settling)
		s.Listing = r.listing(ctx)
	}
	s.perConnection(r.result.Baseline, r.inside.count())
	if s.Settled != nil && s.Settled.Kernel != nil && s.KernelBytes == nil {
		r.unknown("kernel memory per connection: other programs opened or closed sockets meanwhile")
	}
}

func (s *Step) latencies(all map[fleet.Latency]*hdrhistogram.Histogram) {
	take := func(name fleet.Latency) *report.Latency {
		h := all[name]
		if h == nil {
			return nil
		}
		return new(report.NewLatency(string(name), h))
	}
	s.Connect, s.First = report.Latency{Name: string(fleet.ConnectLatency)}, report.Latency{Name: string(fleet.FirstLatency)}
	if l := take(fleet.ConnectLatency); l != nil {
		s.Connect = *l
	}
	if l := take(fleet.FirstLatency); l != nil {
		s.First = *l
	}
	s.TLS, s.SASL = take(fleet.TLSLatency), take(fleet.SASLLatency)
}

// perConnection divides what memory has grown by.
func (s *Step) perConnection(base *Memory, inside int) {
	n := float64(s.Connections - inside) // those were there before the baseline
	if base == nil || n <= 0 {
		return
	}
	// Less than before says that memory of before was given back meanwhile, and nothing of connections.
	each := func(now, before int64) *float64 {
		if now <= before {
			return nil
		}
		return new(float64(now-before) / n)
	}
	if s.Storm != nil {
		s.StormBytes = each(s.Storm.Growing, base.Growing)
	}
	if s.Settled == nil {
		return
	}
	s.SettledBytes = each(s.Settled.Growing, base.Growing)
	if s.Settled.Heap != nil && base.Heap != nil {
		s.HeapBytes = each(*s.Settled.Heap, *base.Heap)
	}
	if s.Settled.Kernel != nil && base.Kernel != nil {
		if bytes, ok := s.Settled.Kernel.by(base.Kernel, int(n)); ok {
			s.KernelBytes = &bytes
		}
	}
}

func (r *run) lastStep() *Step {
	if len(r.result.Steps) == 0 {
		return nil
	}
	return &r.result.Steps[len(r.result.Steps)-1]
}

// memory reads what the target's processes and the kernel hold now; nil where the target's is unknown.
func (r *run) memory(ctx context.Context, collect bool) *Memory {
	pids := r.result.Target.PIDs
	if len(pids) == 0 {
		return nil
	}
	m := &Memory{}
	heap, known := int64(0), true
	for _, pid := range pids {
		p := proc.PID(pid)
		if collect && r.o.Collect && p.IsJava() {
			used, err := jvm.LiveHeap(ctx, pid)
			if err != nil {
				r.unknown("live heap of the target: " + err.Error())
			}
			heap, known = heap+used, known && err == nil
		} else {
			known = false
		}
		now, err := p.Memory()
		if err != nil {
			r.unknown("memory of the target: " + err.Error())
			return nil
		}
		m.Resident, m.Growing = m.Resident+now.Resident, m.Growing+now.Growing
	}
	if known {
		m.Heap = &heap
	}
	if r.proxied() {
		return m
	}
	kernel, err := readKernelMemory()
	if err != nil {
		r.unknown("kernel memory: " + err.Error())
	} else {
		m.Kernel = &kernel
	}
	return m
}

// settled is the memory once it has not fallen for a while: processes give pages back some time after a burst. nil without settling.
func (r *run) settled(ctx context.Context, doing string) *Memory {
	if r.o.Settle == 0 || len(r.result.Target.PIDs) == 0 {
		return nil
	}
	const fall = 64 << 10
	r.doing(doing, 0)
	low, since := r.memory(ctx, true), time.Now()
	deadline := since.Add(settleAtMost)
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()
	for low != nil {
		select {
		case <-ctx.Done():
			return low
		case <-tick.C:
		}
		now := r.memory(ctx, false)
		if now == nil {
			return nil
		}
		if now.Growing < low.Growing-fall {
			now.Heap = low.Heap
			low, since = now, time.Now()
		}
		if time.Since(since) > r.o.Settle || time.Now().After(deadline) {
			now.Heap = low.Heap
			return now
		}
	}
	return nil
}

// overflows adds up what the targets' namespaces count; -1: unknown.
func (r *run) overflows() int64 {
	if len(r.result.Target.PIDs) == 0 || r.proxied() {
		return -1
	}
	n, _, err := proc.PID(r.result.Target.PIDs[0]).Overflows()
	if err != nil {
		r.unknown("accept queue overflows: " + err.Error())
		return -1
	}
	return n
}

// listing times one list of the first target's connections.
func (r *run) listing(ctx context.Context) *Listing {
	c := r.o.Targets[0].Control
	if c == nil {
		return nil
	}
	start := time.Now()
	r.lastCall = 0
	rows, err := c.List(ctx)
	if err != nil {
		r.unknown("time to list the connections: " + err.Error())
		return nil
	}
	return &Listing{Seconds: cmp.Or(r.lastCall, time.Since(start)).Seconds(), Rows: rows}
}

// doing says what the run is about to do.
func (r *run) doing(what string, want int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.live.Doing = what
	r.result.Phases = append(r.result.Phases, Phase{what, want, time.Since(r.started), r.told.Up + r.inside.count()})
	if want > 0 {
		r.live.Want, r.live.PerSecond = want, 0
	}
	r.tell()
}

func (r *run) tell() {
	r.live.Elapsed = time.Since(r.started)
	if r.o.Watch != nil {
		r.o.Watch(r.live)
	}
}

// startSampling follows the run until stop is called.
func (r *run) startSampling(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var sampler sync.WaitGroup
	sampler.Go(func() { r.sample(ctx) })
	return func() {
		cancel()
		sampler.Wait()
	}
}

// sample follows the run until ctx ends, on a goroutine of its own.
func (r *run) sample(ctx context.Context) {
	tick := time.NewTicker(sampleEvery)
	defer tick.Stop()
	pids := r.result.Target.PIDs
	workers := r.clientPIDs()
	last, target, clients := time.Now(), cpuOf(pids), cpuOf(workers)
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now, targetNow, clientsNow := time.Now(), cpuOf(pids), cpuOf(workers)
		wall := float64(now.Sub(last))
		r.exhausted() // the counters show only the present
		resident := int64(0)
		for _, pid := range pids {
			if m, err := proc.PID(pid).Memory(); err == nil {
				resident += m.Resident
			}
		}
		r.mu.Lock()
		s := Sample{At: now.Sub(r.started), Connections: r.told.Up + r.inside.count(), Failed: r.told.Failed, Resident: resident}
		s.ClientCores = float64(clientsNow-clients) / wall
		if targetNow >= 0 && target >= 0 {
			s.TargetCores = float64(targetNow-target) / wall
		}
		r.result.Samples = append(r.result.Samples, s)
		r.live.Connections, r.live.Failed, r.live.Memory, r.live.Cores = s.Connections, s.Failed, resident, s.TargetCores
		if targetNow < 0 {
			r.live.Cores = -1
		}
		r.tell()
		r.mu.Unlock()
		last, target, clients = now, targetNow, clientsNow
	}
}

// end closes all that is left and looks at what memory was given back.
func (r *run) end(ctx context.Context) error {
	err := errors.Join(r.closeAll(), r.inside.close())
	decided := r.result.Verdict.Kind == EndInterrupted || r.result.Verdict.endedBadly()
	if !decided && err == nil {
		r.result.After = r.settled(ctx, closing)
	}
	broken := r.exited() != nil || r.exhausted() != ""
	if !decided && broken { // after the ramp: at the limit, or while the connections closed
		records, _ := r.records() // a lost worker has failed closeAll
		r.result.Verdict, _ = r.badEnd(ctx, records)
	}
	r.judgeLost()
	return errors.Join(err, r.workers.Close()) //nolint:contextcheck // closing waits by its own clock
}

// number prints n with a comma each three digits.
func number(n int) string { return humanize.Comma(int64(n)) }
