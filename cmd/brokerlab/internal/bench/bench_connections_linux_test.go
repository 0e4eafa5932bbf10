package bench

import (
	"slices"
	"testing"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/jobs/bench/benchgate"
)

func TestStepsArePowersOfTenUnlessTheyAreGiven(t *testing.T) {
	for _, c := range []struct {
		steps []int
		most  int
		want  []int
	}{
		{nil, 0, []int{100, 1000, 10000}},
		{nil, 50, []int{50}},
		{nil, 20000, []int{100, 1000, 10000, 20000}},
		{[]int{5, 50}, 0, []int{5, 50}},
		{[]int{5, 50, 500}, 50, []int{5, 50}},
		{[]int{5}, 7, []int{5, 7}},
	} {
		o := benchOptions{steps: c.steps, maxConnections: c.most}
		if got, err := o.connectionSteps(); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("connectionSteps() of %v up to %d = %v, %v, want %v", c.steps, c.most, got, err, c.want)
		}
	}
	for _, wrong := range [][]int{{0, 5}, {-1}, {5, 3}} {
		if got, err := (&benchOptions{steps: wrong}).connectionSteps(); err == nil {
			t.Errorf("connectionSteps() of %v = %v, want an error", wrong, got)
		}
	}
}

func TestSmallStepsWaitForMemoryOnlyIfItsFiguresAreUsed(t *testing.T) {
	for _, c := range []struct {
		name, assertion, changed string
		options                  benchOptions
		want                     bool
	}{
		{name: "no flag"},
		{name: "another assertion", assertion: "connected=100"},
		{name: "an assertion on the size", assertion: "broker.rss<1GiB", want: true},
		{name: "an assertion on the cost", assertion: "bytes.idle<1KiB", want: true},
		{name: "--settle", changed: "settle", want: true},
		{name: "--gc", options: benchOptions{collect: true}, want: true},
		{name: "--save", options: benchOptions{save: "run.json"}, want: true},
		{name: "--format json", options: benchOptions{format: cli.FormatJSON}, want: true},
		{name: "--report", options: benchOptions{report: "run.html"}, want: true},
		{name: "--compare", options: benchOptions{compare: []string{"run.json"}}, want: true},
	} {
		o := &c.options
		o.changed = func(flag string) bool { return flag == c.changed }
		if c.assertion != "" {
			var err error
			if o.gate, err = benchgate.New(&benchgate.Options{Assertions: []string{c.assertion}}); err != nil {
				t.Fatal(err)
			}
		}
		if got := o.needsMemoryOfAllSteps(); got != c.want {
			t.Errorf("with %s, needsMemoryOfAllSteps() = %t, want %t", c.name, got, c.want)
		}
	}
}
