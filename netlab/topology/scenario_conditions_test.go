package topology

import (
	"slices"
	"testing"
)

const stepsOfOneGroup = scenarioLab + "clients: {a: {count: 1, from: dc}}\nsteps:\n  - "

func TestAListOfConditionsIsARange(t *testing.T) {
	step := parse(t, stepsOfOneGroup+`{connect: a, until: {connected: [">= 3", "<= 6"]}, assert: {request.p99: ["> 1ms", "< 2ms"], refused: [">= 0", "< 2"]}}`).
		Scenario.Steps[0]
	var got []string
	for _, c := range slices.Concat(step.Until, step.Assert) {
		got = append(got, c.String())
	}
	if want := []string{"connected >= 3", "connected <= 6", "request.p99 > 1ms", "request.p99 < 2ms", "refused < 2"}; !slices.Equal(got, want) {
		t.Errorf("conditions = %q, want %q", got, want)
	}
}

func TestMeaninglessConditionsAreRefused(t *testing.T) {
	for condition, want := range map[string]string{
		`connected: [3, 6]`:             "each item needs an operator",
		`connected: ["> 1", "< 1,000"]`: "without commas",
		`connected: "< 1,000"`:          `invalid count "1,000"`,
		`connected: ["> 3", "< 4"]`:     "no value of connected is > 3 and < 4",
		`connected: [">= 3", "<= x"]`:   `invalid count "x"`,
		`connected: []`:                 "connected has no value",
		`kernel.attempts: 1`:            "needs the name of a subnet (example: dc.kernel.attempts)",
		`nowhere.kernel.established: 1`: `unknown node or subnet "nowhere"`,
		`wan.kernel.attempts: 0`:        "7:24: wan.kernel.attempts is always 0: no client group or program is in subnet wan",
	} {
		expectProblem(t, stepsOfOneGroup+"{for: 1s, assert: {"+condition+"}}\n", want)
	}
}

func TestAMisplacedKeyGetsAHint(t *testing.T) {
	for step, want := range map[string]string{
		"{config: {max.connections: 5}}":    "7:15: the node's name is missing before max.connections: write config: {NODE: {max.connections: ...}}",
		"{link: {loss: 5%}}":                "the subnet's name is missing before loss",
		"{config: {b1: 5}}":                 "want a mapping",
		"{for: 1s, expect: {connected: 1}}": `unknown key "expect": did you mean "assert"?`,
		"{wait: 1s}":                        `did you mean "for"`,
	} {
		expectProblem(t, stepsOfOneGroup+step+"\n", want)
	}
	expectProblem(t, scenarioLab+"clients: {count: 1}\n", "the group's name is missing before count")
}
