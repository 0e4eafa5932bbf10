package connbench

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition/wait"
	"github.com/brokerlab/brokerlab/internal/kernel/proc"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

const (
	// verifyEvery is the time between two requests of a client, at the least; verifyRequests bounds the requests of all per second.
	verifyEvery    = 5 * time.Second
	verifyRequests = 500
	// stallTimeout ends a phase that has come no nearer to its goal for so long. It exceeds a Java client's longest setup timeout.
	stallTimeout = 45 * time.Second
)

// VerifyOutcome is the result of a [Verification].
type VerifyOutcome string

// The outcomes.
const (
	VerifyPassed       VerifyOutcome = "passed"
	VerifyFailed       VerifyOutcome = "failed"
	VerifyInconclusive VerifyOutcome = "inconclusive"
)

// Verification is what happened when a broker with the proposed limit got twice as many clients.
type Verification struct {
	Outcome VerifyOutcome `json:"outcome"`
	Text    string        `json:"text"`
	Clients int           `json:"clients"`
	Phases  []VerifyPhase `json:"phases"`
	// PeakBytes is the highest resident memory of the broker, plus the kernel's memory for its connections if that is known.
	PeakBytes int64    `json:"peakBytes,omitempty"`
	Log       []string `json:"log,omitempty"` // the end of the log of a broker that ran out of memory or ended
}

// VerifyPhase is one time that all clients tried to connect.
type VerifyPhase struct {
	Name     string  `json:"name"`
	Admitted int     `json:"admitted"`
	Served   int     `json:"served"`  // of those, the clients that got a response to a request once the broker was full
	Seconds  float64 `json:"seconds"` // until the broker was full
}

// brokerError is a fault of the broker. Any other error makes the verification inconclusive.
type brokerError struct{ error }

// verifier is a verification under way.
type verifier struct {
	*run // of the target's current process

	sizing      *SizeOptions
	limit       int
	kernelBytes float64 // of a connection
	result      *Verification
	clients     *fleet.WorkerPopulation
	processes   *fleet.Workers
	last        *fleet.Tally
	stopWatch   func()
	requestGap  time.Duration
}

// verify applies the proposal, connects twice as many clients, and restarts the broker under them.
func (s *sizing) verify(ctx context.Context) *Verification {
	z := s.size
	result := &Verification{Outcome: VerifyPassed, Clients: 2 * z.Proposal, Phases: []VerifyPhase{}}
	v := &verifier{sizing: s.o, limit: z.Proposal, kernelBytes: z.kernel(), result: result, stopWatch: func() {}}
	v.requestGap = max(verifyEvery, time.Duration(z.Proposal)*time.Second/verifyRequests)
	err := s.checkLowerLimits()
	if err == nil {
		err = v.verify(ctx, map[string]string{z.Key: strconv.Itoa(z.Proposal)})
	}
	v.stopWatch()
	if ctx.Err() != nil {
		err = ErrInterrupted
	}
	if err == nil {
		result.Text = fmt.Sprintf("the broker stayed up under %s clients and served the %s that it admitted, also after a restart",
			number(result.Clients), number(z.Proposal))
		return result
	}
	result.Text = err.Error()
	result.Outcome = VerifyInconclusive
	if _, failed := errors.AsType[brokerError](err); failed {
		result.Outcome = VerifyFailed
	}
	return result
}

// checkLowerLimits returns an error if another limit of the broker would keep it from admitting the proposal.
func (s *sizing) checkLowerLimits() error {
	for i := range s.result.Limits {
		l := &s.result.Limits[i]
		total := !l.rate() && !l.perAddress()
		if total && l.Key != s.size.Key && l.Value < float64(s.size.Proposal) {
			return fmt.Errorf("the proposal cannot be reached, because %s is lower", l.setting())
		}
	}
	return nil
}

func (v *verifier) verify(ctx context.Context, configs map[string]string) error {
	v.follow(v.sizing.Targets[0].PID)
	err := v.restart(ctx, "applying the limit", configs)
	if err != nil {
		return err
	}
	count := (v.result.Clients + perProcess() - 1) / perProcess()
	v.processes, err = fleet.StartWorkers(context.WithoutCancel(ctx), count, v.o.Worker)
	if err != nil {
		return err
	}
	defer v.processes.Close() //nolint:errcheck,contextcheck // a lost worker has failed a phase; closing waits by its own clock
	v.workers = v.processes
	v.clients = fleet.NewWorkerPopulation(v.processes, 1)
	err = v.clients.Connect(v.cohort())
	if err == nil {
		err = v.phase(ctx, "twice the limit")
	}
	if err != nil {
		return err
	}
	v.clients.Doubt(func(fleet.Target) bool { return true }, false) // only new connections count from here on
	err = v.restart(ctx, "restarting the broker", configs)
	if err != nil {
		return err
	}
	return v.phase(ctx, "after a restart")
}

// follow watches the target's new process.
func (v *verifier) follow(pid int) {
	v.stopWatch()
	options := v.sizing.Options
	options.Targets = slices.Clone(options.Targets)
	options.Targets[0].PID = pid
	v.run = newRun(&options)
	v.workers = v.processes
	v.stopWatch = v.watchMemory()
	_ = v.guardDescriptors() // only to record whether they can be read: the limit protects them
}

func (v *verifier) restart(ctx context.Context, doing string, configs map[string]string) error {
	v.doing(doing, 0)
	pid, err := v.sizing.Restart(ctx, configs)
	if how := v.exhausted(); how != "" { // the new process appends to the log of the old one, and clients connect while it starts
		return v.fault(doing + ": out of memory: " + how)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", doing, err)
	}
	v.follow(pid)
	return nil
}

// cohort is all clients. They connect at once, retry as Java clients do, and send Metadata requests.
func (v *verifier) cohort() fleet.Cohort {
	t := &v.o.Targets[0]
	c := fleet.Cohort{Group: v.o.group(t, nil, v.result.Clients), Reconnect: fleet.Preset("java")}
	c.Behaviour = fleet.Metadata
	c.Every = v.requestGap
	for i := range v.o.Sources {
		c.Origins = append(c.Origins, fleet.Origin{From: &v.o.Sources[i], Targets: []fleet.Target{{Address: t.Addr}}})
	}
	return c
}

// phase waits until the broker is full, and then until each admitted client has had a response to a new request.
func (v *verifier) phase(ctx context.Context, name string) error {
	v.doing(name, v.limit)
	start := time.Now()
	err := v.await(ctx, "admitted", func() (int, error) { return v.last.Connected, nil })
	p := VerifyPhase{Name: name, Admitted: v.last.Connected, Seconds: time.Since(start).Seconds()}
	if err == nil {
		v.doing(name+", awaiting responses", v.limit)
		v.clients.Disturb(v.o.Targets[0].Name)
		full := v.clock()
		err = v.await(ctx, "served", func() (int, error) {
			p.Served = v.last.Connected - v.last.Unconfirmed
			return p.Served, v.checkAdmitted(full)
		})
	}
	v.result.Phases = append(v.result.Phases, p)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// await waits until count reaches the limit, for as long as it rises.
func (v *verifier) await(ctx context.Context, what string, count func() (int, error)) error {
	v.last = fleet.NewTally()
	most := 0
	since := v.clock()
	return wait.Until(ctx, sampleEvery, sampleEvery, func() (bool, error) {
		if err := cmp.Or(v.take(), v.checkBroker()); err != nil {
			return false, err
		}
		n, err := count()
		if n > most {
			most = n
			since = v.clock()
		}
		if err == nil && time.Since(since.at) > stallTimeout+v.requestGap {
			err = v.blame(fmt.Sprintf("only %s of %s clients were %s", number(most), number(v.limit), what), since)
		}
		return err == nil && n >= v.limit, err
	})
}

// checkAdmitted checks that a full broker keeps its clients, and admits no more.
func (v *verifier) checkAdmitted(since clock) error {
	if v.last.Connected > v.limit {
		return brokerError{fmt.Errorf("the broker admitted %s clients, so the limit does not hold on this listener", number(v.last.Connected))}
	}
	if dropped := v.last.Counts[fleet.CountDropped]; dropped > 0 {
		return v.blame(number(dropped)+" admitted clients lost their connection", since)
	}
	return nil
}

// take adds what the clients have seen since the last call.
func (v *verifier) take() error {
	tallies, err := v.clients.Take()
	if err != nil {
		return err
	}
	v.last.Extend(tallies[v.o.Targets[0].Name])
	v.live.Connections = v.last.Connected
	v.live.Cores = -1
	v.tell()
	return nil
}

// checkBroker fails a broker that has run out of memory, has ended or responds with errors.
func (v *verifier) checkBroker() error {
	switch how := v.exhausted(); {
	case how != "":
		return v.fault(fmt.Sprintf("out of memory at %s connections: %s", number(v.last.Connected), how))
	case v.exited() != nil:
		return v.fault("the broker has ended")
	case v.last.Counts[fleet.CountErrors] > 0:
		return brokerError{fmt.Errorf("the broker responded with an error: %s", v.last.LastError)}
	}
	return v.checkMemory()
}

// checkMemory fails a broker that has needed more than [SizeOptions.Memory]. The lab does not enforce that size.
func (v *verifier) checkMemory() error {
	m, err := proc.PID(v.o.Targets[0].PID).Memory()
	if err != nil {
		return err
	}
	needed := m.Peak + int64(v.kernelBytes)*int64(v.last.Connected)
	v.result.PeakBytes = max(v.result.PeakBytes, needed)
	if allowed := v.sizing.Memory; allowed > 0 && needed > allowed {
		return brokerError{fmt.Errorf("the broker and its sockets needed %s, which is more than --memory %s", sizeText(needed), sizeText(allowed))}
	}
	return nil
}

// fault fails the broker, and keeps the end of its log.
func (v *verifier) fault(text string) error {
	v.result.Log = v.watches[0].Log()
	return brokerError{errors.New(text)}
}

// blame fails the broker only if the machine had CPU time to spare.
func (v *verifier) blame(seen string, since clock) error {
	cpu := v.clock().since(since, 0)
	if cpu.BusyCores == 0 || cpu.BusyCores > busyShare*float64(cpu.Processors) {
		return fmt.Errorf("%s, possibly for lack of CPU time: %s%s. Use a machine with more CPUs", seen, cpu.saturated(), v.notRuledOut())
	}
	return brokerError{fmt.Errorf("%s, although CPUs were free; the last error of a client: %s", seen, v.last.LastError)}
}
