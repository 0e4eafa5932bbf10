package condition

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// Scope is the names that conditions may use.
type Scope struct {
	Metrics []Metric // [Metrics], and the caller's own
	Groups  []string // of clients
	Nodes   []string
	Subnets []string
	// AnyPercentile is set if the caller keeps all samples of its latencies.
	AnyPercentile bool
}

// operatorChars end the name of a metric.
const operatorChars = "<>=!"

// Parse reads "METRIC OP VALUE", "METRIC: OP VALUE" or "METRIC: VALUE". Spaces are optional.
func (s *Scope) Parse(text string) (Condition, error) {
	i := strings.IndexAny(text, operatorChars+":")
	if i < 0 {
		return Condition{}, errors.New("want METRIC OP VALUE with one of < <= > >= = !=, in quotes so that the shell leaves it alone " +
			"(example: 'admission.p99<10s')")
	}
	return s.ParsePair(text[:i], strings.TrimPrefix(text[i:], ":"))
}

// ParsePair reads a metric with its optional prefix, and "OP VALUE". A value without an operator means equality.
func (s *Scope) ParsePair(metric, value string) (Condition, error) {
	c, err := s.Lookup(metric)
	if err != nil {
		return Condition{}, err
	}
	value = strings.TrimSpace(value)
	operand := strings.TrimLeft(value, operatorChars)
	switch op := Op(value[:len(value)-len(operand)]); op {
	case "", "==":
		c.Op = Equal
	case Less, LessOrEqual, Greater, GreaterOrEqual, Equal, NotEqual:
		c.Op = op
	default:
		return Condition{}, fmt.Errorf("invalid operator %q: use < <= > >= = or !=", op)
	}
	c.operand = strings.TrimSpace(operand)
	if strings.HasSuffix(c.operand, "%") {
		if !c.Metric.HasShare {
			return Condition{}, s.noShare(c.Metric.Name)
		}
		c.Metric.Unit = Share
	}
	if c.Metric.Names != nil && c.operand != "" && !strings.ContainsAny(c.operand[:1], "-0123456789") {
		err = c.parseName()
	} else {
		c.Value, err = c.Metric.Unit.Parse(c.operand)
	}
	if err != nil {
		return Condition{}, err
	}
	return c, nil
}

// noShare is the error for a percentage of a metric that has no total.
func (s *Scope) noShare(metric string) error {
	var parts []string
	for _, m := range s.Metrics {
		if m.HasShare {
			parts = append(parts, m.Name)
		}
	}
	if len(parts) == 0 {
		return fmt.Errorf("%s cannot be a percentage here: give an absolute value", metric)
	}
	return fmt.Errorf("%s cannot be a percentage; these metrics can: %s", metric, strings.Join(parts, ", "))
}

func (c *Condition) parseName() error {
	c.Name = strings.ToLower(c.operand)
	known := slices.ContainsFunc(c.Metric.Names, func(pattern string) bool {
		ok, err := path.Match(pattern, c.Name)
		return ok && err == nil
	})
	switch {
	case !known:
		return Unknown(c.Metric.Name, c.operand, c.Metric.Names)
	case c.Op != Equal && c.Op != NotEqual:
		return fmt.Errorf("%s is a name: compare it with = or !=", c.operand)
	}
	return nil
}

// Lookup finds a metric and its prefix, and returns a condition without operator and value. A reader of files calls it before
// [Scope.ParsePair] to tell an error in a key from one in its value.
func (s *Scope) Lookup(name string) (Condition, error) {
	name = strings.TrimSpace(name)
	wider, err := s.withPercentile(name)
	if err != nil {
		return Condition{}, err
	}
	return wider.lookup(name)
}

func (s *Scope) lookup(name string) (Condition, error) {
	prefixes := map[Prefix][]string{GroupPrefix: s.Groups, NodePrefix: s.Nodes, SubnetPrefix: s.Subnets}
	var plain, prefixed []string
	for _, m := range s.Metrics {
		switch {
		case m.Name == name && m.Prefix == SubnetPrefix:
			return Condition{}, s.wrongPrefix(name, "", prefixes)
		case m.Name == name:
			return Condition{Metric: m}, nil
		case m.Prefix == SubnetPrefix:
			plain = append(plain, "SUBNET."+m.Name)
		default:
			plain = append(plain, m.Name)
		}
	}
	for _, m := range s.Metrics {
		if p, ok := strings.CutSuffix(name, "."+m.Name); ok && slices.Contains(prefixes[m.Prefix], p) {
			return Condition{Metric: m, Prefix: p}, nil
		}
	}
	for _, m := range s.Metrics {
		for _, p := range prefixes[m.Prefix] {
			prefixed = append(prefixed, p+"."+m.Name)
		}
	}
	lacksPercentile := func(m Metric) bool { return m.IsLatency() && strings.HasSuffix("."+name, "."+string(m.Family)) }
	if slices.ContainsFunc(s.Metrics, lacksPercentile) {
		return Condition{}, fmt.Errorf("%s needs a percentile or .max (example: %s.p99)", name, name)
	}
	if near := nearest(name, slices.Concat(plain, prefixed)); near != "" {
		return Condition{}, Unknown("metric", name, []string{near})
	}
	for _, m := range s.Metrics {
		if p, ok := strings.CutSuffix(name, "."+m.Name); ok {
			return Condition{}, s.wrongPrefix(m.Name, p, prefixes)
		}
	}
	return Condition{}, Unknown("metric", name, plain)
}

// wrongPrefix is the error for a prefix, or the lack of one, that no metric of this name takes.
func (s *Scope) wrongPrefix(metric, prefix string, prefixes map[Prefix][]string) error {
	var kinds, known []string
	for _, m := range s.Metrics {
		if m.Name == metric && len(prefixes[m.Prefix]) > 0 {
			kinds = append(kinds, map[Prefix]string{GroupPrefix: "client group", NodePrefix: "node", SubnetPrefix: "subnet"}[m.Prefix])
			known = append(known, prefixes[m.Prefix]...)
		}
	}
	ofSubnet := s.Metrics[slices.IndexFunc(s.Metrics, func(m Metric) bool { return m.Name == metric })].Prefix == SubnetPrefix
	switch {
	case len(known) == 0 && ofSubnet:
		return fmt.Errorf("%s is measured in a subnet, and there is none", metric)
	case len(known) == 0:
		return fmt.Errorf("%s takes no prefix here: remove %q", metric, prefix+".")
	case prefix == "":
		return fmt.Errorf("%s needs the name of a subnet (example: %s.%[1]s)", metric, known[0])
	}
	return Unknown(strings.Join(kinds, " or "), prefix, known)
}

// Unknown is the error for a name that is not among known. It suggests the nearest one, or lists all where none is near.
func Unknown(kind, name string, known []string) error {
	if near := nearest(name, known); near != "" {
		return fmt.Errorf("unknown %s %.100q; did you mean %s?", kind, name, near)
	}
	return fmt.Errorf("unknown %s %.100q; use one of %s", kind, name, strings.Join(known, ", "))
}

// nearest is the known name that a few typing errors make name of, or "".
func nearest(name string, known []string) string {
	const maxErrors = 3
	return textfmt.NearestFold(name, known, min(maxErrors, len(name)/2))
}

// KeyError is a problem with one key of a map, so that the caller can add the key's place in its file.
type KeyError struct {
	error
	Key string
}

// KeyErrorf returns a [KeyError].
func KeyErrorf(key, format string, args ...any) error {
	return &KeyError{fmt.Errorf(format, args...), key}
}
