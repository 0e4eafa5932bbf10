package gates

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// pathActions are the actions that can take a group's path away.
var pathActions = []string{"stop", "kill", "restart", "pause", "cut", "link"}

// pathKeepingActions are the other actions, each with the reason why it cannot.
var pathKeepingActions = map[string]string{
	"connect":      "it starts clients",
	"disconnect":   "it ends the clients, not their path",
	"start":        "it gives a path back",
	"resume":       "it gives a path back",
	"heal":         "it gives a path back",
	"exec":         "its conditions are about the time during the action",
	"await":        "its conditions are about the time during the action",
	"config":       "open connections go on, or are closed one by one after the action",
	"acls":         "the broker still responds",
	"quota":        "the broker still responds",
	"certificate":  "open connections go on",
	"trust":        "open connections go on",
	"password":     "open connections go on",
	"use-password": "open connections go on",
}

// pathCase is one way to take away the only path of a group.
type pathCase struct {
	action  string
	node    string // broker, engine or lb. The action hits the first of two.
	clients string // metadata, produce, model or real
	rtt     string // of the group's link; 0 for none
}

func (c pathCase) String() string {
	return strings.Join([]string{c.action, c.node, c.clients, c.rtt}, "-")
}

// exclusion returns why the case cannot be written or leaves the path working, or nothing for a valid case.
func (c pathCase) exclusion() string {
	switch {
	case c.action == "restart" && c.node != "broker":
		return "only a broker can return with a config that keeps clients out"
	case c.action == "link" && c.node == "engine":
		return "only subnets have links, and the engine is reached from a node"
	case c.node == "engine" && c.clients == "metadata":
		return "a broker answers Metadata without its engine"
	default:
		return ""
	}
}

func (c pathCase) client() gateClient {
	switch c.clients {
	case "model":
		return "java-producer"
	case "real":
		return "librdkafka-producer"
	default:
		return gateClient(c.clients)
	}
}

// conditions returns those of the five conditions that the clients have a metric for.
func (c pathCase) conditions() []string {
	conditions := []string{"errors: 0", "denied: 0", `responses: "> 0"`}
	if c.clients != "real" { // run refuses request for a library
		conditions = append(conditions, `request.p99: "< 1s"`)
	}
	if c.client().hasRecords() {
		conditions = append(conditions, `records: "> 0"`)
	}
	return conditions
}

// actionKeys returns the action, which hits the first node or the subnet dc.
func (c pathCase) actionKeys() string {
	switch {
	case c.action == "restart":
		return fmt.Sprintf(`restart: broker1, with: {config: {max.connections.per.ip.overrides: "%s:0"}}`, gateAddress)
	case c.action == "link":
		return "link: {dc: {loss: 100%}}"
	case c.action == "cut" && c.node == "engine":
		return "cut: [broker1, engine1]"
	case c.action == "cut":
		return fmt.Sprintf("cut: [dc, %s1]", c.node)
	default:
		return fmt.Sprintf("%s: %s1", c.action, c.node)
	}
}

func (c pathCase) closesConnections() bool {
	return c.action == "stop" || c.action == "kill" || c.action == "restart"
}

// route returns the group's address, its nodes, and the load balancer that broker1 advertises if there is one. With a
// second path, the group fails over to it if it can do so at once. Otherwise it uses that path from the start.
func (c pathCase) route(secondPath bool) (from, to, advertised string) {
	entry := "broker"
	if c.node == "lb" {
		entry = "lb"
	}
	anyNodeServes := c.clients == "metadata" || c.clients == "produce" && c.node == "lb"
	switch {
	case !secondPath:
		return gateAddress, entry + "1", "lb1"
	case c.action == "link":
		return "office", entry + "1", "lb1"
	case c.closesConnections() && anyNodeServes:
		return gateAddress, fmt.Sprintf("[%[1]s1, %[1]s2]", entry), "lb1"
	default:
		return gateAddress, entry + "2", "lb2"
	}
}

// file returns the scenario. Its steps are the same with and without a second path.
func (c pathCase) file(secondPath bool) *gateFile {
	file := &gateFile{name: "path", topics: []string{"t: {}"}}
	from, to, advertised := c.route(secondPath)
	switch c.node {
	case "lb":
		file.addBalancers("PLAINTEXT", advertised)
	case "engine":
		file.cluster = "one"
		file.nodes = []string{"engine1: {kind: engine, cluster: one}", "broker2: {kind: broker}"}
	default:
		file.nodes = []string{"broker2: {kind: broker}"}
	}
	link := ""
	if c.rtt != "0" || c.action == "link" {
		link = "link: {rtt: " + c.rtt + "}"
	}
	file.subnets = []string{
		"dc: " + flowMap("cidr: 10.1.0.0/24", link),
		"office: " + flowMap("cidr: 10.3.0.0/24", link),
	}

	client := c.client()
	keys := []string{"count: 20", "every: 100ms", "reconnect: java"} // enough to have a request under way at any time
	if client.isApp() {
		keys = []string{"count: 3", "every: 50ms"}
	}
	group := flowMap(joinEntries(keys...), client.keys(), "from: "+from, "to: "+to, "listener: PLAINTEXT")
	file.clients = []string{"orders: " + group}
	file.addStep("connect: orders", mapIfSet("until", client.health()+": 100%", `responses: ">= 40"`), "timeout: 1m")
	file.addStep(c.actionKeys(), "for: 2s", mapIfSet("assert", c.conditions()...))
	return file
}

// checkOnlyPath requires that no condition passes once the path is gone.
func (c pathCase) checkOnlyPath(t *testing.T, file *gateFile, got gateResult) {
	t.Helper()
	checks := got.Steps[len(got.Steps)-1].Checks
	if len(got.Steps) != len(file.steps) || len(checks) != len(c.conditions()) {
		t.Fatalf("run = exit %d, want it to check the last step:\n%s%s", got.code, file.text(), got.explanation())
	}
	observed := map[string]string{}
	for _, check := range checks {
		observed[check.Metric] = check.Observed
	}
	// A broker without its engine still responds, with errors that are not denials. Those two conditions are then true.
	hasOnlyErrors := c.node == "engine" && c.hasErrorForEachResponse(observed) && observed["records"] == "0"
	var passed []string
	for _, check := range checks {
		isTrue := hasOnlyErrors && (check.Metric == "responses" || check.Metric == "denied")
		if check.Outcome == "passed" && !isTrue {
			passed = append(passed, fmt.Sprintf("%s = %s (%s)", check.Metric, check.Observed, check.Note))
		}
	}
	if len(passed) > 0 || got.code == 0 {
		t.Errorf("false pass: %v = exit %d with %q passed, want none; observed %v:\n%s",
			c, got.code, passed, observed, file.text())
	}
}

// hasErrorForEachResponse reports whether a step had responses, and as many errors. After a stop or kill it may have more,
// because a request from before the action counts only in errors.
func (c pathCase) hasErrorForEachResponse(observed map[string]string) bool {
	responses, err := strconv.Atoi(observed["responses"])
	if err != nil || responses == 0 {
		return false
	}
	failed, err := strconv.Atoi(observed["errors"])
	if err != nil {
		return false
	}
	if c.closesConnections() {
		return failed >= responses
	}
	return failed == responses
}

// checkSecondPath requires that the run passes.
func (c pathCase) checkSecondPath(t *testing.T, file *gateFile, got gateResult) {
	t.Helper()
	if got.code != 0 {
		t.Errorf("%v with a second path = exit %d, want 0:\n%s%s", c, got.code, file.text(), got.explanation())
	}
}

// runPathCases runs each case with its only path, and with a second one, in parallel subtests.
func runPathCases(t *testing.T, cases []pathCase) {
	t.Helper()
	for _, c := range cases {
		var flags []string
		if c.clients == "real" {
			flags = []string{"--real"}
		}
		t.Run(c.String()+"-only", func(t *testing.T) {
			t.Parallel()
			file := c.file(false)
			c.checkOnlyPath(t, file, runGateFile(t, file, flags))
		})
		t.Run(c.String()+"-second", func(t *testing.T) {
			t.Parallel()
			file := c.file(true)
			c.checkSecondPath(t, file, runGateFile(t, file, flags))
		})
	}
}

// allPathCases returns every valid combination.
func allPathCases() []pathCase {
	var cases []pathCase
	for _, action := range pathActions {
		for _, node := range []string{"broker", "engine", "lb"} {
			for _, clients := range []string{"metadata", "produce", "model", "real"} {
				cases = append(cases, pathCase{action, node, clients, "0"}, pathCase{action, node, clients, "80ms"})
			}
		}
	}
	return slices.DeleteFunc(cases, func(c pathCase) bool { return c.exclusion() != "" })
}

func TestEachActionTakesAPathAwayOrCannot(t *testing.T) {
	t.Parallel()
	var schema struct {
		Defs map[string]struct {
			Properties map[string]struct{ Description string }
		} `json:"$defs"`
	}
	if err := json.Unmarshal([]byte(harness.ReadFile(t, "../../docs/lab.schema.json")), &schema); err != nil {
		t.Fatal(err)
	}
	var actions []string
	for key, property := range schema.Defs["FileStep"].Properties {
		if strings.HasPrefix(property.Description, "Action:") {
			actions = append(actions, key)
		}
	}
	listed := slices.AppendSeq(slices.Clone(pathActions), maps.Keys(pathKeepingActions))
	slices.Sort(actions)
	slices.Sort(listed)
	if !slices.Equal(actions, listed) {
		t.Errorf("the schema's actions = %v, want those of pathActions and pathKeepingActions, %v", actions, listed)
	}
}

//nolint:paralleltest // its steps expect traffic or a change within a short time
func TestNoConditionPassesWithoutAPath(t *testing.T) {
	harness.NeedIdleMachine(t)
	harness.NeedRoot(t)
	runPathCases(t, []pathCase{
		{"stop", "lb", "metadata", "0"},
		{"kill", "broker", "produce", "0"},
		{"kill", "lb", "model", "80ms"},
		{"cut", "broker", "produce", "80ms"},
	})
}

//nolint:paralleltest // its steps expect traffic or a change within a short time
func TestNoConditionPassesWithoutAPathInAnyCombination(t *testing.T) {
	kit.Long(t, "it runs over 100 scenarios")
	harness.NeedLibrdkafka(t)
	cases := allPathCases()
	if !kit.RunsSoak() {
		cases = slices.DeleteFunc(cases, func(c pathCase) bool { return c.rtt == "0" })
	}
	runPathCases(t, cases)
}
