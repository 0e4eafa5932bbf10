package command

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/suites"
)

func TestRunListsItsSpecsWithoutRunningThem(t *testing.T) {
	got := run(t, "brokerlab", "run", "--list", "--format", "json", "listing")
	if got.code != 0 {
		t.Fatalf("run --list = exit %d %s, want 0", got.code, got.errout)
	}
	var promises []suites.Promise
	if err := json.Unmarshal([]byte(got.out), &promises); err != nil {
		t.Fatal(err)
	}
	if len(promises) < 10 {
		t.Errorf("run --list listing has %d specs, want at least 10", len(promises))
	}
	for _, p := range promises {
		if p.Suite != "listing" || p.Name == "" {
			t.Errorf("run --list listing has %+v", p)
		}
	}
	if got := run(t, "brokerlab", "run", "--list"); !strings.Contains(got.out, "accounting  ") {
		t.Errorf("run --list = %s, want every suite in it", got.out)
	}
}

func TestRunWithInvalidArgumentsExitsWithTwo(t *testing.T) {
	for _, test := range []struct {
		args []string
		want string
	}{
		{[]string{"nosuch"}, `unknown suite "nosuch": use accounting, acl, cluster, configpush, hostile, limits, listing, quotas`},
		{[]string{"--label-filter", "(("}, "label filter"},
		{[]string{"--label-filter", "nosuchlabel"}, "no spec matches"},
		{[]string{"--focus", "The .* list"}, `no selected spec has "The .* list" in its name`},
		{[]string{"--focus", "no such spec", "--list"}, "no selected spec has"},
		{[]string{"--focus", ""}, "--focus is empty"},
		{[]string{"--report", "run_test.go/report"}, "--report run_test.go/report: "},
		{[]string{"--scale", "0"}, "must be above 0"},
		{[]string{"--scale", "NaN"}, "at most 100"},
		{[]string{"--repeat", "0"}, "must be above 0"},
		{[]string{"--shard", "5/4"}, "want PART/OF"},
		{[]string{"--shard", "900/900", "--list"}, "shard 900/900 is empty"},
		{[]string{"--pcap"}, "needs --report"},
		{[]string{"--target", "redpanda"}, "want brokerlab, kafka or kafka:VERSION"},
		{[]string{"--target", "kafka:3.6.2"}, "brokerlab runs Kafka 3.7.0 or later"},
		{[]string{"--workers", "fleet"}, "want TOPIC@HOST:PORT"},
		{[]string{"--workers", "fleet@127.0.0.1:1"}, "workers at fleet@127.0.0.1:1: "},
		{[]string{"--target", "kafka:4.99.99"}, "brokerlab kafka fetch 4.99.99"},
	} {
		got := run(t, append([]string{"brokerlab", "run"}, test.args...)...)
		if got.code != 2 || !strings.Contains(got.errout, test.want) {
			t.Errorf("run %v = exit %d %q, want 2 and %q", test.args, got.code, got.errout, test.want)
		}
	}
}

func TestRunListsTheSpecsThatItWouldSkipForATarget(t *testing.T) {
	got := run(t, "brokerlab", "run", "--list", "--format", "json", "--target", "kafka", "listing", "limits", "acl")
	var promises []suites.Promise
	if err := json.Unmarshal([]byte(got.out), &promises); err != nil {
		t.Fatalf("run --list = exit %d %s: %v", got.code, got.errout, err)
	}
	tried := map[string]int{}
	for _, p := range promises {
		switch {
		case p.Skips == "":
			tried[p.Suite]++
		case !strings.HasPrefix(p.Skips, "Apache Kafka 4.4.0 has no "):
			t.Errorf("%s is skipped because %q", p.Name, p.Skips)
		}
	}
	if tried["listing"] < 20 || tried["limits"] < 15 || tried["acl"] < 20 {
		t.Errorf("against Kafka %v are tried, want most of listing, limits and acl", tried)
	}
	if got := run(t, "brokerlab", "run", "--list", "--target", "kafka", "listing"); strings.Count(got.out, "Skipped: Apache Kafka 4.4.0 has no record of connect times or closed connections\n") != 1 {
		t.Errorf("run --list --target kafka listing = %s, want the reason once", got.out)
	}
}

func TestSpecsThatStartNoBrokerAreSkippedAgainstKafka(t *testing.T) {
	const name = "The kernel's list of sockets"
	for target, want := range map[string]int{"broker": 0, "kafka": 1} {
		got := run(t, "brokerlab", "run", "--list", "--target", target, "--focus", name)
		if n := strings.Count(got.out, "Skipped: this spec starts no broker"); got.code != 0 || n != want {
			t.Errorf("run --list --target %s = exit %d\n%s, want the reason %d times", target, got.code, got.out, want)
		}
	}
}

func TestTheDemoHasOneSpecOfEachFeature(t *testing.T) {
	got := run(t, "brokerlab", "run", "--list", "--format", "json", "--label-filter", "demo")
	var specs []suites.Promise
	if err := json.Unmarshal([]byte(got.out), &specs); err != nil {
		t.Fatalf("run --list = exit %d %s: %v", got.code, got.errout, err)
	}
	var names []string
	for _, s := range specs {
		names = append(names, s.Suite)
	}
	if got, want := strings.Join(names, " "), "acl configpush limits listing"; got != want {
		t.Errorf("the demo has specs of %s, want %s", got, want)
	}
}

func TestShardsTogetherCoverTheWholeRun(t *testing.T) {
	list := func(args ...string) []suites.Promise {
		t.Helper()
		got := run(t, append([]string{"brokerlab", "run", "--list", "--format", "json"}, args...)...)
		var promises []suites.Promise
		if err := json.Unmarshal([]byte(got.out), &promises); err != nil {
			t.Fatalf("run --list %v = %q, %q: %v", args, got.out, got.errout, err)
		}
		return promises
	}
	whole, sum := list(), 0
	for _, shard := range []string{"1/4", "2/4", "3/4", "4/4"} {
		sum += len(list("--shard", shard))
	}
	if sum != len(whole) {
		t.Errorf("four shards have %d specs, want %d", sum, len(whole))
	}
}
