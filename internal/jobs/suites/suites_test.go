package suites_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/suites"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// attempts counts the runs of the first spec below.
var attempts int

var _ = Describe("A toy", Label("toys"), func() {
	It("keeps its promise", func() {
		attempts++
		report.Attach(report.Figure{Name: "wheels", Value: float64(attempts)})
	})
	It("breaks", Label("kip-1015", "fragile"), func() { Expect("whole").To(Equal("broken")) })
	It("takes its time", func(ctx SpecContext) {
		select {
		case <-ctx.Done():
		case <-time.After(100 * time.Millisecond):
		}
	})
	It("cannot be tried", func() { Skip("no batteries") })
	It("costs a lot", Label("dear", "kip-1015"), func() {})
	It("lists who plays with it", stage.Needs(stage.Listing, stage.MaxSSL), func() { Fail("it was tried") })
})

var _ = Describe("A tool", Label("tools"), func() {
	It("is left alone", func() { Fail("it was chosen") })
})

func TestFocusSelectsByPlainText(t *testing.T) {
	g := NewWithT(t)
	for focus, want := range map[string][]string{
		"BREAKS":                    {"A toy breaks"},
		"toys: A toy\n      breaks": {"A toy breaks"},
		" its ":                     {"A toy keeps its promise", "A toy takes its time"},
	} {
		specs, err := suites.List(suites.Options{Focus: focus})
		g.Expect(err).NotTo(HaveOccurred())
		var names []string
		for _, s := range specs {
			names = append(names, s.Name)
		}
		g.Expect(names).To(Equal(want), focus)
	}
	g.Expect(suites.List(suites.Options{Focus: "its", Shard: suites.Shard{Part: 2, Of: 2}})).To(ConsistOf(HaveField("Name", "A toy takes its time")))
	_, err := suites.List(suites.Options{Focus: "breaks", Suites: []string{"tools"}})
	g.Expect(err).To(MatchError(`no selected spec has "breaks" in its name`))
}

func TestAKIPSelectsItsSpecsLikeASuite(t *testing.T) {
	g := NewWithT(t)
	breaks := HaveField("Name", "A toy breaks")
	costs := HaveField("Name", "A toy costs a lot")
	list := func(focus string, names ...string) ([]suites.Promise, error) {
		return suites.List(suites.Options{Suites: names, Focus: focus})
	}
	g.Expect(list("", "kip-1015")).To(ConsistOf(breaks, costs))
	g.Expect(list("", "KIP-1015", "tools")).To(ConsistOf(breaks, costs, HaveField("Suite", "tools")))
	g.Expect(list("costs", "kip-1015")).To(ConsistOf(costs))
	g.Expect(list("KIP-1015")).To(ConsistOf(breaks, costs))
	g.Expect(list("", "kip-1276")).Error().To(MatchError(`unknown KIP "kip-1276": use kip-1015`))
	g.Expect(list("", "dear")).Error().To(MatchError(`unknown suite "dear": use tools, toys, kip-1015`))
}

// Ginkgo can run only once per process, so this one test checks everything about a run.
func TestRunPrintsAndReportsEachSelectedSpec(t *testing.T) {
	g := NewWithT(t)
	g.Expect(suites.Suites()).To(Equal([]string{"tools", "toys"}))
	specs, err := suites.List(suites.Options{Suites: []string{"toys"}, LabelFilter: "!dear"})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(specs).To(HaveLen(5))
	g.Expect(specs[0]).To(HaveField("Name", "A toy breaks"))
	g.Expect(specs).To(HaveEach(HaveField("Skips", "")))
	kafka := stage.Product{Kafka: "4.4.0"}
	const why = "Apache Kafka 4.4.0 has no request that lists connections (KIP-1329) and no max.ssl.connections (KIP-1015)"
	specs, err = suites.List(suites.Options{Suites: []string{"toys"}, LabelFilter: "needs: containsAny listing", Target: kafka})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(specs).To(ConsistOf(HaveField("Skips", why)))

	for _, wrong := range []suites.Options{{Suites: []string{"games"}}, {LabelFilter: "(("}, {LabelFilter: "nothing"}, {Focus: "A t.y"}} {
		_, err = suites.Run(wrong)
		_, ok := errors.AsType[*suites.SelectionError](err)
		g.Expect(ok).To(BeTrue(), "%+v: %v", wrong, err)
	}

	shard := func(part int) []suites.Promise {
		all, listErr := suites.List(suites.Options{Suites: []string{"toys"}, Shard: suites.Shard{Part: part, Of: 3}})
		g.Expect(listErr).NotTo(HaveOccurred())
		return all
	}
	whole, err := suites.List(suites.Options{Suites: []string{"toys"}})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(slices.Concat(shard(1), shard(2), shard(3))).To(ConsistOf(whole), "each promise is in one shard")
	g.Expect(len(shard(1)) - len(shard(3))).To(BeNumerically("<=", 1))
	_, err = suites.List(suites.Options{Suites: []string{"tools"}, Shard: suites.Shard{Part: 2, Of: 2}})
	g.Expect(err).To(MatchError("shard 2/2 is empty: there are more shards than selected specs (1)"))

	var out bytes.Buffer
	t.Setenv(stage.TargetVariable, "") // Run sets it; Setenv restores it after the test
	r, err := suites.Run(suites.Options{
		Suites: []string{"toys"}, LabelFilter: "!dear", Seed: 7, Out: &out, Heartbeat: 20 * time.Millisecond, Repeat: 3, Target: kafka,
	})
	RegisterTestingT(t) // Run replaced Gomega's fail handler
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(r.Totals).To(Equal(report.Totals{Specs: 5, Passed: 2, Failed: 1, Skipped: 2}))
	g.Expect(r).To(And(HaveField("Succeeded", false), HaveField("Seed", int64(7)), HaveField("Scale", 1.0), HaveField("Target", "Apache Kafka 4.4.0")))
	g.Expect(r.Specs).To(HaveEach(HaveField("Suite", "toys")))
	g.Expect(r.Verdict).To(And(HaveField("Outcome", outcome.Failed), HaveField("Reason", HavePrefix("1 of 5 specs: "))))
	g.Expect(r.Specs).To(ContainElement(And(HaveField("Name", "A toy lists who plays with it"), HaveField("Outcome", outcome.Skipped),
		HaveField("Lacks", report.LackTarget), HaveField("Message", why))))
	dir := t.TempDir()
	g.Expect(r.Write(dir)).To(Succeed())
	for _, name := range []string{report.HTMLFile, report.JSONFile, report.JUnitFile} {
		text, readErr := os.ReadFile(filepath.Join(dir, name))
		g.Expect(readErr).NotTo(HaveOccurred())
		g.Expect(string(text)).To(ContainSubstring(why), name)
	}
	g.Expect(os.ReadFile(filepath.Join(dir, report.JUnitFile))).
		To(ContainSubstring(`name="[It] A toy breaks [toys, fragile]"`), "a KIP's label is not in the name")
	for i := range r.Specs {
		switch s := &r.Specs[i]; s.Name {
		case "A toy keeps its promise":
			g.Expect(s.Attempts).To(Equal(3))
			g.Expect(s.Figures).To(ConsistOf(report.Figure{Name: "wheels", Value: float64(attempts)}), "of the last attempt")
		case "A toy breaks":
			g.Expect(s.Attempts).To(Equal(1), "the first break is the end")
		}
	}
	g.Expect(attempts).To(Equal(3))
	for _, line := range []string{
		"] toys: A toy keeps its promise", "✓ [", "] toys: A toy breaks", "✗ [", "saw whole, expected broken", "] toys: A toy cannot be tried", "– [", "skipped: no batteries",
		"… A toy takes its time", "[5/5] ", "skipped: Apache Kafka 4.4.0 has no request that lists",
	} {
		g.Expect(out.String()).To(ContainSubstring(line))
	}
	g.Expect(out.String()).NotTo(ContainSubstring("A tool"))
	g.Expect(out.String()).NotTo(ContainSubstring("\x1b"))
}

func TestParseShardAcceptsOnlyValidParts(t *testing.T) {
	for text, want := range map[string]suites.Shard{"1/4": {Part: 1, Of: 4}, "4/4": {Part: 4, Of: 4}, "1/1": {Part: 1, Of: 1}} {
		got, err := suites.ParseShard(text)
		if err != nil || got != want || got.String() != text {
			t.Errorf("ParseShard(%q) = %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "1", "0/4", "5/4", "-1/4", "1/0", "a/b", "1/4/2", "1/"} {
		if got, err := suites.ParseShard(text); err == nil {
			t.Errorf("ParseShard(%q) = %v, want an error", text, got)
		}
	}
}
