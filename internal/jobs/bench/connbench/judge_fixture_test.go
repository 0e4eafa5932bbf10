package connbench

import (
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file builds evidence by hand, for tests that need neither root nor a socket.

const (
	testTarget = "broker:9093"
	testPID    = 42
)

// at returns a time of the test's run.
func at(sinceStart time.Duration) time.Time { return time.Unix(1e9, 0).Add(sinceStart) }

// newEvidence returns the evidence of one complete step of 20 s on a mostly idle machine. The target has these limits,
// as key=value separated by commas. Its clients came from 10.0.0.1 at these times, and were admitted after 80 ms.
func newEvidence(limits string, starts []time.Duration) *evidence {
	const latency = 80 * time.Millisecond
	n := len(starts)
	e := &evidence{
		settings:     loadSettings{largestStep: n, parallel: 48, timeout: 10 * time.Second, tls: true},
		connections:  n,
		measuredFrom: at(0),
		steps:        []stepEvidence{{Step: Step{Want: n, Connections: n}, connecting: span{at(0), at(20 * time.Second)}}},
		targets:      []*targetEvidence{{name: testTarget, pid: testPID, limits: parseLimits(limits), ipQuotasRead: true}},
		processes:    []processEvidence{{pid: testPID, target: testTarget, descriptorsRead: true}},
	}
	e.setCPU(machine.Load{BusyCores: 0.4}, 0.4)
	for _, start := range starts {
		rec := newRecord(fleet.Up, start)
		rec.TLS = latency
		rec.Ready = latency
		e.records = append(e.records, rec)
	}
	return e
}

func parseLimits(text string) *Limits {
	limits := &Limits{Listener: "SSL", Windows: defaultWindows(), maxIdle: 10 * time.Minute}
	for entry := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ',' }) {
		key, value, _ := strings.Cut(entry, "=")
		l := LimitValue{Key: key, Name: strings.TrimSuffix(strings.Fields(key)[0], ".overrides")}
		l.Value, _ = strconv.ParseFloat(value, 64)
		if name, ok := strings.CutPrefix(l.Name, "listener.name.ssl."); ok {
			l.Name = name
			l.Listener = "SSL"
		}
		limits.Apply = append(limits.Apply, l)
	}
	return limits
}

func newRecord(outcome fleet.Outcome, start time.Duration) fleet.Record {
	return fleet.Record{
		Group: testTarget, Outcome: outcome, Protocol: fleet.SSL, Phase: fleet.Handshaking,
		Local: netip.MustParseAddrPort("10.0.0.1:4000"), Started: at(start),
	}
}

// evenly returns the times of n connections at a rate.
func evenly(n int, perSecond float64) []time.Duration {
	times := make([]time.Duration, n)
	for i := range times {
		times[i] = time.Duration(float64(i) / perSecond * float64(time.Second))
	}
	return times
}

// queueAll makes all clients start at once, and keeps the times of their admissions.
func (e *evidence) queueAll() {
	for i := range e.records {
		rec := &e.records[i]
		rec.TLS += rec.Started.Sub(at(0))
		rec.Ready = rec.TLS
		rec.Started = at(0)
	}
}

// addFailure adds a client that failed before its admission, and returns its record.
func (e *evidence) addFailure(outcome fleet.Outcome, start, end time.Duration) *fleet.Record {
	rec := newRecord(outcome, start)
	rec.Ended = at(end)
	e.records = append(e.records, rec)
	e.steps[0].Want++
	e.steps[0].Failed++
	e.settings.largestStep++
	return &e.records[len(e.records)-1]
}

func (e *evidence) addTimeout() *fleet.Record {
	return e.addFailure(fleet.TimedOut, time.Second, 11*time.Second)
}

// setCPU sets the load of the machine's two CPUs. The target and the clients each used half of ownCores.
func (e *evidence) setCPU(load machine.Load, ownCores float64) {
	load.Processors = 2
	period := cpuPeriod{load: load, targetCores: ownCores / 2, clientCores: ownCores / 2}
	e.steps[0].wholeStep = period
	e.steps[0].timedPeriods = []cpuPeriod{period}
}

// judgedLimit returns the key of the limit that the verdict names, "?" and the limits among its candidates, or "none".
func judgedLimit(e *evidence) string {
	v := judge(e).verdict
	switch v.Kind {
	case EndLimit:
		return v.Limit.Key
	case EndUndetermined:
		return "? " + strings.TrimSuffix(names(v.Candidates), " "+string(EndSlow))
	default:
		return "none"
	}
}

func names(candidates []Candidate) string {
	var all []string
	for _, c := range candidates {
		if c.Limit != nil {
			c.Name = c.Limit.Key
		}
		all = append(all, c.Name)
	}
	return strings.Join(all, " ")
}
