package program

import (
	"context"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/prometheus/procfs"

	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/netlab"
)

// How a process has ended, in the words of [os.ProcessState.String].
const (
	exitPrefix = "exit status "
	cleanExit  = exitPrefix + "0"
	terminated = "signal: terminated"
	// terminatedExit is how a JVM or a shell reports SIGTERM.
	terminatedExit = exitPrefix + "143"
)

// process holds the contents of /proc/PID/stat at one moment.
type process struct {
	pid, parent int
	name        string
	paused      bool
	handlesTerm bool // it catches or ignores SIGTERM
	ended       bool
	status      string // how the process ended; "" once its parent has reaped it
}

func readProcess(pid int) process {
	const state, parent, threads, ignored, caught, exitCode = 0, 1, 17, 30, 31, 49 // the fields after the name
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	stat := string(text)
	from, to := strings.Index(stat, "("), strings.LastIndex(stat, ")")
	fields := strings.Fields(stat[to+1:])
	if err != nil || from < 0 || len(fields) <= exitCode {
		return process{pid: pid, ended: true}
	}
	number := func(i int) int {
		n, _ := strconv.Atoi(fields[i]) // the kernel writes numbers here
		return n
	}
	p := process{
		pid: pid, parent: number(parent), name: stat[from+1 : to], paused: fields[state] == "T",
		handlesTerm: (number(ignored)|number(caught))&(1<<(syscall.SIGTERM-1)) != 0, ended: fields[state] == "Z" && number(threads) <= 1,
	}
	switch status := syscall.WaitStatus(number(exitCode)); {
	case p.ended && status.Signaled():
		p.status = "signal: " + status.Signal().String()
	case p.ended:
		p.status = exitPrefix + strconv.Itoa(status.ExitStatus())
	}
	return p
}

// runningProcesses returns the processes that match and have not ended.
func runningProcesses(match func(procfs.Proc, process) bool) []process {
	all, _ := procfs.AllProcs() // a lab does not run without /proc
	var found []process
	for _, proc := range all {
		if p := readProcess(proc.PID); !p.ended && match(proc, p) {
			found = append(found, p)
		}
	}
	return found
}

// markedProcesses returns the processes of a lab that have inherited this environment variable, given as KEY=VALUE.
func markedProcesses(lab *netlab.Lab, variable string) []process {
	return runningProcesses(func(proc procfs.Proc, _ process) bool {
		if !lab.HasProcess(proc.PID) {
			return false
		}
		environment, _ := proc.Environ()
		return slices.Contains(environment, variable)
	})
}

func (p process) signal(s syscall.Signal) {
	if !p.ended {
		_ = syscall.Kill(p.pid, s) // it fails only if the process has ended since
	}
}

// await returns the process when it has ended or meets the condition, or when ctx ends.
func (p process) await(ctx context.Context, condition func(process) bool) process {
	_, _ = wait.Poll(ctx, math.MaxInt64, func() (bool, error) { // the result shows whether ctx ended first
		p = readProcess(p.pid)
		return p.ended || condition(p), nil
	})
	return p
}

func (p process) readsPipe() bool {
	input, err := os.Readlink(fmt.Sprintf("/proc/%d/fd/0", p.pid))
	return err == nil && strings.HasPrefix(input, "pipe:")
}

// terminate sends SIGTERM to a process. One that does not handle it, such as the shell of sh -c, would end without telling its children
// and without their exit statuses. So it is paused, and its children are terminated first. terminate returns how these have ended.
func (p process) terminate(ctx context.Context) []string {
	if p = readProcess(p.pid); p.ended {
		return nil
	}
	if p.handlesTerm {
		p.signal(syscall.SIGTERM)
		return nil
	}
	p.signal(syscall.SIGSTOP)
	if p.await(ctx, func(p process) bool { return p.paused }).ended {
		return nil
	}
	var sources, filters []process
	for _, child := range runningProcesses(func(_ procfs.Proc, child process) bool { return child.parent == p.pid }) {
		if child.readsPipe() {
			filters = append(filters, child)
		} else {
			sources = append(sources, child)
		}
	}
	statuses := terminateAll(ctx, sources)
	_, _ = wait.Poll(ctx, verdict.SettleTime, func() (bool, error) { // the rest of a pipeline ends with its input
		return !slices.ContainsFunc(filters, func(f process) bool { return !readProcess(f.pid).ended }), nil
	})
	statuses = append(statuses, terminateAll(ctx, filters)...)
	if ctx.Err() == nil { // otherwise its children still run, and the caller kills them all
		p.signal(syscall.SIGTERM)
		p.signal(syscall.SIGCONT)
	}
	return statuses
}

// terminateAll terminates processes at the same time, and waits for them. It returns the statuses that no parent has collected.
func terminateAll(ctx context.Context, all []process) []string {
	statuses := make([][]string, len(all))
	var wg sync.WaitGroup
	for i, p := range all {
		wg.Go(func() {
			statuses[i] = append(p.terminate(ctx), p.await(ctx, func(process) bool { return false }).status)
		})
	}
	wg.Wait()
	return slices.DeleteFunc(slices.Concat(statuses...), func(status string) bool { return status == "" })
}

// processNames returns the distinct names of processes, for a message.
func processNames(all []process) string {
	var names []string
	for _, p := range all {
		names = append(names, strconv.Quote(p.name))
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}
