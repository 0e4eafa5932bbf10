package netlab

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// TestMain also lets the test binary act as the programs that labs run. `lab owner DIR` runs an owner, and `serve
// PORT…` runs a node. `up FILE` and `down NAME` run Up and Down in processes that a test can kill.
func TestMain(m *testing.M) {
	switch {
	case len(os.Args) == 4 && os.Args[1] == "lab" && os.Args[2] == "owner":
		owner := Owner{Log: slog.New(slog.NewTextHandler(os.Stderr, nil))}
		exitWithResult(owner.Run(context.Background(), os.Args[3]))
	case len(os.Args) > 2 && os.Args[1] == "serve":
		exitWithResult(serveEcho(os.Args[2:]))
	case len(os.Args) == 3 && os.Args[1] == "up":
		exitWithResult(upFromJSON(os.Args[2]))
	case len(os.Args) == 3 && os.Args[1] == "down":
		exitWithResult(Down(context.Background(), os.Args[2], Options{}))
	default:
		os.Exit(m.Run())
	}
}

// exitWithResult ends the process: with status 0 if err is nil, and otherwise with status 1 after printing err.
func exitWithResult(err error) {
	code := 0
	if err != nil {
		code = 1
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(code) //nolint:revive // this process is a helper, not a test run
}

// upFromJSON brings up the lab that is stored in a JSON file.
func upFromJSON(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	var lab topology.Lab
	err = json.Unmarshal(text, &lab)
	if err != nil {
		return err
	}
	_, err = Up(context.Background(), &lab, Options{})
	return err
}

// serveEcho listens on the ports. It greets each connection with the client's address, and then echoes what it
// receives.
func serveEcho(ports []string) error {
	_, _ = fmt.Fprintln(os.Stdout, "serving", ports)
	for _, port := range ports {
		l, err := net.Listen("tcp", ":"+port)
		if err != nil {
			return err
		}
		go func() {
			for {
				c, err := l.Accept()
				if err != nil {
					return
				}
				go func() {
					defer c.Close()
					_, _ = fmt.Fprintln(c, c.RemoteAddr())
					_, _ = io.Copy(c, c)
				}()
			}
		}()
	}
	select {}
}

// testContext returns the test's context with a two-minute timeout, so that a hang fails this test instead of timing
// out the whole run.
func testContext(tb testing.TB) context.Context {
	tb.Helper()
	ctx, cancel := context.WithTimeout(tb.Context(), 2*time.Minute)
	tb.Cleanup(cancel)
	return ctx
}

var labCounter atomic.Int64

// uniqueLabName returns a lab name that no other test or process uses.
func uniqueLabName() string { return fmt.Sprintf("t%d-%d", os.Getpid(), labCounter.Add(1)) }

// parseLab parses a lab file that has no "name" key, and gives the lab a unique name. In the text, SELF stands for the
// test binary. SERVE stands for the start of a "cmd" list that runs serveEcho, so `SERVE "80"]` serves port 80.
func parseLab(tb testing.TB, text string) *topology.Lab {
	tb.Helper()
	exe, err := os.Executable()
	if err != nil {
		tb.Fatal(err)
	}
	text = strings.NewReplacer("SERVE", "cmd: ["+exe+", serve, ", "SELF", exe).Replace(text)
	lab, err := topology.Parse("lab.yaml", []byte("name: "+uniqueLabName()+"\n"+text))
	if err != nil {
		tb.Fatal(err)
	}
	return lab
}

// startLab brings a lab up. When the test ends, it takes the lab down and checks that nothing is left.
func startLab(tb testing.TB, text string, o Options) *Lab {
	tb.Helper()
	testenv.NeedRoot(tb)
	lab, err := Up(testContext(tb), parseLab(tb, text), o)
	if err != nil {
		tb.Fatalf("Up = %v, want nil", err)
	}
	tb.Cleanup(func() {
		if tb.Failed() {
			text, _ := os.ReadFile(lab.Folder() + "/owner.log")
			tb.Logf("owner.log: %s", text)
		}
		takeDown(tb, lab)
	})
	return lab
}

// takeDown removes the lab, even if the test's context has ended, and checks that nothing is left.
func takeDown(tb testing.TB, lab *Lab) {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(tb.Context()), time.Minute)
	defer cancel()
	if err := lab.Down(ctx); err != nil {
		tb.Errorf("Down = %v, want nil", err)
	}
	wantNoLeaks(tb, lab.Name())
}

// wantNoLeaks fails the test if any file, mount, cgroup or process of the named lab still exists.
func wantNoLeaks(tb testing.TB, name string) {
	tb.Helper()
	if leaks, err := Leaks(name, Options{}); err != nil || len(leaks) != 0 {
		tb.Errorf("Leaks = %v, %v, want none", leaks, err)
	}
}

func itoa(i int) string { return strconv.Itoa(i) }
