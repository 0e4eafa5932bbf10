package crew

import (
	"slices"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Split divides a plan into n plans. Each group's clients are divided evenly, so that the counts differ by at most one.
// The rate is divided too. Each plan keeps the full value of Parallel.
func Split(plan fleet.Plan, n int) []fleet.Plan {
	plans := make([]fleet.Plan, n)
	nextExtra := 0 // rotates over the plans, so that the first ones do not get all the leftover clients
	for i := range plans {
		plans[i] = plan
		plans[i].Groups = slices.Clone(plan.Groups)
		plans[i].Rate = plan.Rate / float64(n)
	}
	for g := range plan.Groups {
		count := plan.Groups[g].Count
		for i := range plans {
			plans[i].Groups[g].Count = count / n
		}
		for range count % n {
			plans[nextExtra%n].Groups[g].Count++
			nextExtra++
		}
	}
	return plans
}
