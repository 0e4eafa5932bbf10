package condition

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
)

// Percentiles are whole parts per million, so that a rank has no rounding error.
const (
	million    = 1_000_000
	onePercent = million / 100
)

// PercentilePattern is a regular expression for what follows a latency and a dot, such as p99.9.
const PercentilePattern = `p[1-9]?\d(\.\d{1,4})?`

var (
	validPercentile = regexp.MustCompile(`^` + PercentilePattern + `$`)
	likePercentile  = regexp.MustCompile(`([^.]+)\.(p\d[\d.,]*)$`)
)

// percentile returns another percentile of the latency m.
func (m *Metric) percentile(suffix string, perMillion int) Metric {
	p := *m
	p.Name = string(m.Family) + "." + suffix
	p.Percent, p.PerMillion = perMillion/onePercent, perMillion
	return p
}

// withPercentile returns a scope whose latencies also have the percentile that name ends with, if it ends with one.
func (s *Scope) withPercentile(name string) (*Scope, error) {
	match := likePercentile.FindStringSubmatch(name)
	if len(match) == 0 || slices.ContainsFunc(s.Metrics, func(m Metric) bool { return m.Name == match[0] }) {
		return s, nil
	}
	latency := Family(match[1])
	suffix := match[2]
	if !s.AnyPercentile {
		if slices.ContainsFunc(s.Metrics, func(m Metric) bool { return m.IsLatency() && m.Is(latency) }) {
			return nil, fmt.Errorf("%.100s is not recorded: use .p50, .p90, .p99 or .max", name)
		}
		return s, nil
	}
	percent, _ := strconv.ParseFloat(suffix[1:], 64) // 0 if it is not a number
	if percent == 0 || !validPercentile.MatchString(suffix) {
		return nil, fmt.Errorf("invalid percentile %.100q: want one above p0 and below p100 with at most four decimals, such as p99.9, or max", suffix)
	}
	wider := *s
	wider.Metrics = slices.Clone(s.Metrics)
	for _, m := range s.Metrics {
		if m.PerMillion == million { // each latency has one maximum
			wider.Metrics = append(wider.Metrics, m.percentile(suffix, int(math.Round(percent*onePercent))))
		}
	}
	return &wider, nil
}

// rankOf returns which of n sorted samples is a percentile, from 1.
func rankOf(perMillion, n int) int {
	return max(1, int((int64(n)*int64(perMillion)+million-1)/million))
}

// TooFewSamples reports whether n samples cannot tell the percentile m from their maximum.
func (m *Metric) TooFewSamples(n int) bool {
	return m.PerMillion < million && rankOf(m.PerMillion, n) == n
}
