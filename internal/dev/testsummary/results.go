package main

import (
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"strings"
)

// An outcome is ordered: when a test runs in several parts of make test, the highest outcome counts.
type outcome int

const (
	skipped outcome = iota + 1
	passed
	failed
)

// A testID names a test, or a package if test is empty.
type testID struct{ pkg, test string }

func (id testID) String() string {
	return strings.TrimSpace(strings.TrimPrefix(id.pkg, "github.com/brokerlab/brokerlab/") + " " + id.test)
}

type result struct {
	outcome outcome
	reason  string  // why it was skipped
	seconds float64 // the longest that it took in any run
}

type results map[testID]result

// add records the events of one go test run. A test that started and never ended has failed.
func (r results) add(events io.Reader) error {
	logged := regexp.MustCompile(`^\s+\S+\.go:\d+: (.*)`)
	ends := map[string]outcome{"skip": skipped, "pass": passed, "fail": failed}
	running := map[testID]string{} // with the last message that each has logged
	for decoder := json.NewDecoder(events); ; {
		var e struct {
			Action, Package, Test, Output string
			Elapsed                       float64
		}
		if err := decoder.Decode(&e); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		id := testID{e.Package, e.Test}
		_, started := running[id]
		if m := logged.FindStringSubmatch(e.Output); m != nil && started {
			running[id] = m[1]
		}
		if e.Action == "run" {
			running[id] = ""
		}
		if end := ends[e.Action]; end != 0 {
			r.record(id, result{outcome: end, reason: running[id], seconds: e.Elapsed})
			delete(running, id)
		}
	}
	for id := range running {
		r[id] = result{outcome: failed}
	}
	return nil
}

// record merges the result of one run of a test with those of its earlier runs.
func (r results) record(id testID, latest result) {
	merged := r[id]
	if latest.outcome > merged.outcome {
		merged.outcome = latest.outcome
		merged.reason = latest.reason
	}
	merged.seconds = max(merged.seconds, latest.seconds)
	r[id] = merged
}

// counted returns the tests that have no subtests, and each test or package whose failure no subtest explains.
func (r results) counted() results {
	below := map[testID]outcome{} // the highest outcome among the subtests
	for id, res := range r {
		for id.test != "" {
			id.test = id.test[:max(strings.LastIndex(id.test, "/"), 0)]
			below[id] = max(below[id], res.outcome)
		}
	}
	counted := results{}
	for id, res := range r {
		if id.test != "" && below[id] == 0 || res.outcome == failed && below[id] != failed {
			counted[id] = res
		}
	}
	return counted
}
