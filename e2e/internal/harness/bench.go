package harness

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// BenchResult holds the fields of a saved benchmark run that these tests check.
type BenchResult struct {
	Target struct {
		Product                      string
		Servers, Listeners, Programs []string
		Proxies                      []struct{ Name, Address, Broker string }
	}
	Steps []struct {
		Connections int
		Overflows   *int
		Storm       struct {
			ResidentBytes int
			Kernel        any
		}
	}
	Verdict struct {
		Kind, Text  string
		Connections int
		Limit       struct{ Key string }
		Log         []string
	}
	TLS struct {
		Handshakes []struct {
			KeyType, KeyExchange string
			Count, Resumed       int
		}
	}
}

// ReadBench parses a file that "brokerlab bench" has written with --save.
func ReadBench(t *testing.T, file string) BenchResult {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var b BenchResult
	if err := json.Unmarshal(text, &b); err != nil {
		t.Fatal(err)
	}
	return b
}

// ExpectNoBenchLab fails the test if a temporary lab of the bench process pid still exists.
func ExpectNoBenchLab(t *testing.T, pid int) {
	t.Helper()
	if leftovers, _ := filepath.Glob(fmt.Sprintf("/run/brokerlab/bench-%d-*", pid)); len(leftovers) > 0 {
		t.Errorf("%v is there, want the lab removed", leftovers)
	}
}

// WorkerRun holds the fields of a saved run that these tests check.
type WorkerRun struct {
	Load struct {
		Remote    bool
		Processes int
		Behaviour string
	}
	Steps []struct {
		Connections int
		Workers     []struct{ Name string }
		Requests    struct{ Responses, Errors int }
	}
	Totals struct {
		Connected, Attempts, Waiting int
	}
	Verdict struct {
		Kind, Side  string
		Connections int
		Limit       struct{ Name string }
	}
}

// DecodeRun runs a command that may take minutes, decodes its JSON, and returns its exit status.
func DecodeRun(t *testing.T, document any, args ...string) int {
	t.Helper()
	return DecodeRunWith(t, nil, document, args...)
}

// DecodeRunWith is like DecodeRun, with more environment variables in the form NAME=VALUE.
func DecodeRunWith(t *testing.T, env []string, document any, args ...string) int {
	t.Helper()
	NeedRoot(t)
	var stderr strings.Builder
	line := WithDefaultJVMs(slices.Concat(env, []string{BinaryPath(t)}, args, []string{"--format", "json"})...)
	cmd := exec.CommandContext(t.Context(), line[0], line[1:]...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		t.Fatal(err)
	}
	if err := json.Unmarshal(out, document); err != nil {
		t.Fatalf("%s: %v\n%s", args, err, kit.LastLines(stderr.String(), kit.LogTailLines))
	}
	ExpectNoBenchLab(t, cmd.Process.Pid)
	return cmd.ProcessState.ExitCode()
}
