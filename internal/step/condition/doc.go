// Package condition parses and evaluates thresholds such as admission.p99<10s.
//
// A command line gives a condition as one string ([Scope.Parse]). A YAML file gives the metric as a key and "OP VALUE" as its value
// ([Scope.ParsePair]). There is no expression language. The caller measures the metric and passes an [Observation] to
// [Condition.Check].
//
// An observation is an interval, because some measurements are only bounds: a client that is still waiting has waited at least so
// long. A condition passes if it holds for the whole interval and fails if it holds for none of it. Otherwise it is not measured.
package condition
