package command

import (
	"bytes"
	"context"
	"io"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/netlab"
)

const oneProgramLab = `
nodes:
  web: {kind: exec, cmd: "trap 'echo ends; exit' TERM; echo begins; while :; do sleep 0.05; done"}
subnets: {four: {cidr: 10.1.0.0/24}}
`

func TestNodeLogSpansStopStartKillAndRestart(t *testing.T) {
	testenv.NeedRoot(t)
	file, name := writeLabFile(t, oneProgramLab)
	for _, step := range []struct {
		starts int // how many times the program must have started, and set its trap, before the step
		args   string
		code   int
		stdout string // text that standard output must contain
		stderr string // text that standard error must contain
	}{
		{args: "up FILE"},
		{starts: 1, args: "stop NAME web", stdout: "Node web of lab NAME: stopped (exit status 0)\n"},
		{args: "inspect NAME", stdout: "stopped (exit status 0)"},
		{args: "stop NAME web", stdout: "stopped"},
		{args: "start FILE web", stdout: "Node web of lab NAME: running, pid "},
		{args: "start NAME web", stdout: "running"},
		{starts: 2, args: "kill NAME web", stdout: "Node web of lab NAME: killed (signal: killed)\n"},
		{args: "restart NAME web", stdout: "running"},
		{starts: 3, args: "restart NAME web", stdout: "running"},
		{args: "kill NAME nobody", code: 1, stderr: `lab NAME has no node "nobody" (there are: `},
		{args: "kill NAME four", code: 1, stderr: `lab NAME has no node "four"`},
		{args: "logs NAME nobody", code: 1, stderr: `lab NAME has no node "nobody"`},
		{args: "logs NAME web --tail 0"},
	} {
		if step.starts > 0 {
			waitForText(t, func() string {
				_, log, _ := runWithStdin(t, "", "lab", "logs", name, "web")
				return strconv.Itoa(strings.Count(log, "begins"))
			}, strconv.Itoa(step.starts))
		}
		args := strings.Fields(strings.NewReplacer("FILE", file, "NAME", name).Replace("lab " + step.args))
		code, stdout, stderr := runWithStdin(t, "", args...)
		expand := strings.NewReplacer("NAME", name).Replace
		if code != step.code || !strings.Contains(stdout, expand(step.stdout)) || !strings.Contains(stderr, expand(step.stderr)) {
			t.Errorf("lab %s = %d, want %d, %q and %q:\n%s%s", step.args, code, step.code, step.stdout, step.stderr, stdout, stderr)
		}
	}
	// The program may be running but not have printed anything yet.
	waitForText(t, func() string {
		_, log, _ := runWithStdin(t, "", "lab", "logs", name, "web")
		return log
	}, strings.Join([]string{"begins", "ends", "begins", "begins", "ends", "begins", ""}, "\n"))
	if _, log, _ := runWithStdin(t, "", "lab", "logs", file, "web", "--tail", "2"); log != "ends\nbegins\n" {
		t.Errorf("logs --tail 2 = %q, want the last two lines", log)
	}
}

func TestLogsAreFollowedUntilTheLabIsGone(t *testing.T) {
	testenv.NeedRoot(t)
	file, name := writeLabFile(t, oneProgramLab)
	if code, out, errs := runWithStdin(t, "", "lab", "up", file); code != 0 {
		t.Fatalf("lab up = %d, %s%s", code, out, errs)
	}
	followed, ended := &sharedBuffer{}, make(chan int, 1)
	go func() {
		ended <- Run(context.WithoutCancel(t.Context()), []string{"brokerlab", "lab", "logs", name, "web", "-f"}, cli.Env{Stdout: followed, Stderr: io.Discard})
	}()
	waitForText(t, followed.String, "begins\n")
	if code, out, errs := runWithStdin(t, "", "lab", "restart", name, "web"); code != 0 {
		t.Fatalf("lab restart = %d, %s%s", code, out, errs)
	}
	waitForText(t, followed.String, "begins\nends\nbegins\n")
	if err := netlab.Down(t.Context(), name, netlab.Options{}); err != nil {
		t.Fatal(err)
	}
	if code := <-ended; code != 0 {
		t.Errorf("logs -f of a lab that is taken down = exit %d, want 0", code)
	}
}

// waitForText calls the text function repeatedly until its result equals want. It fails the test after 20 seconds.
func waitForText(t *testing.T, text func() string, want string) {
	t.Helper()
	deadline := time.Now().Add(20 * time.Second)
	tick := time.NewTicker(20 * time.Millisecond)
	for got := text(); got != want; got = text() {
		if time.Now().After(deadline) {
			t.Fatalf("got %q, want %q within 20 s", got, want)
		}
		<-tick.C
	}
}

// sharedBuffer is a buffer that one goroutine can write while another reads it.
type sharedBuffer struct {
	mu  sync.Mutex // guards buf
	buf bytes.Buffer
}

func (b *sharedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *sharedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}
