package bench

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/procfs"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// BenchmarkAdmissionAtScale runs the example 100k-clients with the real binary, and watches it from outside. It compares the
// connections from the 1,000th to the 10,000th (early) with those from the 90,000th to the 99,000th (late). Connections are counted
// in the brokers' network namespaces, and CPU time is that of all processes of the run. With -short there are a tenth as many.
func BenchmarkAdmissionAtScale(b *testing.B) {
	testenv.NeedRoot(b)
	testenv.NeedDescriptors(b, 18000)
	clients := fullOrShort(100000, 10000)
	text, err := os.ReadFile("../../examples/scale/100k-clients.yaml")
	file := filepath.Join(b.TempDir(), "scale.yaml")
	if err == nil {
		err = os.WriteFile(file, bytes.ReplaceAll(text, []byte(": 100000"), []byte(": "+strconv.Itoa(clients))), 0o600)
	}
	if err != nil {
		b.Fatal(err)
	}
	binary := testenv.Binary(b)
	for b.Loop() {
		began, percent := time.Now(), clients/100
		at := watchScenario(b, exec.Command(binary, "run", file), percent, 10*percent, 90*percent, 99*percent)
		at[1].reportSince(b, &at[0], "early")
		at[3].reportSince(b, &at[2], "late")
		b.ReportMetric(at[3].rss/(1<<20), "MiB-rss")
		b.ReportMetric(time.Since(began).Seconds(), "s-run")
	}
}

// scaleReading is the state of a scenario's processes at one time.
type scaleReading struct {
	at          time.Time
	connections float64
	rss         float64            // bytes
	cpu         map[string]float64 // seconds, by role
}

// reportSince reports the rate and the CPU time per connection since an earlier reading.
func (r *scaleReading) reportSince(b *testing.B, earlier *scaleReading, name string) {
	b.Helper()
	newConnections := r.connections - earlier.connections
	if newConnections <= 0 {
		b.Fatalf("the %s readings are too close together", name)
	}
	var totalMicrosPerConn float64
	for role, seconds := range r.cpu {
		microsPerConn := (seconds - earlier.cpu[role]) / newConnections * 1e6
		b.ReportMetric(microsPerConn, fmt.Sprintf("%s-%s-us/conn", name, role))
		totalMicrosPerConn += microsPerConn
	}
	b.ReportMetric(newConnections/r.at.Sub(earlier.at).Seconds(), name+"-conn/s")
	b.ReportMetric(totalMicrosPerConn, name+"-us/conn")
}

// watchScenario runs a scenario, and fails the benchmark unless the scenario passes. For each threshold it returns a
// reading of the scenario's processes, taken when the brokers reached that many established connections.
func watchScenario(b *testing.B, cmd *exec.Cmd, thresholds ...int) []scaleReading {
	b.Helper()
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		b.Fatal(err)
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	var readings []scaleReading
	var roles map[string][]procfs.Proc
	for {
		select {
		case err := <-exited:
			if err != nil || len(readings) < len(thresholds) {
				b.Fatalf("the run ended with %v after %d of %d readings:\n%s", err, len(readings), len(thresholds), &out)
			}
			return readings
		case <-time.After(50 * time.Millisecond):
		}
		if len(readings) == 0 { // all processes have started before the first threshold is reached
			roles = processRoles(cmd.Process.Pid)
		}
		established := countEstablished(roles["brokers"])
		next := len(readings) // index of the next threshold
		if next < len(thresholds) && established >= float64(thresholds[next]) {
			readings = append(readings, readProcesses(roles, established))
		}
	}
}

// processRoles groups the process root and its descendants by their command lines, under the keys "brokers", "workers"
// and "others". The others include the runner, the lab's owner process and the engine.
func processRoles(root int) map[string][]procfs.Proc {
	// after an error the result is empty, so watchScenario reaches no threshold and fails
	processes, _ := procfs.AllProcs()
	roles := map[string][]procfs.Proc{}
	parents := map[int]int{}
	for _, p := range processes {
		if stat, err := p.Stat(); err == nil {
			parents[p.PID] = stat.PPID
		}
	}
	treePIDs := []int{root}
	for i := 0; i < len(treePIDs); i++ { // the slice grows as children are found
		for pid, parent := range parents {
			if parent == treePIDs[i] {
				treePIDs = append(treePIDs, pid)
			}
		}
	}
	for _, p := range processes {
		if !slices.Contains(treePIDs, p.PID) {
			continue
		}
		args, _ := p.CmdLine() // a process that has exited counts among the others
		switch {
		case slices.Contains(args, "broker"):
			roles["brokers"] = append(roles["brokers"], p)
		case slices.Contains(args, "fleet-worker"):
			roles["workers"] = append(roles["workers"], p)
		default:
			roles["others"] = append(roles["others"], p)
		}
	}
	return roles
}

// countEstablished sums the established TCP connections in the processes' network namespaces.
func countEstablished(processes []procfs.Proc) (n float64) {
	for _, p := range processes {
		if snmp, err := p.Snmp(); err == nil && snmp.CurrEstab != nil {
			n += *snmp.CurrEstab
		}
	}
	return n
}

// readProcesses returns a reading with the given connection count, the CPU seconds of the processes of each role, and
// the resident memory of all processes.
func readProcesses(roles map[string][]procfs.Proc, connections float64) scaleReading {
	r := scaleReading{at: time.Now(), connections: connections, cpu: map[string]float64{}}
	for role, processes := range roles {
		for _, p := range processes {
			if stat, err := p.Stat(); err == nil {
				r.cpu[role] += stat.CPUTime()
				r.rss += float64(stat.ResidentMemory())
			}
		}
	}
	return r
}
