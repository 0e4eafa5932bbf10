package topology

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/internal/condition/action"
)

// Scenario is the clients and steps of a lab file, checked and with all defaults applied.
type Scenario struct {
	Dir     string // in which programs run
	Clients []Clients
	Steps   []Step
}

// Position is a place in a lab file. Line is 0 for a File that was not parsed from text.
type Position struct {
	File         string
	Line, Column int
}

// String returns file:line:column.
func (p Position) String() string { return fmt.Sprintf("%s:%d:%d", p.File, p.Line, p.Column) }

// Action is what a step does, by its key in the file.
type Action string

// The actions.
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

func (a Action) traits() action.Traits { return action.Of(a) }

// Step is one step of a scenario.
type Step struct {
	At     Position
	Name   string
	Action Action
	// Names are the groups, nodes or subnets that the action is about.
	Names []string
	// Programs are the named programs that stop or await is about. The step then has no Names.
	Programs []string
	// Exit is how the step's programs or nodes must end. It is nil for stopped nodes and foreground programs without status and output.
	Exit *Exit

	How                 string                // of disconnect: fin, rst or vanish
	Links               map[string]LinkChange // by subnet
	Configs             []ConfigChange        // dynamic ones for config, static ones for restart and start
	Version             string                // of Apache Kafka, for restart and start; "": it stays
	Addresses           []netip.Addr          // that restart or start moves its node to; nil: it stays
	AddACLs, RemoveACLs []ACL
	Quota               Quota
	Program             Program
	Certificate         Certificate
	Trust               map[string][]string // the names of CAs, by node or group
	Passwords           map[string]string   // by user, or by group for use-password

	Until        []Check
	Timeout, For time.Duration
	Assert       []Check
	Warnings     []string // about conditions that say less than they seem to
}

// ConfigChange sets a config of a broker, or deletes it if Value is "".
type ConfigChange struct {
	At               Position
	Node, Key, Value string
}

// Quota is a change of one client quota entity.
type Quota struct {
	Entity map[string]string // by user, client-id or ip; a name may be [DefaultEntity]
	Set    map[string]float64
	Remove []string
}

// DefaultEntity is the name of the quota entity that applies where no other does.
const DefaultEntity = "<default>"

// Program is what the action exec runs.
type Program struct {
	Name       string // "": it has none
	Cmd        []string
	Env        map[string]string
	Background bool
}

// Exit is what a step expects of a program that ends.
type Exit struct {
	Status             int
	AnyStatus          bool           // Status is not checked
	MustRun            bool           // stop has no status, so a program that has already ended does not pass
	Output             *regexp.Regexp // that a line must match; nil: any output
	StatusAt, OutputAt Position
}

// Check is a condition and its place in the file.
type Check struct {
	condition.Condition

	At Position
	// Subnets are those that the metric of a subnet sums. Other metrics have none.
	Subnets []string
	// Line is what the lines of a program's output are matched with. The condition is about the number of new lines that match.
	Line *regexp.Regexp
}

// scenario resolves the keys clients and steps. It returns nil if the file has neither.
func (r *resolver) scenario(clients map[string]FileClients, steps []FileStep, lab *Lab) *Scenario {
	if len(clients)+len(steps) == 0 {
		return nil
	}
	s := &Scenario{Dir: r.folder}
	for _, name := range natural(clients) {
		given := clients[name]
		s.Clients = append(s.Clients, r.clients(name, &given, lab))
	}
	state := newStepResolver(r, lab, s.Clients)
	for i := range steps {
		s.Steps = append(s.Steps, state.step(fmt.Sprintf("steps[%d]", i), &steps[i]))
	}
	state.checkSubnetsAreUsed(s.Steps)
	return s
}

func (r *resolver) position(path string) Position {
	return Position{r.file, r.places[path].line, r.places[path].column}
}

// written reports whether the text has the key at path, whatever its value.
func (r *resolver) written(path string) bool {
	_, ok := r.places[path]
	return ok
}

// among reports a name that is not one of known.
func (r *resolver) among(path, kind, name string, known []string) bool {
	switch {
	case slices.Contains(known, name):
		return true
	case len(known) == 0:
		r.at(path, "unknown %s %.100q: the file has none", kind, name)
	default:
		r.at(path, "unknown %s %.100q%s", kind, name, nearest(name, slices.Clone(known)))
	}
	return false
}

// duration reads the duration at path.key, and returns fallback if the file has none.
func (r *resolver) duration(path, key string, text Text, fallback time.Duration) time.Duration {
	const longest = 24 * time.Hour
	if text == "" && !r.written(path+"."+key) {
		return fallback
	}
	d, err := time.ParseDuration(strings.ReplaceAll(string(text), " ", ""))
	if err != nil || d < time.Millisecond || d > longest {
		r.at(path+"."+key, "invalid %s %.100q: want a duration with a unit, from 1ms to 24h (examples: 500ms, 10s)", key, text)
		return time.Second
	}
	return d
}

// inRange parses a number from low to high.
func inRange(text string, low, high float64) (float64, bool) {
	n, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	return n, err == nil && n >= low && n <= high
}

// nodeNames returns the names of the nodes that match.
func (l *Lab) nodeNames(match func(*Node) bool) []string {
	var names []string
	for i := range l.Nodes {
		if match(&l.Nodes[i]) {
			names = append(names, l.Nodes[i].Name)
		}
	}
	return names
}

// ClientBrokers returns the names of the brokers that clients connect to: all but Apache Kafka behind proxy brokers.
func (l *Lab) ClientBrokers() []string {
	return l.nodeNames(func(n *Node) bool { return n.Serves() && !l.Behind(n) })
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
