package verdict

import (
	"fmt"
	"math"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/step/condition"
)

// This file is about producers that write rarely. Each connects to a broker only for its first record, and the first
// records of a group are spread over its every. Until then nothing shows whether it would be admitted.

// withIdleProducers widens an observation of connected or waiting by the producers that have not needed a connection
// yet.
func (all Groups) withIdleProducers(o condition.Observation, m *condition.Metric) condition.Observation {
	unused := all.sum(false).Health.Unused
	if unused == 0 {
		return o
	}
	if m.Is(condition.Waiting) {
		o.Low -= float64(unused)
	} else {
		o.High += float64(unused)
	}
	o.Note = fmt.Sprintf("%d producers connect only when their first record is due%s", unused, all.rareRequestsNote())
	return o
}

// rareRequestsNote names a group that does not reach each of its brokers within the step's timeout, after a colon. It
// returns "" if there is none.
func (all Groups) rareRequestsNote() string {
	for _, g := range all {
		if g.timeout > 0 && g.Round > g.timeout && g.running() > 0 {
			return fmt.Sprintf(": group %s has every: %v, so shorten that or raise the timeout", g.Spec.Name, g.Spec.Every)
		}
	}
	return ""
}

// outlastsTimeout reports whether an until on connected or waiting needs more first records than are due in time.
func (q *evaluation) outlastsTimeout() bool {
	late := 0.0
	for _, g := range q.groups {
		if g.Health.Unused > 0 && g.timeout > 0 {
			const slack = 2 // the records are not spread quite evenly
			due := slack + math.Ceil(float64(g.Spec.Count)*g.timeout.Seconds()/g.Spec.Every.Seconds())
			late += max(float64(g.Health.Unused)-due, 0)
		}
	}
	if !q.isUntil || late == 0 {
		return false
	}
	clients := float64(q.total.Connected + q.total.Waiting + q.total.NotDue)
	switch {
	case q.Metric.Is(condition.Connected):
		return q.Check.Check(q.percentIfShare(condition.Between(0, clients-late, ""))).Outcome == outcome.Failed
	case q.Metric.Is(condition.Waiting):
		return q.Check.Check(q.percentIfShare(condition.Between(late, clients, ""))).Outcome == outcome.Failed
	}
	return false
}
