package topology

import (
	"fmt"
	"strings"
	"testing"
)

func parseSteps(steps string) (*Lab, error) {
	return Parse("s.yaml", []byte(`name: s
nodes:
  b1: {kind: broker, addresses: [192.0.2.1]}
  b2: {kind: broker}
  open: {kind: broker, expose: [29092]}
subnets: {dc: {cidr: 10.1.0.0/24}, six: {cidr: "2001:db8::/64"}}
clients: {a: {count: 1, from: six, to: b2}}
steps: [`+steps+"]\n"))
}

func TestTheAddressesOfMovesBecomeSpareOnes(t *testing.T) {
	lab, err := parseSteps("{restart: b1, with: {addresses: [192.0.2.2]}}, {stop: b1}, {start: b1, with: {addresses: 192.0.2.1}}")
	if err != nil {
		t.Fatal(err)
	}
	n := lab.NodeNamed("b1")
	if got := fmt.Sprint(n.Addresses, n.Spare, lab.Scenario.Steps[2].Addresses); got != "[192.0.2.1] [192.0.2.2] [192.0.2.1]" {
		t.Errorf("addresses, spare ones and those of the last step = %s", got)
	}
}

func TestAMoveThatCannotWorkIsRefused(t *testing.T) {
	for step, want := range map[string]string{
		"restart: [b1, b2], with: {addresses: [192.0.2.2]}":      "one node",
		"restart: b1, with: {addresses: [192.0.2.1]}":            "already has",
		"restart: b1, with: {addresses: [nowhere]}":              "invalid IP address",
		"restart: b1, with: {addresses: [10.1.0.7]}":             "overlaps",
		"restart: b1, with: {addresses: [192.0.2.2, 192.0.2.2]}": "twice",
		"restart: b1, with: {addresses: ['fd00::1']}":            "family",
		"restart: b2, with: {addresses: [192.0.2.1, 'fd00::1']}": "overlaps",
		"restart: b2, with: {addresses: ['fd00::1']}":            "IPv4",
		"restart: b2, with: {addresses: [192.0.2.2]}":            "group a connects over IPv6",
		"restart: open, with: {addresses: [192.0.2.2]}":          "expose",
		"stop: b1, with: {addresses: [192.0.2.2]}":               "no effect",
	} {
		if _, err := parseSteps("{" + step + "}"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error = %v, want one with %q", step, err, want)
		}
	}
}

func TestAConditionOnOutputNeedsARunningProgramAndAPattern(t *testing.T) {
	const start = "{exec: {name: app, in: dc, background: true, cmd: x}}, "
	for steps, want := range map[string]string{
		start + "{until: {app.prints: 'a, b'}}":                    "",
		start + "{stop: app, assert: {app.never-prints: ERROR}}":   "",
		start + "{until: {other.prints: a}}":                       "name of a program",
		start + "{until: {prints: a}}":                             "name of a program",
		start + "{stop: app}, {until: {app.prints: a}}":            "has ended",
		start + "{until: {app.never-prints: a}}":                   "move app.never-prints to assert",
		start + "{assert: {app.never-prints: a}}":                  "holds at once",
		start + "{until: {app.prints: '('}}":                       "invalid output",
		start + "{for: 1s, assert: {app.never-prints: '.*'}}":      "matches every line",
		start + "{restart: b1, assert: {app.never-prints: ERROR}}": "",
	} {
		_, err := parseSteps(steps)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error = %v, want %q", steps, err, want)
		}
	}
}
