package verdict

import (
	"fmt"
	"math"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/step/condition"
)

func (q *evaluation) isShare() bool { return q.Metric.Unit == condition.Share }

// percentIfShare turns a count and its gaps into percentages, if the condition is on a share.
func (q *evaluation) percentIfShare(count condition.Observation) condition.Observation {
	if !q.isShare() {
		return count
	}
	known, pending := q.denominator()
	switch {
	case known+pending == 0 && count.Empty && q.HoldsAtZero(): // as for the count, the condition holds without evidence
		return count
	case known+pending == 0:
		return condition.Observation{Note: "no share: " + q.fraction(count, known), Gaps: count.Gaps}
	case count.Low > float64(known): // as with the errors of configuration pushes
		return condition.Unavailable("no share: " + q.fraction(count, known))
	}
	percent := func(n float64) float64 { return min(condition.Whole*n/float64(known+pending), condition.Whole) }
	share := condition.Between(percent(count.Low), percent(count.High+float64(pending)), q.fraction(count, known))
	for _, gap := range count.Gaps {
		// the missing events would enlarge the denominator too, so the share could also fall
		if q.Metric.Counter && math.IsInf(gap.High, 1) {
			gap.Low = 0
		}
		gap.Low = percent(gap.Low)
		gap.High = percent(gap.High)
		share.Gaps = append(share.Gaps, gap)
	}
	return share
}

// denominator returns the total that the metric is a part of, and the number of pending attempts that will add to the
// total.
func (q *evaluation) denominator() (known, pending int) {
	for _, g := range q.groups {
		switch {
		case q.Metric.Counter:
			n, _ := g.counterTotal(&q.Metric)
			known += n
		case !g.stopped:
			known += g.Spec.Count
		}
		if q.Metric.Is(condition.Refused, condition.Failed, condition.Timeouts) {
			pending += g.pendingAttempts()
		}
	}
	return known, pending
}

// pendingAttempts returns how many attempts are under way, or are the first of a client that is due.
func (g *Group) pendingAttempts() int {
	if !g.connectedInStep {
		return g.Opening
	}
	return max(g.Opening, g.Spec.Count-g.NotDue-g.endedAttempts())
}

// fraction returns a text on what a share was computed from, such as "3 of 10 clients". For a counter, that text is the
// observation's own note.
func (q *evaluation) fraction(count condition.Observation, total int) string {
	if q.Metric.Counter {
		return count.Note
	}
	text := fmt.Sprintf("%.0f of %s", count.Low, textfmt.Plural(total, "client"))
	if count.Note == clientSource {
		return text
	}
	return text + "; " + count.Note
}
