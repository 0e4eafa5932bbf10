package netlab

import (
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

const twoHundredSubnets = `
nodes: {web: {kind: exec, SERVE "80"], ports: [80]}}
subnets: {many: {count: 200, from: [10.8.0.0/13, "fd00:8::/48"], prefix: [24, 64]}}
`

func TestRepeatedUpAndDownWithTwoHundredSubnets(t *testing.T) {
	testenv.Long(t, "it builds 200 subnets several times")
	testenv.NeedRoot(t)
	const rounds = 5 // a short version of "make soak", which runs 50 labs by default
	definition := parseLab(t, twoHundredSubnets)
	var up, down time.Duration
	for range rounds {
		begin := time.Now()
		lab, err := Up(testContext(t), definition, Options{})
		if err != nil {
			t.Fatalf("Up = %v, want nil", err)
		}
		up += time.Since(begin)
		for _, name := range []string{"many-1", "many-100", "many-200"} {
			s := mustSubnet(t, lab, name)
			for _, v6 := range []bool{false, true} {
				source := s.In(v6).Addr(255) // the 256th address of that family
				if got := sourceSeenByNode(t, s, source.String()); got != source {
					t.Errorf("source seen = %s, want %s", got, source)
				}
			}
		}
		begin = time.Now()
		takeDown(t, lab)
		down += time.Since(begin)
	}
	t.Logf("mean of %d rounds: up %v, down %v", rounds, up/time.Duration(rounds), down/time.Duration(rounds))
}

// Whichever process is killed, and at whatever moment, a single Down must leave nothing behind.
func TestDownCleansUpAfterAnyKill(t *testing.T) {
	testenv.NeedRoot(t)
	rounds := 15 // three rounds for each kind of victim; "make soak" runs more
	if testing.Short() {
		rounds = 5
	}
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	for i := range rounds {
		definition := parseLab(t, strings.Replace(twoHundredSubnets, "200", "40", 1))
		// The first word names the process to kill. ", then down" runs Down without waiting for the "up" process, and
		// ", then up" runs another Up before Down.
		victim := []string{"up", "owner", "node", "owner, then down", "up, then up"}[i%5]
		command := upCommand(t, definition)
		if err := command.Start(); err != nil {
			t.Fatal(err)
		}
		// The kill comes at a random moment.
		_ = wait.Sleep(t.Context(), time.Duration(random.Int64N(int64(700*time.Millisecond))))
		switch victim {
		case "up", "up, then up":
			_ = command.Process.Kill()
		case "node":
			killCgroup(t, definition.Name, "web")
		default:
			killCgroup(t, definition.Name, ownerCgroup)
		}
		if victim != "owner, then down" {
			_ = command.Wait()
		}
		if victim == "up, then up" {
			if _, err := Up(testContext(t), definition, Options{}); err != nil {
				t.Errorf("round %d: Up after a killed up = %v, want nil", i, err)
			}
		}
		if err := Down(testContext(t), definition.Name, Options{}); err != nil && !errors.Is(err, ErrNoLab) {
			t.Errorf("round %d, %s killed: Down = %v, want nil", i, victim, err)
		}
		if victim == "owner, then down" {
			_ = command.Wait() // an Up that was waiting for the lock may have rebuilt the lab, or failed
			if err := Down(testContext(t), definition.Name, Options{}); err != nil && !errors.Is(err, ErrNoLab) {
				t.Errorf("round %d, %s killed: second Down = %v, want nil", i, victim, err)
			}
		}
		wantNoLeaks(t, definition.Name)
	}
}

func TestUpWaitsForAnOwnerThatDoesNotListenYet(t *testing.T) {
	t.Parallel()
	lab := startLab(t, `nodes: {web: {kind: exec, SERVE "80"], ports: [80]}}`, Options{})
	socket := lab.dir.path("owner.sock")
	if err := os.Rename(socket, socket+".later"); err != nil {
		t.Fatal(err)
	}
	restored := make(chan error)
	time.AfterFunc(300*time.Millisecond, func() { restored <- os.Rename(socket+".later", socket) })
	again, err := Up(testContext(t), lab.state.Asked, Options{})
	if err = errors.Join(err, <-restored); err != nil {
		t.Fatalf("Up = %v, want nil", err)
	}
	if !again.state.Since.Equal(lab.state.Since) {
		t.Error("Up built the lab again, want the existing one")
	}
}

// If a Down is killed partway, the next Down must remove the rest of the lab.
func TestDownCleansUpAfterAKilledDown(t *testing.T) {
	testenv.Long(t, "it builds a lab for each kill")
	testenv.NeedRoot(t)
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	for range 8 {
		definition := parseLab(t, strings.Replace(twoHundredSubnets, "200", "40", 1))
		if _, err := Up(testContext(t), definition, Options{}); err != nil {
			t.Fatal(err)
		}
		command := exec.CommandContext(testContext(t), os.Args[0], "down", definition.Name)
		if err := command.Start(); err != nil {
			t.Fatal(err)
		}
		// The kill comes at a random moment.
		_ = wait.Sleep(t.Context(), time.Duration(random.Int64N(int64(200*time.Millisecond))))
		_ = command.Process.Kill()
		_ = command.Wait()
		if err := Down(testContext(t), definition.Name, Options{}); err != nil && !errors.Is(err, ErrNoLab) {
			t.Errorf("Down after a killed down = %v, want nil", err)
		}
		wantNoLeaks(t, definition.Name)
	}
}

// killCgroup kills the processes of a node or of the owner, if the lab has been built that far.
func killCgroup(t *testing.T, lab, node string) {
	t.Helper()
	if s, err := (Options{}).labDir(lab).readState(); err == nil {
		_ = s.Cgroup.child(node).kill(testContext(t)) // the lab may be going down
	}
}

// upCommand returns a command that brings the lab up in a separate process.
func upCommand(t *testing.T, definition *topology.Lab) *exec.Cmd {
	t.Helper()
	path := t.TempDir() + "/lab.json"
	if err := writeJSON(path, definition); err != nil {
		t.Fatal(err)
	}
	command := exec.CommandContext(testContext(t), os.Args[0], "up", path)
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	return command
}
