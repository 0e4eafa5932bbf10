package topology

import (
	"math"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/step/condition"
)

const rangeExample = `[">= 3", "<= 6"]`

// resolveChecks resolves a step's "assert" conditions, or its "until" conditions if isUntil is set.
func (r *stepResolver) resolveChecks(path string, valuesByMetric map[string]Text, s *Step, isUntil bool) []Check {
	if len(valuesByMetric) == 0 && r.isWritten(path) {
		r.errorAt(path, "has no conditions: want METRIC: VALUE, such as connected: 100")
	}
	var resolved []Check
	for _, metric := range keysInFileOrder(r.resolver, path, valuesByMetric) {
		keyPath := path + "." + metric
		value := string(valuesByMetric[metric])
		if checks, isOutputCheck := r.resolveOutputCheck(keyPath, metric, value, s, isUntil); isOutputCheck {
			resolved = append(resolved, checks...)
			continue
		}
		conditions := r.parseConditions(keyPath, metric, value)
		for i := range conditions {
			switch c := &conditions[i]; {
			case c.Metric.Prefix == condition.GroupPrefix && len(r.scope.Groups) == 0:
				r.errorAt(keyPath,
					"%s is measured by client groups, and the file has none: programs count only in broker and kernel metrics", metric)
			case c.Metric.Prefix == condition.NodePrefix && len(r.scope.Nodes) == 0 && len(r.problems) == 0:
				r.errorAt(keyPath, "%s needs a node of kind broker or kafka", metric)
			default:
				resolved = append(resolved, Check{
					Condition: *c, At: r.position(keyPath), Subnets: r.conditionSubnets(c),
				})
			}
		}
	}
	return resolved
}

// parseConditions parses the value of one metric, which is a condition or a list of them. The decoder has joined the
// items of a list with commas, so the value is split only if every part begins with an operator. Conditions that are
// always true are dropped. It reports a problem if none is left, or if they contradict each other.
func (r *stepResolver) parseConditions(path, metric, value string) []condition.Condition {
	items := strings.Split(value, ",")
	lacksOperator := func(item string) bool { return strings.IndexAny(strings.TrimSpace(item), "<>=!") != 0 }
	if slices.ContainsFunc(items, lacksOperator) {
		if r.isWritten(path + "[1]") {
			r.errorAt(path, "invalid list %.100q: each item needs an operator and a value without commas, as in %s",
				value, rangeExample)
			return nil
		}
		items = []string{value}
	}
	var conditions []condition.Condition
	for _, item := range items {
		c, err := r.scope.ParsePair(metric, item)
		switch {
		case err != nil && strings.TrimSpace(item) == "":
			r.errorAt(path,
				"%.100s has no value: write a condition that begins with > or ! in quotes, such as \"> 4s\", and numbers without commas", metric)
			return nil
		case err != nil:
			r.errorAt(path, "%v", err)
			return nil
		}
		conditions = append(conditions, c)
	}
	firstText := conditions[0].String()
	conditions = slices.DeleteFunc(conditions, func(c condition.Condition) bool { return c.HoldsAlways() })
	switch {
	case len(conditions) == 0:
		r.errorAt(path, "%s is always true", firstText)
	case !satisfiableByUnit(conditions):
		r.errorAt(path, "no value of %s is %.100s: all conditions of a list must hold, as in %s",
			metric, strings.Join(items, " and "), rangeExample)
	}
	return conditions
}

// satisfiableByUnit reports whether the conditions on one metric can all hold. It checks percentages and absolute
// values separately, because the total is not known yet.
func satisfiableByUnit(conditions []condition.Condition) bool {
	byUnit := map[condition.Unit][]condition.Condition{}
	for i := range conditions {
		unit := conditions[i].Metric.Unit
		byUnit[unit] = append(byUnit[unit], conditions[i])
	}
	for _, sameUnit := range byUnit {
		if len(sameUnit) > 1 && !satisfiable(sameUnit) {
			return false
		}
	}
	return true
}

// satisfiable reports whether some value meets all conditions on one metric. It is enough to try the values at and next
// to each bound.
func satisfiable(conditions []condition.Condition) bool {
	for i := range conditions {
		bound := conditions[i].Value
		candidates := []float64{math.Nextafter(bound, -1), bound, math.Nextafter(bound, math.Inf(1))}
		if conditions[i].Metric.Unit == condition.Count {
			candidates = []float64{bound - 1, bound, bound + 1}
		}
		for _, n := range candidates {
			fails := func(c condition.Condition) bool {
				return c.Check(condition.Exactly(n, "")).Outcome != outcome.Passed
			}
			if n >= 0 && !slices.ContainsFunc(conditions, fails) {
				return true
			}
		}
	}
	return false
}

// conditionSubnets returns the subnets that a condition applies to, or nil if its metric is not a subnet metric.
func (r *stepResolver) conditionSubnets(c *condition.Condition) []string {
	switch {
	case c.Metric.Prefix != condition.SubnetPrefix:
		return nil
	case slices.Contains(r.lab.subnetNames(), c.Prefix):
		return []string{c.Prefix}
	}
	return (&Lab{Subnets: r.generatedSubnets[c.Prefix]}).subnetNames()
}

// checkSubnetsAreUsed reports conditions on a subnet in which no client group or program runs, because that subnet's
// metrics would always be 0.
func (r *stepResolver) checkSubnetsAreUsed(steps []Step) {
	// If there is another problem, the subnet of a group or program may be unresolved, and this check would be wrong.
	if len(r.problems) > 0 {
		return
	}
	used := map[string]bool{}
	for i := range r.groups {
		for _, o := range r.groups[i].Origins() {
			used[o.Subnet] = true
		}
	}
	for i := range steps {
		if s := &steps[i]; s.Action.traits().Runs {
			used[s.Names[0]] = true
		}
	}
	isUsed := func(subnet string) bool { return used[subnet] }
	for i := range steps {
		checks := slices.Concat(steps[i].Until, steps[i].Assert)
		for k := range checks {
			c := &checks[k]
			if len(c.Subnets) > 0 && !slices.ContainsFunc(c.Subnets, isUsed) {
				text := c.Prefix + "." + c.Metric.Name +
					" is always 0: no client group or program is in subnet " + c.Prefix
				r.problems = append(r.problems, Problem{r.file, c.At.Line, c.At.Column, text})
			}
		}
	}
}
