package lab

import (
	"cmp"
	"encoding/json"
	"encoding/xml"
	"html"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/onsi/ginkgo/v2/reporters"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// outcomeCase is a command, and how it must end.
type outcomeCase struct {
	name    string
	args    []string
	env     []string
	stopAt  string // if not "", the command is interrupted once it has printed this
	status  int
	outcome string
	partial bool
}

func outcomeCases(t *testing.T) []outcomeCase {
	t.Helper()
	dir := t.TempDir()
	file := func(name, steps string, flags ...string) []string {
		path := harness.WriteFile(t, dir, name+".yaml", `name: outcome
nodes: {broker1: {kind: broker}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients: {apps: {count: 3}}
steps:
`+steps)
		return append([]string{"run", path, "--format", "json"}, flags...)
	}
	const (
		connect = "  - {connect: apps, until: {connected: 3}}\n"
		limited = "  - {config: {broker1: {max.connections.per.ip: 0, max.connections.per.ip.overrides: '192.0.2.1:1'}}}\n"
		keptOut = limited + "  - {connect: apps, until: {connected: 3}, timeout: 1s}\n"
		untried = connect + limited
		endless = connect + "  - {for: 10m, assert: {connected: 3}}\n"
	)
	quick := []string{"run", "--focus", quickIPv4Spec}
	noCounts := []string{"BROKERLAB_KERNEL_OFF=accounting"}
	noBroker := harness.WriteFile(t, dir, "no-broker", "#!/bin/sh\n[ \"$1\" != broker ] || exit 1\nexec '"+harness.BinaryPath(t)+"' \"$@\"\n")
	harness.Must(t, os.Chmod(noBroker, 0o700))
	check := func(name, expected, moreACLs string, flags ...string) []string {
		path := harness.WriteFile(t, dir, name+".yaml", "name: "+harness.LabName("outcome")+`
nodes: {broker1: {kind: broker, config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
acls: [`+harness.AliceWrites+moreACLs+`]
expect:
  - {principal: "User:alice", from: 10.1.0.5, resource: "Topic:t", operations: {WRITE: `+expected+"}}\n")
		return append([]string{"check", path, "--format", "json"}, flags...)
	}
	const unexercised = `, {principal: "User:bob", operation: READ, resource: "Topic:u"}`
	bench := func(flags ...string) []string {
		return append([]string{"bench", "connections", "--target", "brokerlab", "--steps", "5", "--settle", "0", "--format", "json"}, flags...)
	}
	return []outcomeCase{
		{name: "a file passes", args: file("passes", connect), outcome: "passed"},
		{name: "a file fails", args: file("fails", keptOut), status: 1, outcome: "failed"},
		{name: "a file leaves a change untried", args: file("untried", untried), status: 2, outcome: "inconclusive"},
		{name: "the same without strict", args: file("lenient", untried, "--strict=false"), outcome: "inconclusive"},
		{name: "a file fails without strict", args: file("still", keptOut, "--strict=false"), status: 1, outcome: "failed"},
		{name: "a file is interrupted", args: file("endless", endless), stopAt: "✓ 1.", status: 2, outcome: "inconclusive"},

		{name: "a suite passes", args: quick, outcome: "passed"},
		{name: "a suite fails", args: quick, env: []string{"BROKERLAB_BINARY=" + noBroker}, status: 1, outcome: "failed"},
		{name: "a suite is skipped", args: []string{"run", "--focus", "admits only the addresses that have overrides"}, env: noCounts, status: 2, outcome: "skipped"},
		{name: "a suite lacks a kernel feature", args: []string{"run", "limits", "--focus", "overrides", "--label-filter", "!long", "--scale", "0.05"}, env: noCounts, status: 3, outcome: "inconclusive"},

		{name: "a check passes", args: check("right", "allow", ""), outcome: "passed"},
		{name: "a check leaves an ACL out", args: check("gap", "allow", unexercised), outcome: "passed", partial: true},
		{name: "a check fails", args: check("wrong", "deny", ""), status: 1, outcome: "failed"},
		{name: "a check lacks coverage", args: check("gap", "allow", unexercised, "--require-coverage"), status: 2, outcome: "inconclusive"},
		{name: "a check has no lab", args: check("right", "allow", "", "--wait", "1ns"), status: 2, outcome: "inconclusive"},

		{name: "a benchmark passes", args: bench("--assert", "connected=5"), outcome: "passed"},
		{name: "a benchmark fails", args: bench("--assert", "connected=6"), status: 1, outcome: "failed"},
		{name: "a benchmark cannot measure", args: bench("--assert", "denied=0"), status: 2, outcome: "inconclusive"},
		{name: "a benchmark does not start", args: bench("--assert", "connected=5", "--set", "max.connections=many"), status: 2, outcome: "inconclusive"},
		{
			name: "a benchmark fails for the first value of a config", status: 1, outcome: "failed",
			args: bench("--assert", "connected=5", "--timeout", "2s", "--set", "max.connections=4", "--set", "max.connections=50"),
		},
	}
}

// outputs is what a command has said about its end.
type outputs struct {
	status         int
	stdout, stderr string
	livePage       string // the HTML of the page of run --ui after the end
	reportDir      string
}

// run runs the command with a report and, if it is brokerlab run, with a live page.
func (c *outcomeCase) run(t *testing.T) outputs {
	t.Helper()
	got := outputs{reportDir: t.TempDir()}
	args := append(slices.Clone(c.args), "--report", got.reportDir)
	hasPage := args[0] == "run"
	if hasPage {
		args = append(args, "--ui", "--listen", "127.0.0.1:0", "--wait", "no")
	}
	r := startCommand(t, c.env, args...)
	if c.stopAt != "" {
		kit.Eventually(t, "the run prints "+c.stopAt, func() bool { return strings.Contains(r.stderr.String(), c.stopAt) })
		harness.Must(t, r.cmd.Process.Signal(syscall.SIGINT))
	}
	if hasPage {
		kit.Eventually(t, "the run prints its URL", func() bool {
			r.url = pageURL.FindString(r.stderr.String())
			return r.url != ""
		})
		kit.WaitFor(3*time.Minute, func() bool {
			got.livePage = r.html(t)
			return got.livePage == "" || liveVerdict.MatchString(got.livePage)
		})
	}
	_ = r.cmd.Wait()
	got.status, got.stdout, got.stderr = r.cmd.ProcessState.ExitCode(), r.stdout.String(), r.stderr.String()
	return got
}

// The verdict in a report's page and in the live page: its style, and its HTML.
var (
	reportVerdict = regexp.MustCompile(`(?s)<header class="verdict (\w+)">(.*?)</header>`)
	liveVerdict   = regexp.MustCompile(`(?s)<section id="run" class="[^"]*verdict (\w+)"[^>]*>(.*?)</section>`)
)

// shownVerdict returns the style and the text of the verdict in a page.
func shownVerdict(t *testing.T, pattern *regexp.Regexp, page string) (style, text string) {
	t.Helper()
	match := pattern.FindStringSubmatch(page)
	if match == nil {
		t.Fatalf("page = %.200q, want %v in it", page, pattern)
	}
	return match[1], html.UnescapeString(match[2])
}

// jsonVerdict is the verdict in a JSON document. That of a benchmark is in Gate.
type jsonVerdict struct {
	Outcome, Reason string
	Partial         bool
	Succeeded       *bool
	Gate            *jsonVerdict
}

// documents returns the JSON that the command has printed, and its report.json, as far as it has them.
func (o *outputs) documents(t *testing.T) []jsonVerdict {
	t.Helper()
	saved, _ := os.ReadFile(filepath.Join(o.reportDir, "report.json")) // a benchmark writes none
	var all []jsonVerdict
	for _, text := range []string{o.stdout, string(saved)} {
		if strings.HasPrefix(text, "{") {
			var v jsonVerdict
			harness.Must(t, json.Unmarshal([]byte(text), &v))
			all = append(all, *cmp.Or(v.Gate, &v))
		}
	}
	return all
}

// junitOutcome returns the worst outcome of a case in junit.xml, and checks the totals against the cases.
func (o *outputs) junitOutcome(t *testing.T) string {
	t.Helper()
	var junit reporters.JUnitTestSuites
	harness.Must(t, xml.Unmarshal([]byte(harness.ReadFile(t, filepath.Join(o.reportDir, "junit.xml"))), &junit))
	cases := junit.TestSuites[0].TestCases
	red := slices.DeleteFunc(slices.Clone(cases), func(c reporters.JUnitTestCase) bool { return c.Failure == nil && c.Error == nil })
	if junit.Tests != len(cases) || junit.Failures+junit.Errors != len(red) || len(cases) == 0 {
		t.Errorf("junit.xml = %+v, want cases, and totals that count them", junit)
	}
	switch {
	case slices.ContainsFunc(red, func(c reporters.JUnitTestCase) bool { return c.Failure != nil && c.Failure.Type == "failed" }):
		return "failed"
	case len(red) > 0:
		return "inconclusive"
	}
	return "passed"
}

// expectExplanation checks that the live page has the conditions and the causes of a scenario file that did not pass.
func (o *outputs) expectExplanation(t *testing.T, pageText string) {
	t.Helper()
	var run struct{ Scenarios []struct{ Message string } }
	if json.Unmarshal([]byte(o.stdout), &run) != nil {
		return // a suite prints text
	}
	for line := range strings.Lines(run.Scenarios[0].Message) {
		NewWithT(t).Expect(pageText).To(ContainSubstring(strings.TrimSpace(line)), "the live page")
	}
}

//nolint:paralleltest // the page shows the verdict only for a short time, and on busy CPUs a failure can be inconclusive
func TestOneOutcomeDecidesTheStatusTheLastLineTheReportsAndTheLivePage(t *testing.T) {
	harness.NeedIdleMachine(t)
	harness.NeedEveryFeature(t)
	for _, c := range outcomeCases(t) {
		t.Run(c.name, func(t *testing.T) {
			g := NewWithT(t)
			got := c.run(t)
			g.Expect(got.status).To(Equal(c.status), "the exit status")

			label, reason, _ := strings.Cut(strings.TrimPrefix(kit.LastLines(strings.TrimSpace(got.stderr), 1), "brokerlab: "), ": ")
			g.Expect(label).To(HavePrefix(c.outcome), "the last line")
			isQualified := label != c.outcome
			g.Expect(isQualified).To(Equal(c.partial), "whether the last line qualifies the outcome")
			g.Expect(reason).NotTo(BeEmpty(), "the reason in the last line")

			documents := got.documents(t)
			if c.args[0] != "bench" || got.stdout != "" { // a benchmark that does not start has no JSON
				g.Expect(documents).NotTo(BeEmpty())
			}
			for _, v := range documents {
				g.Expect(v).To(And(HaveField("Outcome", c.outcome), HaveField("Partial", c.partial), HaveField("Reason", HavePrefix(reason))))
				g.Expect(v.Succeeded).To(Or(BeNil(), HaveValue(Equal(c.outcome == "passed"))))
			}

			wantInJUnit := strings.Replace(c.outcome, "skipped", "inconclusive", 1) // CI counts a skip as a success
			g.Expect(got.junitOutcome(t)).To(Equal(wantInJUnit), "junit.xml")

			wantStyle := c.outcome
			if c.partial {
				wantStyle = "skipped"
			}
			style, text := shownVerdict(t, reportVerdict, harness.ReadFile(t, filepath.Join(got.reportDir, "report.html")))
			g.Expect(style).To(Equal(wantStyle), "report.html")
			g.Expect(text).To(ContainSubstring(label), "report.html")
			if c.status != 0 {
				g.Expect(text).To(ContainSubstring(reason), "report.html")
			}

			if c.args[0] == "run" {
				style, text = shownVerdict(t, liveVerdict, got.livePage)
				g.Expect(style).To(Equal(wantStyle), "the live page")
				g.Expect(text).To(And(ContainSubstring(label), ContainSubstring(reason)), "the live page")
				got.expectExplanation(t, text)
			}
		})
	}
}

func TestAKIPThatTheTargetLacksIsRefusedBeforeTheStart(t *testing.T) {
	t.Parallel()
	harness.NeedKafka(t, "4.4.0")
	for _, selection := range []string{"kip-1015", "--focus=KIP-1329", "--label-filter=kip-1324"} {
		got := harness.Brokerlab(t, "run", selection, "--target", "kafka:4.4.0")
		if got.Code != 2 || got.Stdout != "" {
			t.Errorf("run %s = %+v, want exit 2 and no spec", selection, got)
		}
		harness.Brokerlab(t, "run", selection, "--target", "kafka:4.4.0", "--list").Expect(t, 0)
	}
}
