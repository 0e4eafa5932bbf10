package realapp

import (
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestAnApplicationWorksOnlyWithRecentSuccessesAndNothingOverdue(t *testing.T) {
	const s, forgotten, at = time.Second, 10 * time.Second, 20 * time.Second
	good := func(began instant) fetch { return fetch{result{began, true}, began} }
	recent := result{19 * s, true}
	for name, c := range map[string]struct {
		app  application
		want verdict
	}{
		"without a client":          {application{}, undecided},
		"not due yet":               {application{next: 25 * s}, undecided},
		"produced":                  {application{next: 21 * s, periodic: recent}, working},
		"produced before the step":  {application{next: 21 * s, periodic: result{9 * s, true}}, undecided},
		"failed":                    {application{next: 21 * s, periodic: result{19 * s, false}}, notWorking},
		"a produce under way":       {application{next: 21 * s, periodic: recent, pending: map[instant]bool{19 * s: true}}, working},
		"an older produce overdue":  {application{next: 21 * s, periodic: recent, pending: map[instant]bool{17 * s: true}}, notWorking},
		"one partition not written": {application{next: 21 * s, periodic: recent, records: []result{recent, {}}}, undecided},
		"all partitions written":    {application{next: 21 * s, periodic: recent, records: []result{recent, {15 * s, true}}}, working},
		"a silent process":          {application{next: 17 * s, periodic: result{16 * s, true}}, notWorking},
		"all partitions fetched":    {application{next: 21 * s, periodic: recent, fetches: []fetch{good(19 * s), good(19 * s)}}, working},
		"fetched, no commit yet":    {application{next: 21 * s, fetches: []fetch{good(19 * s)}}, undecided},
		"one leader not heard yet":  {application{next: 21 * s, periodic: recent, fetches: []fetch{good(19 * s), {due: 19 * s}}}, undecided},
		"one leader unreachable":    {application{next: 21 * s, periodic: recent, fetches: []fetch{good(19 * s), good(17 * s)}}, notWorking},
		"one partition with errors": {application{next: 21 * s, periodic: recent, fetches: []fetch{good(19 * s), {result{19 * s, false}, 19 * s}}}, notWorking},
	} {
		if got := c.app.judge(at, forgotten, condition.Overdue); got != c.want {
			t.Errorf("%s: judge = %d, want %d", name, got, c.want)
		}
	}
}

func consumers() (*Group, *part) {
	g := &Group{tally: fleet.NewTally(), spec: &Spec{
		Clients: &topology.Clients{Topic: "t", App: &topology.App{Name: "java-consumer"}},
		Lab:     &topology.Lab{Topics: []topology.Topic{{Name: "t", Partitions: 2}}},
	}}
	p := g.newPart(0, 1, nil)
	return g, p
}

func TestOperationsFromBeforeAChangeAreNotCounted(t *testing.T) {
	g, p := consumers()
	g.responses = 100
	for _, event := range []string{"ended 0 99 denied old", "records 0 99 7", "ended 0 101 ok ", "ended 0 102 denied new", "records 0 101 3"} {
		if err := p.event(strings.Split(event, " ")); err != nil {
			t.Fatal(err)
		}
	}
	p.apps[0].started = true
	p.warning("less exact than the error")
	n := g.tally.Counts
	if n[fleet.CountResponses] != 2 || n[fleet.CountErrors] != 1 || n[fleet.CountDenied] != 1 || n[fleet.CountRecords] != 3 || g.tally.LastError != "new" {
		t.Errorf("tally = %v, last error %q, want 2 responses, 1 denied with the error new, and 3 records", n, g.tally.LastError)
	}
}

func TestAnInvalidEventIsAnError(t *testing.T) {
	for _, event := range []string{"", "up", "up 1 5", "up -1 5", "up 0 x", "due 0 5", "fetched 0 5 2", "ended 0 5", "thread 0", "other 0 5"} {
		_, p := consumers()
		if err := p.event(strings.Split(event, " ")); err == nil {
			t.Errorf("event %q = nil, want an error", event)
		}
	}
}
