//go:build soak

package soak

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cilium/ebpf"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

const soakLab = `
name: NAME
nodes: {broker: {kind: broker}}
subnets: {many: {count: 20, from: [10.8.0.0/13, "fd00:8::/48"], prefix: [24, 64]}}
users: {alice: {}}
`

// countBPFPrograms returns the number of BPF programs in the kernel. Other processes on this machine may change it at
// any time.
func countBPFPrograms(t *testing.T) int {
	t.Helper()
	n := 0
	for id := ebpf.ProgramID(0); ; n++ {
		next, err := ebpf.ProgramGetNextID(id)
		if errors.Is(err, fs.ErrNotExist) {
			return n
		}
		if err != nil {
			t.Fatal(err)
		}
		id = next
	}
}

// cgroupPIDs returns the processes in the cgroup at dir, or none if it does not exist.
func cgroupPIDs(dir string) (pids []int) {
	text, _ := os.ReadFile(filepath.Join(dir, "cgroup.procs")) // the cgroup may not exist yet, or be removed already
	for field := range strings.FieldsSeq(string(text)) {
		if pid, err := strconv.Atoi(field); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// Each round starts `lab up`, and at a random moment kills one of three processes: that command, the lab's owner
// process or its broker. It then runs `lab down`. No file, mount, cgroup or process of the lab may remain. At the end,
// the host must have no more network interfaces and BPF programs than before.
func TestLabDownCleansUpAfterAnyKill(t *testing.T) {
	rounds := envCount(t, "SOAK_LABS", 50)
	release, err := stage.Prepare(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer release() //nolint:errcheck // the process is about to exit
	name := fmt.Sprintf("soak-%d", os.Getpid())
	path := filepath.Join(t.TempDir(), "lab.yaml")
	if err := os.WriteFile(path, []byte(strings.Replace(soakLab, "NAME", name, 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := topology.Load(path); err != nil {
		t.Fatal(err)
	}
	seed := uint64(time.Now().UnixNano())
	random := rand.New(rand.NewPCG(seed, 0))
	t.Logf("seed %d", seed)
	linksBefore, programsBefore := countLinks(t), countBPFPrograms(t)
	victims := []string{"up", "owner", "broker"}
	killed := map[string]int{}
	progressLog := newProgress("labs", rounds)
	for round := range rounds {
		victim := victims[round%len(victims)]
		upCmd := exec.CommandContext(context.WithoutCancel(t.Context()), brokerlabBinary(t), "lab", "up", path)
		if err := upCmd.Start(); err != nil {
			t.Fatal(err)
		}
		sleep(t.Context(), time.Duration(random.IntN(900))*time.Millisecond)
		killed[victim] += killVictim(upCmd, name, victim)
		_ = upCmd.Wait() // any exit status is fine
		downCmd := exec.CommandContext(t.Context(), brokerlabBinary(t), "lab", "down", name)
		if out, err := downCmd.CombinedOutput(); err != nil && !strings.Contains(string(out), "no lab") {
			t.Errorf("round %d, %s killed: lab down = %v: %s", round, victim, err, out)
		}
		if leaks, err := netlab.Leaks(name, netlab.Options{}); err != nil || len(leaks) > 0 {
			t.Fatalf("round %d, %s killed: left %v, %v", round, victim, leaks, err)
		}
		progressLog.update(round+1, fmt.Sprintf(", killed %v", killed))
	}
	testenv.Eventually(t, "the host's links are as before", func() bool { return countLinks(t) <= linksBefore })
	testenv.Eventually(t, "the kernel's BPF programs are as before", func() bool { return countBPFPrograms(t) <= programsBefore })
	progressLog.summary("%d labs of 20 subnets, killed %v (victims that lived at that moment); left: no file, mount, cgroup, process, link (%d) or BPF program (%d)",
		rounds, killed, countLinks(t), countBPFPrograms(t))
}

// killVictim kills the `lab up` command, the lab's owner process or its broker, if victim is "up", "owner" or "broker"
// respectively. It returns the number of processes that it killed, which is 0 if the victim is not running.
func killVictim(upCmd *exec.Cmd, labName, victim string) (killed int) {
	if victim == "up" {
		if upCmd.Process.Kill() == nil {
			return 1
		}
		return 0
	}
	cgroupPattern := "broker*"
	if victim == "owner" {
		cgroupPattern = ".owner"
	}
	// cgroup2 is mounted at /sys/fs/cgroup, or at /sys/fs/cgroup/unified on a hybrid system. Glob fails only for a
	// malformed pattern.
	v2Dirs, _ := filepath.Glob("/sys/fs/cgroup/brokerlab/" + labName + ".*/" + cgroupPattern)
	hybridDirs, _ := filepath.Glob("/sys/fs/cgroup/unified/brokerlab/" + labName + ".*/" + cgroupPattern)
	for _, dir := range append(v2Dirs, hybridDirs...) {
		for _, pid := range cgroupPIDs(dir) {
			if p, err := os.FindProcess(pid); err == nil && p.Kill() == nil {
				killed++
			}
		}
	}
	return killed
}

// countLinks returns the number of this machine's network interfaces.
func countLinks(t *testing.T) int {
	t.Helper()
	names, err := os.ReadDir("/sys/class/net")
	if err != nil {
		t.Fatal(err)
	}
	return len(names)
}
