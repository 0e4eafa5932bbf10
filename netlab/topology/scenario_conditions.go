package topology

import (
	"math"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/condition"
)

const rangeExample = `[">= 3", "<= 6"]`

// resolveChecks resolves the conditions of the key until if isUntil is true, and of the key assert otherwise.
func (r *stepResolver) resolveChecks(path string, given map[string]Text, s *Step, isUntil bool) []Check {
	if len(given) == 0 && r.isWritten(path) {
		r.errorAt(path, "has no conditions: want METRIC: VALUE, such as connected: 100")
	}
	var all []Check
	for _, metric := range keysInFileOrder(r.resolver, path, given) {
		keyPath := path + "." + metric
		if checks, isOutputCheck := r.resolveOutputCheck(keyPath, metric, string(given[metric]), s, isUntil); isOutputCheck {
			all = append(all, checks...)
			continue
		}
		conditions := r.parseConditions(keyPath, metric, string(given[metric]))
		for i := range conditions {
			switch c := &conditions[i]; {
			case c.Metric.Prefix == condition.GroupPrefix && len(r.scope.Groups) == 0:
				r.errorAt(keyPath,
					"%s is measured by client groups, and the file has none: programs count only in broker and kernel metrics", metric)
			case c.Metric.Prefix == condition.NodePrefix && len(r.scope.Nodes) == 0 && len(r.problems) == 0:
				r.errorAt(keyPath, "%s needs a node of kind broker or kafka", metric)
			default:
				all = append(all, Check{Condition: *c, At: r.position(keyPath), Subnets: r.conditionSubnets(c)})
			}
		}
	}
	return all
}

// parseConditions parses the value of one metric, which is a condition or a list of them. The decoder has joined the
// items of a list with commas.
func (r *stepResolver) parseConditions(path, metric, value string) []condition.Condition {
	items := strings.Split(value, ",")
	if slices.ContainsFunc(items, func(item string) bool { return strings.IndexAny(strings.TrimSpace(item), "<>=!") != 0 }) {
		if r.isWritten(path + "[1]") {
			r.errorAt(path, "invalid list %.100q: each item needs an operator and a value without commas, as in %s",
				value, rangeExample)
			return nil
		}
		items = []string{value}
	}
	var all []condition.Condition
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
		all = append(all, c)
	}
	first := all[0].String()
	switch all = slices.DeleteFunc(all, func(c condition.Condition) bool { return c.HoldsAlways() }); {
	case len(all) == 0:
		r.errorAt(path, "%s is always true", first)
	case !satisfiableByUnit(all):
		r.errorAt(path, "no value of %s is %.100s: all conditions of a list must hold, as in %s",
			metric, strings.Join(items, " and "), rangeExample)
	}
	return all
}

// satisfiableByUnit reports whether the conditions on one metric can all hold. It checks percentages and absolute
// values separately, because the total is not known yet.
func satisfiableByUnit(all []condition.Condition) bool {
	byUnit := map[condition.Unit][]condition.Condition{}
	for i := range all {
		unit := all[i].Metric.Unit
		byUnit[unit] = append(byUnit[unit], all[i])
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
func satisfiable(all []condition.Condition) bool {
	for i := range all {
		v := all[i].Value
		candidates := []float64{math.Nextafter(v, -1), v, math.Nextafter(v, math.Inf(1))}
		if all[i].Metric.Unit == condition.Count {
			candidates = []float64{v - 1, v, v + 1}
		}
		for _, n := range candidates {
			fails := func(c condition.Condition) bool {
				return c.Check(condition.Exactly(n, "")).Outcome != condition.Passed
			}
			if n >= 0 && !slices.ContainsFunc(all, fails) {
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

// checkSubnetsAreUsed reports conditions on subnets that have no client group and no program, whose metrics would
// always be 0.
func (r *stepResolver) checkSubnetsAreUsed(steps []Step) {
	if len(r.problems) > 0 { // After another problem, a group or a program may be left without its subnet.
		return
	}
	for i := range steps {
		checks := slices.Concat(steps[i].Until, steps[i].Assert)
		for k := range checks {
			c := &checks[k]
			clients := slices.ContainsFunc(r.groups, func(g Clients) bool { return g.comesFrom(c.Subnets) })
			programs := slices.ContainsFunc(steps, func(s Step) bool {
				return s.Action.traits().Runs && slices.Contains(c.Subnets, s.Names[0])
			})
			if len(c.Subnets) > 0 && !clients && !programs {
				text := c.Prefix + "." + c.Metric.Name +
					" is always 0: no client group or program is in subnet " + c.Prefix
				r.problems = append(r.problems, Problem{r.file, c.At.Line, c.At.Column, text})
			}
		}
	}
}
