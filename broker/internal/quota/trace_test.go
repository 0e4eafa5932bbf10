package quota

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Connections must reproduce the traces of Kafka 4.4.0's ConnectionQuotas (testdata/Trace.java), to the millisecond and
// to the last digit of each metric.
func TestRatesMatchRecordedKafkaTraces(t *testing.T) {
	t.Parallel()
	scenarios := readTraces(t)
	if len(scenarios) != 20 {
		t.Fatalf("%d scenarios, want 20", len(scenarios))
	}
	for i, lines := range scenarios {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				r := traceReplayer{t: t, ipRates: map[netip.Addr]int{}, ipDefault: Unlimited}
				for n, line := range lines {
					if got := r.runLine(strings.Fields(line)); got != line {
						t.Fatalf("line %d of scenario %d:\n got %q\nwant %q", n, i, got, line)
					}
				}
			})
		})
	}
}

// readTraces returns the lines of the recorded Kafka traces, grouped by scenario. Each group starts with its "scenario"
// line.
func readTraces(t *testing.T) (scenarios [][]string) {
	t.Helper()
	f, err := os.Open("testdata/connections-4.4.0.txt")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		if strings.HasPrefix(lines.Text(), "scenario") {
			scenarios = append(scenarios, nil)
		}
		last := len(scenarios) - 1
		scenarios[last] = append(scenarios[last], lines.Text())
	}
	if lines.Err() != nil {
		t.Fatal(lines.Err())
	}
	return scenarios
}

// traceReplayer executes the lines of a trace and reports the results in the trace's format.
type traceReplayer struct {
	t         *testing.T
	q         *Connections
	config    Config
	ipDefault int
	ipRates   map[netip.Addr]int
	open      []*Slot
}

func number(s string) int {
	n, err := strconv.Atoi(s)
	if err != nil {
		panic(err)
	}
	return n
}

// runLine executes one line of a trace, and returns the line with the results that Connections produced. The first
// field names the operation. A "scenario" line has the number of samples, their size in milliseconds, the broker's
// creation rate and the per-IP maximum. A "pass" line has the milliseconds to let pass.
func (r *traceReplayer) runLine(fields []string) string {
	switch fields[0] {
	case "scenario":
		r.config = noLimits()
		r.config.CreationRate = number(fields[3])
		r.config.MaxPerIP = number(fields[4])
		r.config.InterBroker = internal
		r.config.Listeners = map[string]ListenerConfig{}
		sampleSize := time.Duration(number(fields[2])) * time.Millisecond
		r.q = New(Window{Samples: number(fields[1]), Size: sampleSize}, r.config)
		for _, name := range []string{external, admin, internal} {
			r.q.AddListener(name, false)
		}
	case "pass":
		advanceTime(time.Duration(number(fields[1])) * time.Millisecond)
	case "rate":
		r.config.CreationRate = number(fields[1])
		r.q.Configure(r.config)
	case "listener-rate":
		r.config.Listeners[fields[1]] = ListenerConfig{MaxConnections: Unlimited, CreationRate: number(fields[2])}
		r.q.Configure(r.config)
	case "ip-rate":
		r.setIPRate(fields[1], number(fields[2]))
	case "close":
		index := number(fields[1])
		r.open[index].Release()
		r.open = append(r.open[:index], r.open[index+1:]...)
	case "connect":
		return r.connect(fields[1], fields[2])
	default:
		return r.metric(fields)
	}
	return strings.Join(fields, " ")
}

// setIPRate sets the rate quota of the address in name, or the default quota if name is "default". A negative rate
// removes the quota of an address.
func (r *traceReplayer) setIPRate(name string, perSecond int) {
	switch {
	case name == "default":
		r.ipDefault = perSecond
	case perSecond < 0:
		delete(r.ipRates, addr(name))
	default:
		r.ipRates[addr(name)] = perSecond
	}
	r.q.replaceIPRates(r.ipDefault, r.ipRates)
}

// connect opens a connection, and returns the trace's "connect" line with the wait in milliseconds and the outcome.
func (r *traceReplayer) connect(listener, from string) string {
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Hour)
	defer cancel()
	start := time.Now()
	slot, waited, err := r.q.Acquire(ctx, listener, addr(from))
	took := time.Since(start)
	if waited.Rate != took || waited.Slot != 0 {
		r.t.Errorf("waited = %v, but it took %v", waited, took)
	}
	outcome := "open"
	var throttled *ThrottledError
	var tooMany *TooManyError
	switch {
	case errors.As(err, &throttled):
		outcome = fmt.Sprintf("held %d", throttled.Delay.Milliseconds())
	case errors.As(err, &tooMany):
		outcome = fmt.Sprintf("many %d", tooMany.Max)
	case err != nil:
		r.t.Fatal(err)
	}
	if throttled == nil {
		r.open = append(r.open, &slot)
	}
	return fmt.Sprintf("connect %s %s waits %d %s", listener, from, took.Milliseconds(), outcome)
}

// metric returns a metric line of the trace with the current values filled in. A number that equals Kafka's is left as
// it is, so that it keeps Kafka's formatting.
func (r *traceReplayer) metric(fields []string) string {
	replaceIfDifferent := func(index int, got float64) {
		want, err := strconv.ParseFloat(fields[index], 64)
		if err != nil && fields[index] != "none" {
			r.t.Fatal(err)
		}
		equal := got == want || (math.IsNaN(got) && math.IsNaN(want))
		if fields[index] == "none" { // Kafka had no sensor for this metric, which corresponds to a value of 0 here.
			equal = got == 0
		}
		if !equal {
			fields[index] = strconv.FormatFloat(got, 'g', -1, 64)
		}
	}
	switch fields[0] {
	case "broker-rate":
		replaceIfDifferent(1, r.q.State().CreationRate)
	case "listener":
		l := listenerState(r.t, r.q, fields[1])
		replaceIfDifferent(3, l.CreationRate)
		replaceIfDifferent(5, l.ThrottleTime)
		replaceIfDifferent(7, l.IPThrottleTime)
		fields[9] = strconv.FormatUint(l.Blocked.Count, 10)
	case "ip":
		s := r.q.IP(addr(fields[1]))
		fields[3], fields[7] = strconv.Itoa(s.Connections), strconv.Itoa(s.Rate)
		replaceIfDifferent(5, s.CreationRate)
		measured := false
		r.q.EachIPRate(func(a netip.Addr, _ float64) bool {
			measured = measured || a == addr(fields[1])
			return true
		})
		if measured != (fields[5] != "none") {
			r.t.Errorf("address %s has a sensor: %v, want %v", fields[1], measured, !measured)
		}
	default:
		r.t.Fatalf("unknown line %v", fields)
	}
	return strings.Join(fields, " ")
}
