package bench

import (
	"slices"
	"testing"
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
