package command

import (
	"bytes"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/brokerlab/brokerlab/internal/base/netns"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaagent"
)

const nobodyID = 65534

// startSocketHolder starts a process that holds a listening socket and one accepted connection, and returns its PID and
// the client's end. The client is on 127.0.0.1 and has sent six bytes. If credential is not nil, the process runs as
// that user.
func startSocketHolder(t *testing.T, credential *syscall.Credential) (pid string, client net.Conn, _ error) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return "", nil, err
	}
	defer l.Close()
	if client, err = net.Dial("tcp", l.Addr().String()); err != nil {
		return "", nil, err
	}
	t.Cleanup(func() { _ = client.Close() })
	accepted, err := l.AcceptTCP()
	if err != nil {
		return "", nil, err
	}
	defer accepted.Close()
	_, writeErr := client.Write([]byte("before"))
	_, readErr := accepted.Read(make([]byte, 6))
	listenerFile, listenerFileErr := l.File()
	connFile, connFileErr := accepted.File()
	defer listenerFile.Close()
	defer connFile.Close()
	cmd := exec.CommandContext(t.Context(), "sleep", "600")
	cmd.ExtraFiles = []*os.File{listenerFile, connFile}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: credential}
	cmd.Dir = "/"
	if err := errors.Join(writeErr, readErr, listenerFileErr, connFileErr, cmd.Start()); err != nil {
		return "", nil, err
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	return strconv.Itoa(cmd.Process.Pid), client, nil
}

// expectConnections runs brokerlab connections. Its output, with single spaces, must have each text, or not have it after "!".
func expectConnections(t *testing.T, line string, code int, texts ...string) {
	t.Helper()
	got := run(t, append([]string{"brokerlab", "connections"}, strings.Fields(line)...)...)
	expectOutput(t, line, got, code, texts...)
}

// expectOutput checks a command's exit status, and that its standard output and standard error together contain each of
// the texts, with runs of white space collapsed. A text with the prefix "!" must be absent instead.
func expectOutput(t *testing.T, line string, got commandResult, code int, texts ...string) {
	t.Helper()
	output := strings.Join(strings.Fields(got.out+got.errout), " ")
	ok := got.code == code
	for _, text := range texts {
		part, mustBeAbsent := strings.CutPrefix(text, "!")
		ok = ok && strings.Contains(output, part) != mustBeAbsent
	}
	if !ok {
		t.Errorf("%s = exit %d\n%s%swant %d and %q", line, got.code, got.out, got.errout, code, texts)
	}
}

func TestListByPIDUsesTheKernelAndRefusesFieldsThatItLacks(t *testing.T) {
	t.Parallel()
	pid, client, err := startSocketHolder(t, nil)
	if err != nil {
		t.Fatal(err)
	}
	row := strings.ReplaceAll(client.LocalAddr().String()+" "+client.RemoteAddr().String(), ":", " ") + " ESTAB"
	list := "list --pid " + pid
	expectConnections(t, list, 0, row, "6 B 0 B", "does not appear to be Apache Kafka", "from the kernel: CLIENT-ADDRESS, PORT,", "!--attach")
	expectConnections(t, list+" --client-address 127.0.0.0/8 --sort in:desc,local-port", 0, row)
	expectConnections(t, list+" --client-address 10.0.0.0/8", 0, "CLIENT-ADDRESS", "!ESTAB")
	expectConnections(t, list+" --wide", 0, "node - - -", "since - idle", "in 6 B")
	expectConnections(t, list+" --group-by subnet", 0, "127.0.0.0/24 1 - - -", "counted from the kernel")
	expectConnections(t, list+" --format json", 0, `"nodeId": -1`, `"connectionId": null`, `"principal": null`, `"connectedSince": null`,
		`"state": null`, `"bytesIn": 6`, `"principal": "unavailable"`, `"clientAddress": "kernel"`, `"connectedSince": "unavailable"`)
	expectConnections(t, "watch --count 2 --interval 10ms --format json --pid "+pid, 0,
		`"connections":1,"opened":0,"closed":0`, `"exactness":"lower bound"`, `"group":"127.0.0.0/24"`)
	expectConnections(t, list+" --attach", 1, "is not a HotSpot JVM", "without --attach, connections list --pid "+pid)
	expectConnections(t, list, 0, row)

	for flags, want := range map[string]string{
		"--principal User:alice":          "--principal: the kernel does not know this field: add --attach",
		"--listener SSL":                  "--listener: the kernel does not know",
		"--protocol SSL":                  "--protocol: the kernel does not know",
		"--software x --wide":             "--software: the kernel does not know",
		"--group-by principal":            "--group-by principal: the kernel does not know",
		"--sort Principal:desc":           "--sort Principal:desc: the kernel does not know",
		"--attach --sort connected-since": "keeps a connect time",
		"--attach --group-by client-id":   "Apache Kafka keeps no client ID",
		"--group-by subnet --sort opened": "no history",
		"--attach --closed":               "--closed: Apache Kafka keeps no history",
		"--bootstrap-server 127.0.0.1:1":  "cannot be used together",
		"--node 1":                        "cannot be used together",
		"--pid 0":                         "--pid takes one value",
	} {
		expectConnections(t, list+" "+flags, 2, want, "!ESTAB")
	}
	expectConnections(t, "list --pid 0", 2, "--pid must be at least 1")
	expectConnections(t, "watch --group-by listener --pid "+pid, 2, "add --attach")
	expectConnections(t, "list --attach --bootstrap-server 127.0.0.1:1", 2, "--attach needs --pid")
	expectConnections(t, "list", 2, "--pid for Apache Kafka")
}

func TestWithoutRootOnlyTheUsersOwnProcessesAreListed(t *testing.T) {
	testenv.NeedRoot(t)
	t.Parallel()
	nobody := &syscall.Credential{Uid: nobodyID, Gid: nobodyID}
	ofRoot, _, rootErr := startSocketHolder(t, nil)
	own, _, ownErr := startSocketHolder(t, nobody)
	var contained string
	containedErr := netns.Temporary(func() (err error) {
		if err = netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "lo"}}); err == nil {
			contained, _, err = startSocketHolder(t, nobody)
		}
		return err
	})
	binary, binaryErr := os.Open("/proc/self/exe") // another user may not be allowed to enter its directory
	if err := errors.Join(rootErr, ownErr, containedErr, binaryErr); err != nil {
		t.Fatal(err)
	}
	defer binary.Close()
	asNobody := func(line string, code int, texts ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "/proc/self/fd/3", strings.Fields("connections list --pid "+line)...)
		cmd.ExtraFiles, cmd.Dir, cmd.SysProcAttr = []*os.File{binary}, "/", &syscall.SysProcAttr{Credential: nobody}
		out, _ := cmd.CombinedOutput()
		expectOutput(t, line, commandResult{code: cmd.ProcessState.ExitCode(), out: string(out)}, code, texts...)
	}
	asNobody(ofRoot, 1, "as root or as the user of that process")
	asNobody(own, 0, "ESTAB", "6 B 0 B")
	asNobody(contained, 0, "ESTAB - - - -", "unavailable: IDLE, IN, OUT, RTT", "need root")
	asNobody(contained+" --format json", 0, `"clientAddress": "127.0.0.1"`, `"idleMs": null`, `"bytesIn": null`, `!"bytesIn": 0`)
	asNobody(contained+" --sort in", 2, "need root")
	expectConnections(t, "list --pid "+contained, 0, "ESTAB", "6 B 0 B")
}

func TestKafkaAgentWritesTheJarForEveryUser(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	jar := filepath.Join(dir, "agent.jar")
	for range 2 {
		expectOutput(t, "kafka agent", run(t, "brokerlab", "kafka", "agent", "-o", jar), 0, "-javaagent:"+jar)
	}
	content, err := os.ReadFile(jar)
	if info, _ := os.Stat(jar); err != nil || len(content) == 0 || !bytes.Equal(content, kafkaagent.Jar()) || info.Mode().Perm() != 0o644 {
		t.Errorf("the file has %d bytes (%v), want the jar with mode 0644", len(content), err)
	}
	link := filepath.Join(dir, "link.jar")
	if err := os.Symlink(jar, link); err != nil {
		t.Fatal(err)
	}
	expectOutput(t, "kafka agent", run(t, "brokerlab", "kafka", "agent", "-o", link), 0, "-javaagent:"+link)
	for _, output := range []string{dir, filepath.Join(dir, "missing", "agent.jar")} {
		expectOutput(t, "kafka agent -o "+output, run(t, "brokerlab", "kafka", "agent", "-o", output), 1, "--output")
	}
	expectOutput(t, "kafka agent", run(t, "brokerlab", "kafka", "agent"), 2, "--output")
}
