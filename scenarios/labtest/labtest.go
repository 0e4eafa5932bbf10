package labtest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/dev/testenv/testbinary"
	"github.com/brokerlab/brokerlab/internal/lab/templab"
	"github.com/brokerlab/brokerlab/netlab"
)

// Lab is the running lab of one test. Its methods fail that test if something goes wrong, so call them from the test's
// goroutine. The embedded lab has the rest: [netlab.Lab.Node] stops, restarts and pauses a broker, [netlab.Lab.Cut]
// partitions the network, and [netlab.Lab.Subnet] changes a link.
type Lab struct {
	*netlab.Lab

	tb     testing.TB
	binary string
}

// removeTimeout limits the removal of a lab.
const removeTimeout = time.Minute

// Start builds the lab that the text of a lab file describes, with its topics, users and ACLs, and returns when the
// brokers are ready. The text needs no name. An indentation that all its lines share is removed, so it may begin
// with tabs. Paths in it are relative to the test's directory. A config key that the broker does not know fails the
// test.
//
// Each call has its own lab, so parallel tests can use the same addresses. The lab is removed in a clean-up of tb, or
// when the test process dies. A test that has failed logs the end of each node's log.
//
// `go test` runs the test again when a file or an environment variable that the lab uses has changed. It never reuses
// the result of a lab with a node of kind exec.
//
// Start fails the test if this process cannot build labs: see [Main]. With -short it then skips the test.
func Start(tb testing.TB, labFile string) *Lab {
	tb.Helper()
	if err := templab.TestPrivileges(); err != nil && testing.Short() {
		tb.Skip(err)
	} else if err != nil {
		tb.Fatal(err)
	}
	binary, err := testbinary.Find(context.WithoutCancel(tb.Context())) // other tests wait for the same build
	if err != nil {
		tb.Fatal(err)
	}
	if isThisProgram(binary) {
		tb.Fatal("BROKERLAB_BINARY names this test binary: set it to the path of brokerlab")
	}
	lab := &Lab{tb: tb, binary: binary}
	var built struct {
		Name   string          `json:"name"`
		Inputs *templab.Inputs `json:"inputs"`
	}
	pid := strconv.Itoa(os.Getpid())
	warnings, err := lab.runCommand(tb.Context(), unindent(labFile), &built, "lab", "up", "--for-test", pid, "-")
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { lab.remove(built.Name) })
	if built.Inputs == nil {
		tb.Fatal(lab.oldBinaryError())
	}
	testbinary.WatchInputs(built.Inputs.Files, built.Inputs.Variables)
	if warnings != "" {
		tb.Log(warnings)
	}
	if lab.Lab, err = netlab.Open(built.Name, netlab.Options{}); err != nil {
		tb.Fatal(err)
	}
	return lab
}

// isThisProgram reports whether path is the running executable.
func isThisProgram(path string) bool {
	self, selfErr := os.Stat("/proc/self/exe")
	other, otherErr := os.Stat(path)
	return selfErr == nil && otherErr == nil && os.SameFile(self, other)
}

// unindent removes the indentation that all lines of text share. If the others begin with tabs, the first line may have
// none, as when it follows the quote of a raw string. Line numbers do not change.
func unindent(text string) string {
	lines := strings.Split(text, "\n")
	indented := lines
	indentation := " \t"
	followsQuote := lines[0] != "" && !strings.HasPrefix(text, "\t")
	if followsQuote && strings.Contains(text, "\n\t") {
		indented = lines[1:]
		indentation = "\t" // spaces then nest a key under the first line
	}
	shared := len(text)
	for _, line := range indented {
		if strings.TrimSpace(line) != "" {
			shared = min(shared, len(line)-len(strings.TrimLeft(line, indentation)))
		}
	}
	for i, line := range indented {
		indented[i] = line[min(shared, len(line)):]
	}
	return strings.Join(lines, "\n")
}

// runCommand runs a brokerlab command with this standard input, and decodes its JSON output into result. It returns
// what the command wrote to standard error.
func (l *Lab) runCommand(ctx context.Context, stdin string, result any, args ...string) (stderr string, _ error) {
	var errorOutput bytes.Buffer
	cmd := exec.CommandContext(ctx, l.binary, append(args, "--format", "json")...) //nolint:gosec // runs brokerlab
	cmd.Stdin = strings.NewReader(stdin)
	cmd.Stderr = &errorOutput
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // lets it remove a partly built lab
	output, err := cmd.Output()
	stderr = strings.TrimSpace(errorOutput.String())
	if err == nil {
		err = json.Unmarshal(output, result)
	}
	if strings.Contains(stderr, "unknown flag") {
		return "", l.oldBinaryError()
	}
	if err != nil {
		return "", fmt.Errorf("brokerlab %s %s: %w\n%s", args[0], args[1], err, stderr)
	}
	return stderr, nil
}

func (l *Lab) oldBinaryError() error {
	return fmt.Errorf("%s is older than package labtest: unset BROKERLAB_BINARY, or build it again", l.binary)
}

// remove takes the lab down. After Ctrl-C, its owner process may have done that already.
func (l *Lab) remove(name string) {
	ctx, cancel := context.WithTimeout(context.Background(), removeTimeout)
	defer cancel()
	if l.Lab != nil {
		if l.tb.Failed() {
			l.logNodes()
		}
		if err := l.Close(); err != nil {
			l.tb.Error(err)
		}
	}
	if err := netlab.Down(ctx, name, netlab.Options{}); err != nil && !errors.Is(err, netlab.ErrNoLab) {
		l.tb.Error(err)
	}
}

// logNodes logs the end of each node's log.
func (l *Lab) logNodes() {
	const maxLines = 10 // more would bury the test's own message
	for _, n := range l.Nodes() {
		text, _ := n.LogForReport() // a node that never started has no log
		lines := strings.Split(strings.TrimSpace(text), "\n")
		isOfListing := func(line string) bool { return strings.Contains(line, `msg="listed connections"`) }
		lines = slices.DeleteFunc(lines, isOfListing) // a test that polls Connections has many
		l.tb.Logf("end of the log of %s:\n%s", n.Name, strings.Join(lines[max(len(lines)-maxLines, 0):], "\n"))
	}
}

// ClientSettings returns what a client library needs to connect to a listener as a user, from an address of a subnet.
// The subnet is a name or a CIDR range of the lab file. An empty address selects 10.20.0.1 in 10.20.0.0/24. The default
// listeners are PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL, and the default users admin, alice and bob. A client
// without a user does not authenticate.
func (l *Lab) ClientSettings(subnet, address, listener, user string) *netlab.ClientSettings {
	l.tb.Helper()
	settings, err := l.Lab.ClientSettings(subnet, address, listener, user)
	if err != nil {
		l.tb.Fatal(err)
	}
	return settings
}

// LoopbackSettings is like [Lab.ClientSettings], for a service that takes only a bootstrap string. That string is
// Seeds[0], a port on 127.0.0.1 that the lab file lists under "expose" with this security protocol. See [FreePort].
func (l *Lab) LoopbackSettings(protocol, user string) *netlab.ClientSettings {
	l.tb.Helper()
	settings, err := l.Lab.LoopbackSettings(protocol, user)
	if err != nil {
		l.tb.Fatalf("%v: add it to a node, as in expose: [{port: 29092, protocol: %s}]", err, protocol)
	}
	return settings
}

// FreePort returns a port of 127.0.0.1 that is not in use, for the key "expose" of a lab file.
func FreePort(tb testing.TB) int {
	tb.Helper()
	port, err := templab.FreePort(tb.Context())
	if err != nil {
		tb.Fatal(err)
	}
	return int(port)
}
