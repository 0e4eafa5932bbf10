package topology

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/step/action"
	"github.com/brokerlab/brokerlab/internal/step/condition"
)

// Scenario holds the client groups and steps of a lab file, validated and with all defaults applied.
type Scenario struct {
	Dir     string // the working directory of the steps' programs
	Clients []Clients
	Steps   []Step

	nodeKeys map[string]Position // by NODE.KEY
}

// NodeKey returns where the file sets a key of a node, such as "open-files". Line is 0 if it does not.
func (s *Scenario) NodeKey(node, key string) Position { return s.nodeKeys[node+"."+key] }

// Position is a place in a lab file. Line is 0 for a File that was not parsed from text.
type Position struct {
	File         string
	Line, Column int
}

// String returns file:line:column.
func (p Position) String() string { return fmt.Sprintf("%s:%d:%d", p.File, p.Line, p.Column) }

// Action identifies what a step does. Its value is the action's key in the file.
type Action string

// The actions that a step can have.
const (
	ActionNone       Action = ""
	ActionConnect    Action = "connect"
	ActionDisconnect Action = "disconnect"
	ActionStop       Action = "stop"
	ActionStart      Action = "start"
	ActionKill       Action = "kill"
	ActionRestart    Action = "restart"
	ActionPause      Action = "pause"
	ActionResume     Action = "resume"
	ActionCut        Action = "cut"
	ActionHeal       Action = "heal"
	ActionLink       Action = "link"
	ActionConfig     Action = "config"
	ActionACLs       Action = "acls"
	ActionQuota      Action = "quota"
	ActionExec       Action = "exec"
	ActionAwait      Action = "await"

	ActionCertificate Action = "certificate"
	ActionTrust       Action = "trust"
	ActionPassword    Action = "password"
	ActionUsePassword Action = "use-password"
)

// traits returns the properties of the action, such as whether it starts or ends nodes.
func (a Action) traits() action.Traits { return action.Of(a) }

// Step is one step of a scenario.
type Step struct {
	At     Position
	Name   string
	Action Action
	// Names are the groups, nodes, subnets or users that the action applies to.
	Names []string
	// Programs are the named programs that a "stop" or "await" action applies to. The step then has no Names.
	Programs []string
	// Exit describes how the step's programs or nodes must exit. It is nil if the step has no Programs, and neither a
	// "status" nor an "output" key.
	Exit *Exit

	How   string                // how a "disconnect" action closes connections: "fin", "rst" or "vanish"
	Links map[string]LinkChange // by subnet
	// dynamic configs for a "config" action; static configs for "restart" and "start"
	Configs []ConfigChange
	// the Kafka version that "restart" or "start" switches to; "" keeps the current one
	Version string
	// the addresses that "restart" or "start" moves the node to; nil keeps the current ones
	Addresses           []netip.Addr
	AddACLs, RemoveACLs []ACL
	Quota               Quota
	Program             Program
	Certificate         Certificate
	Trust               map[string][]string // the names of the CAs to accept, by broker or client group
	Passwords           map[string]string   // by user for a "password" action, or by client group for "use-password"

	Until        []Check
	Timeout, For time.Duration
	Assert       []Check
	Warnings     []string // warnings about conditions that could pass without testing anything
}

// ConfigChange sets a config of a broker, or deletes it if Value is "".
type ConfigChange struct {
	At               Position
	Node, Key, Value string
}

// Quota is a change to the quotas of one client quota entity.
type Quota struct {
	Entity map[string]string // maps "user", "client-id" or "ip" to a name, which may be [DefaultEntity]
	Set    map[string]float64
	Remove []string
}

// DefaultEntity is the name of the default quota entity, whose quotas apply to clients that have no more specific one.
const DefaultEntity = "<default>"

// Program is the program that an exec step runs.
type Program struct {
	Name       string // "" if the program is unnamed
	Cmd        []string
	Env        map[string]string
	Background bool
}

// Exit holds a step's expectations about how a program exits.
type Exit struct {
	Status    int
	AnyStatus bool // if true, any exit status is accepted
	// MustRun fails the step if the program has already exited. It is set when a "stop" of programs has no "status"
	// key.
	MustRun            bool
	Output             *regexp.Regexp // a line of output must match it; nil accepts any output
	StatusAt, OutputAt Position
}

// Check is a condition with its position in the file.
type Check struct {
	condition.Condition

	At Position
	// Subnets are the subnets over which a subnet metric is summed. The field is nil for other metrics.
	Subnets []string
	// Line is the pattern of a condition on a program's output, and nil for other conditions. The condition applies to
	// the number of new lines that match.
	Line *regexp.Regexp
}

// resolveScenario resolves the "clients" and "steps" keys. It returns nil if the file has neither.
func (r *resolver) resolveScenario(clients map[string]FileClients, steps []FileStep, lab *Lab) *Scenario {
	if len(clients)+len(steps) == 0 {
		return nil
	}
	scenario := &Scenario{Dir: r.dir, nodeKeys: map[string]Position{}}
	for path := range r.positions {
		if key, isOfNode := strings.CutPrefix(path, "nodes."); isOfNode {
			scenario.nodeKeys[key] = r.position(path)
		}
	}
	for _, name := range naturalKeys(clients) {
		fileGroup := clients[name]
		scenario.Clients = append(scenario.Clients, r.resolveClientGroup(name, &fileGroup, lab))
		if r.totals.exceeded() {
			return nil
		}
	}
	stepState := newStepResolver(r, lab, scenario.Clients)
	for i := range steps {
		scenario.Steps = append(scenario.Steps, stepState.resolveStep(fmt.Sprintf("steps[%d]", i), &steps[i]))
	}
	stepState.checkSubnetsAreUsed(scenario.Steps)
	return scenario
}

// position returns the position of the key at path. Line and column are 0 if the text lacks that key.
func (r *resolver) position(path string) Position {
	return Position{r.file, r.positions[path].line, r.positions[path].column}
}

// isWritten reports whether the file's text has the key at path, even with an empty or zero value.
func (r *resolver) isWritten(path string) bool {
	_, ok := r.positions[path]
	return ok
}

// checkKnown reports whether name is in validNames. If it is not, it records a problem at path. kind is the noun for
// that message, such as "subnet".
func (r *resolver) checkKnown(path, kind, name string, validNames []string) bool {
	switch {
	case slices.Contains(validNames, name):
		return true
	case len(validNames) == 0:
		r.errorAt(path, "unknown %s %.100q: the file has none", kind, name)
	default:
		r.errorAt(path, "unknown %s %.100q%s", kind, name, suggest(name, slices.Clone(validNames)))
	}
	return false
}

// parseDuration parses text, the value of path.key, as a duration from 1 ms to 24 h. It returns fallback if the file
// does not have the key. For an invalid value it reports a problem and returns one second.
func (r *resolver) parseDuration(path, key string, text Text, fallback time.Duration) time.Duration {
	const maxDuration = 24 * time.Hour
	if text == "" && !r.isWritten(path+"."+key) {
		return fallback
	}
	d, err := time.ParseDuration(strings.ReplaceAll(string(text), " ", ""))
	if err != nil || d < time.Millisecond || d > maxDuration {
		r.errorAt(path+"."+key,
			"invalid %s %.100q: want a duration with a unit, from 1ms to 24h (examples: 500ms, 10s)", key, text)
		return time.Second
	}
	return d
}

// parseInRange parses a number, and reports whether it is valid and between low and high, inclusive.
func parseInRange(text string, low, high float64) (float64, bool) {
	n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	return n, err == nil && n >= low && n <= high
}

// nodeNames returns the names of the nodes for which match returns true.
func (l *Lab) nodeNames(match func(*Node) bool) []string {
	var names []string
	for i := range l.Nodes {
		if match(&l.Nodes[i]) {
			names = append(names, l.Nodes[i].Name)
		}
	}
	return names
}

// ClientBrokers returns the names of the brokers that clients connect to: all except Kafka nodes behind proxy brokers.
func (l *Lab) ClientBrokers() []string {
	return l.nodeNames(func(n *Node) bool { return n.Serves() && !l.Behind(n) })
}

// ClientSources returns how many pairs of listener and client address the kernel's counts need room for, or 0 without a
// scenario. A pair stays for some seconds after its last connection, so a client that reconnects can have one for every
// broker.
func (l *Lab) ClientSources() int {
	if l.Scenario == nil {
		return 0
	}
	const most = 1 << 22 // the kernel allocates 16 bytes for each pair in advance
	pairs := 0
	for i := range l.Scenario.Clients {
		c := &l.Scenario.Clients[i]
		perClient := 2 // its first broker, and the leader of its partition
		if c.App != nil || c.Reconnect.Preset != "never" {
			perClient = len(l.ClientBrokers()) + 1 // and its bootstrap listener
		}
		if c.App != nil && c.Families().Both() {
			perClient *= 2 // it has two addresses
		}
		pairs += c.Count * perClient
	}
	return min(pairs, most)
}

// NodeNamed returns the node with this name, or nil.
func (l *Lab) NodeNamed(name string) *Node {
	if i := slices.IndexFunc(l.Nodes, func(n Node) bool { return n.Name == name }); i >= 0 {
		return &l.Nodes[i]
	}
	return nil
}

func (l *Lab) subnetNames() []string {
	names := make([]string, len(l.Subnets))
	for i := range l.Subnets {
		names[i] = l.Subnets[i].Name
	}
	return names
}
