package connbench

import (
	"context"
	"os"
	"slices"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/internal/base/wait"
)

// shortestCPUPeriod is the least time over which a share of CPU time is reliable. The kernel counts CPU time in ticks
// of 10 ms, and the periods of a quota last 100 ms.
const shortestCPUPeriod = 200 * time.Millisecond

// unknownCPUTime stands for a CPU time that could not be read.
const unknownCPUTime time.Duration = -1

// cpuReading holds the cumulative CPU times at one moment. That of a process can be [unknownCPUTime].
type cpuReading struct {
	at              time.Time
	target, clients time.Duration
	coordinator     time.Duration // of this process
	machine         machine.Sample
}

func (r *run) readCPU() cpuReading {
	return cpuReading{
		at:          time.Now(),
		target:      sumCPUTime(r.result.Target.PIDs),
		clients:     sumCPUTime(r.localClientPIDs()),
		coordinator: sumCPUTime([]int{os.Getpid()}),
		machine:     machine.ReadSample(),
	}
}

// sumCPUTime returns the CPU time of all the processes. It is unknown if there are none, or if one cannot be read.
func sumCPUTime(pids []int) time.Duration {
	if len(pids) == 0 {
		return unknownCPUTime
	}
	var sum time.Duration
	for _, pid := range pids {
		spent, err := proc.PID(pid).CPU()
		if err != nil {
			return unknownCPUTime
		}
		sum += spent
	}
	return sum
}

// cores returns the average number of CPUs that were busy between two CPU times, or 0 if either is unknown.
func cores(before, after, elapsed time.Duration) float64 {
	if before == unknownCPUTime || after == unknownCPUTime || elapsed <= 0 {
		return 0
	}
	return float64(after-before) / float64(elapsed)
}

// usageSince returns the CPU usage from an earlier reading to c, in which so many connections were opened.
func (c cpuReading) usageSince(earlier cpuReading, connections int) *CPU {
	elapsed := c.at.Sub(earlier.at)
	load := c.machine.Since(earlier.machine)
	usage := &CPU{
		TargetCores: cores(earlier.target, c.target, elapsed),
		ClientCores: cores(earlier.clients, c.clients, elapsed),
		BusyCores:   load.BusyCores,
		Processors:  load.Processors,
	}
	if connections > 0 {
		microsPerConnection := float64(elapsed.Microseconds()) / float64(connections)
		usage.TargetMicros = usage.TargetCores * microsPerConnection
		usage.ClientMicros = usage.ClientCores * microsPerConnection
	}
	return usage
}

// periodSince returns the use of this machine from an earlier reading to c.
func (c cpuReading) periodSince(earlier cpuReading) cpuPeriod {
	elapsed := c.at.Sub(earlier.at)
	return cpuPeriod{
		load:             c.machine.Since(earlier.machine),
		targetCores:      cores(earlier.target, c.target, elapsed),
		clientCores:      cores(earlier.clients, c.clients, elapsed),
		coordinatorCores: cores(earlier.coordinator, c.coordinator, elapsed),
	}
}

// cpuReadings are at least two readings, in the order of their times.
type cpuReadings []cpuReading

func (all cpuReadings) first() cpuReading { return all[0] }
func (all cpuReadings) last() cpuReading  { return all[len(all)-1] }

// atOrAfter returns the first reading at or after a time, or the last reading if there is none.
func (all cpuReadings) atOrAfter(at time.Time) cpuReading {
	i, _ := slices.BinarySearchFunc(all, at, func(c cpuReading, at time.Time) int { return c.at.Compare(at) })
	return all[min(i, len(all)-1)]
}

// readCPUDuring calls f, and reads the CPU times before it, every 10 ms while it runs, and after it. So many readings
// are needed because the last admission of a step is known only afterwards.
func (r *run) readCPUDuring(f func() error) (cpuReadings, error) {
	readings := cpuReadings{r.readCPU()}
	done := make(chan error, 1)
	go func() { done <- f() }()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case err := <-done:
			return append(readings, r.readCPU()), err
		case <-tick.C:
			readings = append(readings, r.readCPU())
		}
	}
}

// timedPeriods returns the periods of a step in which a lack of CPU time would delay its clients: until the last
// admission, and until the last client has failed. Each lasts at least [shortestCPUPeriod], so timedPeriods waits after
// a shorter step.
func (r *run) timedPeriods(ctx context.Context, readings cpuReadings, admitted cpuReading) []cpuPeriod {
	if !r.usesThisMachine() {
		return nil
	}
	start := readings.first()
	earliestEnd := start.at.Add(shortestCPUPeriod)
	if readings.last().at.Before(earliestEnd) {
		_ = wait.Sleep(ctx, time.Until(earliestEnd)) // the verdict reports an interrupt
		readings = append(readings, r.readCPU())
	}
	if admitted.at.Before(earliestEnd) {
		admitted = readings.atOrAfter(earliestEnd)
	}
	return []cpuPeriod{admitted.periodSince(start), readings.last().periodSince(start)}
}
