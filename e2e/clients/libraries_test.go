package clients

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// library is a client whose program supports more than the common contract: the "manage" and "member" operations, and
// compression codecs.
type library struct {
	client
	static         bool     // supports static group membership
	groupProtocols []string // the group protocols that the library supports
}

func libraries() []library {
	var found []library
	for _, c := range allClients() {
		l := library{client: c, static: true, groupProtocols: []string{"classic"}}
		switch c.name {
		case "confluent-kafka":
			l.groupProtocols = append(l.groupProtocols, "consumer")
		case "kafkajs":
			l.static = false
		case "aiokafka", "kafka-python":
		default:
			continue
		}
		found = append(found, l)
	}
	return found
}

// commandOrSkip returns the command line of the client's program. It skips t if this run leaves the client out or the
// client is unavailable.
func (c client) commandOrSkip(t *testing.T, env *buildEnv) []string {
	t.Helper()
	if reason := c.skipReason(); reason != "" {
		t.Skipf("%s: %s", c.name, reason)
	}
	command, err := env.command(c)
	if reason, missing := unavailableReason(err); missing {
		t.Skipf("missing dependency: %s: %s", c.name, reason)
	}
	if err != nil {
		t.Fatal(err)
	}
	return command
}

// newAdminRequest returns a request that runs as the super user admin.
func (b *broker) newAdminRequest(op, topic string) request {
	r := b.newRequest(transport{"SASL_PLAINTEXT", "IPv4"}, op, topic)
	r.Mechanism = "PLAIN"
	r.User = "admin"
	r.TimeoutMS = 120_000
	return r
}

// Every call of a library's admin client must get the same result as it did from Kafka 4.4.0. A run with -kafka and
// -update records Kafka's results.
func TestAdminCallsOfLibrariesGetKafkasResponses(t *testing.T) {
	t.Parallel()
	env := buildAll(t)
	b := startBroker(t, env)
	// Kafka has no transaction coordinator before the first transaction, so run one before the admin calls.
	if *kafkaFlag {
		b.createTopics("first")
		if got := runOnce(t, libraries()[0].commandOrSkip(t, env), b.newAdminRequest("transact", "first")); got.Error != "" {
			t.Fatalf("transact = %s", got.raw)
		}
	}
	for _, l := range libraries() {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			r := b.newAdminRequest("manage", "m-"+l.name)
			r.PauseMS = 0
			if *kafkaFlag {
				r.PauseMS, r.TimeoutMS = 1500, 400_000
			}
			p := startProgram(t, l.commandOrSkip(t, env), r)
			_ = p.stdin.Close()
			if !kit.WaitFor(3*kit.Timeout, p.hasExited) {
				t.Fatalf("the program has not ended; it came to %d lines; stderr: %s", len(p.output()), kit.LastLines(p.stderr.String(), 5))
			}
			got := map[string]json.RawMessage{}
			var steps []string
			for _, out := range p.output() {
				if out.Step == "" {
					if !out.Done {
						t.Errorf("manage ended with %s", out.raw)
					}
					continue
				}
				steps = append(steps, out.Step)
				got[out.Step] = json.RawMessage(out.raw)
			}
			file := filepath.Join("testdata", "manage-"+l.name+".json")
			if *kafkaFlag && *updateFlag {
				writeJSON(t, file, got)
				return
			}
			content, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			want := map[string]json.RawMessage{}
			if err := json.Unmarshal(content, &want); err != nil {
				t.Fatal(err)
			}
			for _, step := range steps {
				if g, k := canonicalJSON(t, got[step]), canonicalJSON(t, want[step]); g != k {
					t.Errorf("%s\n got %s\nwant %s, as Kafka answers", step, g, k)
				}
				delete(want, step)
			}
			for step := range want {
				t.Errorf("%s: the program never came to it; stderr: %s", step, kit.LastLines(p.stderr.String(), 5))
			}
		})
	}
}

func writeJSON(t *testing.T, path string, v any) {
	t.Helper()
	content, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, append(content, '\n'), 0o600); err != nil {
		t.Fatal(err)
	}
}

// canonicalJSON returns a JSON value without whitespace and with sorted keys. For a nil value it returns "nothing".
func canonicalJSON(t *testing.T, raw json.RawMessage) string {
	t.Helper()
	if raw == nil {
		return "nothing"
	}
	var v any
	if err := json.Unmarshal(raw, &v); err != nil {
		t.Fatal(err)
	}
	content, err := json.Marshal(v)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// Each library must read what every library has written with any codec. A record larger than max.message.bytes must be
// rejected with an error that names the cause.
func TestLibrariesReadWhatTheOthersCompress(t *testing.T) {
	t.Parallel()
	env := buildAll(t)
	b := startBroker(t, env)
	b.createTopics("codecs", "large")
	const codecs, recordsPerCodec = "none,gzip,snappy,lz4,zstd", 3
	written := 0
	for _, l := range libraries() {
		command, err := env.command(l.client)
		if err != nil {
			continue // the library's subtest below reports the reason
		}
		r := b.newAdminRequest("produce", "codecs")
		r.Compression, r.Size, r.Count = codecs, 300, recordsPerCodec
		want := recordsPerCodec * (1 + strings.Count(codecs, ","))
		if got := runOnce(t, command, r); got.Produced != want {
			t.Fatalf("%s wrote %s, want %d records", l.name, got.raw, want)
		}
		written += want
	}
	for _, l := range libraries() {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			command := l.commandOrSkip(t, env)
			r := b.newAdminRequest("consume", "codecs")
			r.Group, r.Count = "g-"+l.name, written
			if got := runOnce(t, command, r); got.Consumed != written {
				t.Errorf("read %s, want %d records", got.raw, written)
			}
			large := b.newAdminRequest("produce", "large")
			large.Count, large.Size = 1, 1_000_000
			if got := runOnce(t, command, large); got.Produced != 1 {
				t.Errorf("a record of %d bytes: %s, want it to be written", large.Size, got.raw)
			}
			large.Size = 1_100_000
			if got := runOnce(t, command, large); !regexp.MustCompile(`(?i)too.?large`).MatchString(got.Error) {
				t.Errorf("a record of %d bytes: %s, want it to be refused as too large", large.Size, got.raw)
			}
		})
	}
}

// Two members of a group share a topic's partitions. When one member leaves, the other member gets all partitions.
func TestGroupMembersOfLibrariesRebalanceOnJoinAndLeave(t *testing.T) {
	t.Parallel()
	env := buildAll(t)
	b := startBroker(t, env)
	for _, l := range libraries() {
		for _, protocol := range l.groupProtocols {
			t.Run(l.name+" "+protocol, func(t *testing.T) {
				t.Parallel()
				command := l.commandOrSkip(t, env)
				r := b.newMemberRequest(t, l.name+"-"+protocol)
				r.GroupProtocol = protocol
				first := startMember(t, command, r)
				first.awaitAssignment(t, "the first member has all", func(partitions []int) bool { return len(partitions) == 4 })
				second := startMember(t, command, r)
				second.awaitAssignment(t, "the second member has half", func(partitions []int) bool { return len(partitions) == 2 })
				first.awaitAssignment(t, "the first member keeps half", func(partitions []int) bool { return len(partitions) == 2 })
				all := append(first.partitions(), second.partitions()...)
				sorted := slices.Sorted(slices.Values(all))
				if len(slices.Compact(sorted)) != 4 {
					t.Errorf("they have %v, want each of four partitions once", all)
				}
				second.stop(t)
				first.awaitAssignment(t, "the first member has all again", func(partitions []int) bool { return len(partitions) == 4 })
				first.stop(t)
			})
		}
	}
}

// A static member that is killed and restarted gets its partitions back, and the other member sees no change.
func TestAStaticMemberOfALibraryRejoinsWithoutARebalance(t *testing.T) {
	t.Parallel()
	env := buildAll(t)
	b := startBroker(t, env)
	for _, l := range libraries() {
		if !l.static {
			continue
		}
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			command := l.commandOrSkip(t, env)
			r := b.newMemberRequest(t, "static-"+l.name)
			r.InstanceID = "one"
			one := startMember(t, command, r)
			one.awaitAssignment(t, "the first member has all", func(partitions []int) bool { return len(partitions) == 4 })
			r.InstanceID = "two"
			two := startMember(t, command, r)
			two.awaitAssignment(t, "the second member has half", func(partitions []int) bool { return len(partitions) == 2 })
			one.awaitAssignment(t, "the first member keeps half", func(partitions []int) bool { return len(partitions) == 2 })
			partitionsBefore := two.partitions()
			changesBefore := len(one.output()) // a member prints a line for each change of its assignment
			if err := two.cmd.Process.Signal(syscall.SIGKILL); err != nil {
				t.Fatal(err)
			}
			<-two.done
			restarted := startMember(t, command, r)
			restarted.awaitAssignment(t, "the second member is back", func(partitions []int) bool { return len(partitions) == 2 })
			if got := restarted.partitions(); !slices.Equal(got, partitionsBefore) {
				t.Errorf("back it has %v, want what it had, %v", got, partitionsBefore)
			}
			if got := len(one.output()); got != changesBefore {
				t.Errorf("the other member saw %d changes, want the %d from before", got, changesBefore)
			}
		})
	}
}

// newMemberRequest creates a topic with four partitions, and returns the request for a group member that consumes it.
func (b *broker) newMemberRequest(t *testing.T, name string) request {
	t.Helper()
	const partitions, replicationFactor = 4, 1
	created, err := b.admin.CreateTopics(b.ctx(), partitions, replicationFactor, nil, name)
	if err == nil {
		err = created.Error()
	}
	if err != nil {
		t.Fatalf("create topic %s: %v", name, err)
	}
	r := b.newAdminRequest("member", name)
	r.TimeoutMS = 600_000
	return r
}

// member is a running client program that is a member of a consumer group.
type member struct{ *process }

func startMember(t *testing.T, command []string, r request) member {
	t.Helper()
	return member{startProgram(t, command, r)}
}

// partitions returns the member's current partitions, derived from the changes that it has printed.
func (m member) partitions() []int {
	partitions := []int{}
	for _, l := range m.output() {
		for _, p := range l.Partitions {
			if l.Change == "assigned" {
				partitions = append(partitions, p)
			} else {
				partitions = slices.DeleteFunc(partitions, func(other int) bool { return other == p })
			}
		}
	}
	slices.Sort(partitions)
	return partitions
}

// awaitAssignment waits until ok returns true for the member's partitions. After kit.Timeout it fails t with the
// description.
func (m member) awaitAssignment(t *testing.T, description string, ok func(partitions []int) bool) {
	t.Helper()
	if !kit.WaitFor(kit.Timeout, func() bool { return ok(m.partitions()) }) {
		var output []string
		for _, l := range m.output() {
			output = append(output, l.raw)
		}
		t.Fatalf("%s: not within %v; it told %s; stderr: %s", description, kit.Timeout, strings.Join(output, " "), kit.LastLines(m.stderr.String(), 5))
	}
}

// A broker's host name may resolve to an IPv4 and an IPv6 address, although the broker listens on only one of them.
// Every client must find the address that works.
func TestClientsTryBothAddressesOfADualStackName(t *testing.T) {
	t.Parallel()
	if err := requireCommands("unshare", "mount"); err != nil || os.Geteuid() != 0 {
		t.Skipf("a private hosts file needs root, unshare and mount: %v", err)
	}
	if !hasIPv6() {
		t.Skip("this machine has no IPv6 loopback address")
	}
	env := buildAll(t)
	b := startBroker(t, env)
	hosts := filepath.Join(t.TempDir(), "hosts")
	if err := os.WriteFile(hosts, []byte("127.0.0.1 localhost\n::1 both.test six.test\n127.0.0.1 both.test\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	withHostsFile := func(command []string) []string {
		return append([]string{"unshare", "--mount", "sh", "-c", `mount --bind "$0" /etc/hosts && exec "$@"`, hosts}, command...)
	}
	if out, err := exec.Command("unshare", withHostsFile([]string{"true"})[1:]...).CombinedOutput(); err != nil {
		t.Skipf("cannot mount a private hosts file: %s", lastLine(string(out)))
	}
	for _, c := range allClients() {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			command := withHostsFile(c.commandOrSkip(t, env))
			names := map[string]string{"both.test": "IPv4"}
			if c.name == "kafkajs" { // kafkajs cannot parse an address in brackets, so test IPv6 by name
				names["six.test"] = "IPv6"
			}
			for name, family := range names {
				r := b.newRequest(transport{"PLAINTEXT", family}, "metadata", "")
				r.TimeoutMS = 120_000
				r.Bootstrap = fmt.Sprintf("%s:%d", name, b.port[transport{"PLAINTEXT", family}.listener()])
				got := runOnce(t, command, r)
				if got.Error != "" {
					t.Errorf("metadata from %s, which listens in %s = %s, want an answer", name, family, got.errorText())
				}
				t.Logf("%s answered after %d ms", name, got.elapsedMS())
			}
		})
	}
}

// Every library must have a file with the recorded results of its admin calls against Kafka.
func TestEveryLibraryHasRecordedKafkaResponses(t *testing.T) {
	t.Parallel()
	for _, l := range libraries() {
		if _, err := os.Stat(filepath.Join("testdata", "manage-"+l.name+".json")); errors.Is(err, fs.ErrNotExist) {
			t.Errorf("nothing was recorded of %s: go test ./e2e/clients -run AdminCalls -kafka -update", l.name)
		}
	}
}

// runOnce starts a program, sends it one request, and returns the result line.
func runOnce(t *testing.T, command []string, r request) *outputLine {
	t.Helper()
	return (&program{command: command}).run(t, r)
}
