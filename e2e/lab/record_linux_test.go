package lab

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// recordedLab has one node, of the kind that is the argument, and one address in each subnet.
const recordedLab = `name: %s
nodes:
  broker1:
    kind: %s
    listeners: ["PLAINTEXT://:9092", "SASL_PLAINTEXT://:9094"]
subnets: {service: {cidr: 10.1.0.5/32}, job: {cidr: 10.2.0.5/32}, storm: {cidr: 10.3.0.5/32}}
users: {admin: {}, alice: {}}
`

const hundredConnections = `for i in $(seq 100); do exec 3<>/dev/tcp/broker1/9092 || exit; exec 3>&-; done`

// upRecordedLab builds a lab with a node of this kind. Tests that run side by side each give their own prefix.
func upRecordedLab(t *testing.T, prefix, kind string) (name string) {
	t.Helper()
	harness.NeedRoot(t)
	harness.NeedKcat(t)
	name = fmt.Sprintf("%s%s%d", prefix, kind, os.Getpid())
	t.Cleanup(func() { harness.Brokerlab(t, "lab", "down", name) })
	harness.MustRun(t, "", harness.BinaryPath(t), "lab", "up", harness.WriteFile(t, t.TempDir(), "lab.yaml", fmt.Sprintf(recordedLab, name, kind)))
	return name
}

// kcatAsAlice returns the start of a kcat command line.
func kcatAsAlice(t *testing.T, lab string) string {
	t.Helper()
	properties := harness.ReadFile(t, "/run/brokerlab/"+lab+"/properties/sasl_plaintext/alice.properties")
	login := regexp.MustCompile(`(?s)sasl.mechanism=(\S+).*password="([^"]+)"`).FindStringSubmatch(properties)
	if login == nil {
		t.Fatal("alice's properties have no mechanism and password")
	}
	return "kcat -b broker1:9094 -X security.protocol=SASL_PLAINTEXT -X sasl.username=alice -X sasl.mechanism=" + login[1] + " -X sasl.password=" + login[2]
}

type recordedFile struct {
	Coverage struct {
		ClusterID string
		Nodes     []struct{ Broker, Controller bool }
	}
	Errors      []struct{ Error string }
	Connections []struct {
		ClientAddress, Principal string
		Opens, OpenAtStart       int
	}
}

func (f *recordedFile) opens(address, principal string) (n int) {
	for _, c := range f.Connections {
		if c.ClientAddress == address && (principal == "*" || c.Principal == principal) {
			n += c.Opens
		}
	}
	return n
}

// recordDuring records while a function runs, ends the recording with a signal, and expects an exit status.
func recordDuring(t *testing.T, signal syscall.Signal, code int, during func(), args ...string) (file string, saved *recordedFile, output string) {
	t.Helper()
	file = filepath.Join(t.TempDir(), "recording.json")
	p := harness.Start(t, append([]string{"connections", "record", "--output", file}, args...)...)
	if !kit.WaitFor(kit.Timeout, func() bool { return strings.Contains(p.Log.String(), "recording;") }) {
		t.Fatalf("the recording did not start:\n%s", p.Log)
	}
	during()
	if err := p.Cmd.Process.Signal(signal); err != nil {
		t.Fatal(err)
	}
	select {
	case <-p.Done:
	case <-time.After(kit.Timeout):
		t.Fatalf("the recording did not end on %v:\n%s", signal, p.Log)
	}
	if p.Cmd.ProcessState.ExitCode() != code {
		t.Fatalf("record = exit %d, want %d\n%s", p.Cmd.ProcessState.ExitCode(), code, p.Log)
	}
	if err := json.Unmarshal([]byte(harness.ReadFile(t, file)), &saved); err != nil {
		t.Fatal(err)
	}
	return file, saved, p.Log.String()
}

func awaitClient(t *testing.T, lab, address, principal string) {
	t.Helper()
	kit.Eventually(t, "the service has connected", func() bool {
		return strings.Contains(harness.Brokerlab(t, "connections", "list", "--lab", lab, "--client-address", address).Stdout, principal)
	})
}

// diffNarrowed checks a change that leaves alice only the service's address.
func diffNarrowed(t *testing.T, recording string) harness.Result {
	t.Helper()
	acls := func(host string) string {
		return harness.WriteFile(t, t.TempDir(), "acls.csv", "KafkaPrincipal,ResourceType,PatternType,ResourceName,Operation,PermissionType,Host\n"+
			"User:alice,Topic,LITERAL,orders,All,Allow,"+host+"\n")
	}
	return harness.Brokerlab(t, "acls", "diff", acls("*"), acls("10.1.0.5"), "--allow-everyone=false", "--kafka-version", "4.4", "--connections", recording)
}

func TestARecordingCountsShortAndLongLivedConnections(t *testing.T) {
	t.Parallel()
	lab := upRecordedLab(t, "record", "broker")
	in := func(subnet, script string) {
		harness.MustRun(t, "", harness.BinaryPath(t), "lab", "exec", lab, subnet, "--", "bash", "-c", script)
	}
	harness.Start(t, "lab", "exec", lab, "storm", "--", "bash", "-c", "exec 3<>/dev/tcp/broker1/9092; exec sleep 600")
	awaitClient(t, lab, "10.3.0.5", "User:ANONYMOUS")

	file, saved, output := recordDuring(t, syscall.SIGINT, 0, func() {
		in("storm", hundredConnections)
		in("job", kcatAsAlice(t, lab)+" -L")
	}, "--lab", lab, "--interval", "1h")
	if lasting, short := saved.opens("10.3.0.5", "User:ANONYMOUS"), saved.opens("10.3.0.5", ""); lasting != 1 || short != 100 {
		t.Errorf("the storm's address has %d identified and %d unidentified opens, want 1 and 100", lasting, short)
	}
	if saved.opens("10.2.0.5", "User:alice") == 0 || saved.Coverage.ClusterID == "" || len(saved.Coverage.Nodes) != 1 {
		t.Errorf("recording = %+v, want the job from the closed history, the cluster and its node", saved)
	}
	if !regexp.MustCompile(`PRINCIPAL\n10.3.0.5 +1 +9092 +100 +0 +unidentified`).MatchString(output) {
		t.Errorf("the summary does not begin with the storm:\n%s", output)
	}
	if r := diffNarrowed(t, file); r.Code != 1 || !strings.Contains(r.Stdout, "10.2.0.5") {
		t.Errorf("acls diff = exit %d, want 1 and the job's address\n%s%s", r.Code, r.Stdout, r.Stderr)
	}

	file, saved, _ = recordDuring(t, syscall.SIGTERM, 1, func() {
		harness.MustRun(t, "", harness.BinaryPath(t), "lab", "stop", lab, "broker1")
		harness.MustRun(t, "", harness.BinaryPath(t), "lab", "start", lab, "broker1")
	}, "--lab", lab, "--interval", "1h")
	if r := diffNarrowed(t, file); len(saved.Errors) == 0 || r.Code != 2 || !strings.Contains(strings.Join(strings.Fields(r.Stdout+r.Stderr), " "), "lacks connections") {
		t.Errorf("after a restart, errors = %v and acls diff = exit %d, want one and 2\n%s%s", saved.Errors, r.Code, r.Stdout, r.Stderr)
	}
}

func TestARecordingRanksAStormAboveALargerPoolFromBeforeItsStart(t *testing.T) {
	t.Parallel()
	lab := upRecordedLab(t, "pool", "broker")
	// The connections to the SASL listener never log in, so only the kernel counts them.
	const pool = `for i in $(seq 150); do exec {a}<>/dev/tcp/broker1/9092 {b}<>/dev/tcp/broker1/9094; done; exec sleep 600`
	harness.Start(t, "lab", "exec", lab, "service", "--", "bash", "-c", pool)
	kit.Eventually(t, "the pool has connected", func() bool {
		var list recordedFile
		out := harness.Brokerlab(t, "connections", "list", "--lab", lab, "--client-address", "10.1.0.5", "--format", "json")
		return json.Unmarshal([]byte(out.Stdout), &list) == nil && len(list.Connections) == 300
	})
	_, saved, output := recordDuring(t, syscall.SIGINT, 0, func() {
		harness.MustRun(t, "", harness.BinaryPath(t), "lab", "exec", lab, "storm", "--", "bash", "-c", hundredConnections)
	}, "--lab", lab, "--interval", "1h")
	if first := saved.Connections[0]; first.ClientAddress != "10.3.0.5" || first.Opens != 100 || first.OpenAtStart != 0 {
		t.Errorf("the first row = %+v, want the storm's 100 new opens\n%s", first, output)
	}
	for _, principal := range []string{"User:ANONYMOUS", ""} {
		if n := saved.opens("10.1.0.5", principal); n != 150 {
			t.Errorf("the pool has %d opens with the principal %q, want 150", n, principal)
		}
	}
	for _, c := range saved.Connections {
		if c.ClientAddress == "10.1.0.5" && c.OpenAtStart != c.Opens {
			t.Errorf("a row of the pool = %+v, want all of its connections open at the start", c)
		}
	}
}

func TestARecordingOfKafkaShowsAJobThatAnACLChangeLocksOut(t *testing.T) {
	kit.Long(t, "starts Apache Kafka")
	t.Parallel()
	harness.NeedKafka(t, "4.4.0")
	harness.HoldJVMSlot(t)
	lab := upRecordedLab(t, "record", "kafka")
	kcat := kcatAsAlice(t, lab)
	in := func(subnet, script string) {
		harness.MustRun(t, "", harness.BinaryPath(t), "lab", "exec", lab, subnet, "--", "bash", "-c", script)
	}
	in("service", "echo first | "+kcat+" -P -t orders")
	harness.Start(t, "lab", "exec", lab, "service", "--", "bash", "-c", "exec "+kcat+" -C -t orders")
	awaitClient(t, lab, "10.1.0.5", "User:alice")
	var listed struct{ Processes []struct{ PID int } }
	if err := json.Unmarshal([]byte(harness.MustRun(t, "", harness.BinaryPath(t), "connections", "list", "--lab", lab, "--format", "json")), &listed); err != nil {
		t.Fatal(err)
	}
	pid := strconv.Itoa(listed.Processes[0].PID)

	for _, selection := range [][]string{{"--pid", pid, "--attach"}, {"--pid", pid}, {"--lab", lab, "--interval", "1s"}} {
		file, saved, output := recordDuring(t, syscall.SIGINT, 0, func() {
			in("storm", hundredConnections)
			in("job", "for i in 1 2 3; do echo order | "+kcat+" -P -t orders || exit; sleep 2; done")
		}, selection...)
		t.Log(output)
		if storm, job := saved.opens("10.3.0.5", "*"), saved.opens("10.2.0.5", "*"); storm != 100 || job < 3 {
			t.Errorf("%v: opens of the storm and the job = %d and %d, want 100 and at least 3", selection, storm, job)
		}
		attached := len(selection) > 2
		if (saved.opens("10.1.0.5", "User:alice") > 0) != attached || saved.opens("10.1.0.5", "*") == 0 || saved.Coverage.Nodes[0].Controller != attached {
			t.Errorf("%v: recording = %+v, want the service, and only with the agent its principal and the node's roles", selection, saved)
		}
		if r := diffNarrowed(t, file); r.Code == 0 || !strings.Contains(r.Stdout, "10.2.0.5") {
			t.Errorf("%v: acls diff = exit %d, want no pass, and the job's address\n%s%s", selection, r.Code, r.Stdout, r.Stderr)
		}
	}
	_, saved, _ := recordDuring(t, syscall.SIGHUP, 1, func() { harness.MustRun(t, "", harness.BinaryPath(t), "lab", "stop", lab, "broker1") }, "--pid", pid, "--attach")
	if len(saved.Errors) == 0 || saved.opens("10.1.0.5", "User:alice") == 0 {
		t.Errorf("after the broker ended, recording = %+v, want an error and what was seen before", saved)
	}
}

func TestRecordRefusesBeforeItStarts(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "recording.json")
	for args, want := range map[string]string{
		"--pid 1":                                   "give --output FILE",
		"--pid 1 --lab x --output " + file:          "either --pid PID or --lab LAB",
		"--pid 1 --interval 10ms --output " + file:  "at least 1s",
		"--pid 1 --output " + dir + "/missing/file": "does not exist",
		"--pid 2147483647 --output " + file:         "there is no process",
	} {
		if r := harness.Brokerlab(t, strings.Fields("connections record "+args)...); r.Code != 2 || !strings.Contains(r.Stderr, want) {
			t.Errorf("record %s = exit %d %q, want 2 and %q", args, r.Code, r.Stderr, want)
		}
	}
	if _, err := os.Stat(file); err == nil {
		t.Error("a refused recording left a file")
	}
}
