package condition

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/agnivade/levenshtein"
)

// Scope is the names that conditions may use.
type Scope struct {
	Metrics []Metric // [Metrics], and the caller's own
	Groups  []string // of clients
	Nodes   []string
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
	prefixes := map[Prefix][]string{GroupPrefix: s.Groups, NodePrefix: s.Nodes}
	var plain, prefixed []string
	for _, m := range s.Metrics {
		if m.Name == name {
			return Condition{Metric: m}, nil
		}
		plain = append(plain, m.Name)
	}
	for _, m := range s.Metrics {
		for _, p := range prefixes[m.Prefix] {
			if p+"."+m.Name == name {
				return Condition{Metric: m, Prefix: p}, nil
			}
			prefixed = append(prefixed, p+"."+m.Name)
		}
	}
	if slices.ContainsFunc(s.Metrics, func(m Metric) bool { return m.Latency != "" && strings.HasSuffix("."+name, "."+m.Latency) }) {
		return Condition{}, fmt.Errorf("%s needs .p50, .p90, .p99 or .max (example: %s.p99)", name, name)
	}
	if near := nearest(name, slices.Concat(plain, prefixed)); near != "" {
		return Condition{}, Unknown("metric", name, []string{near})
	}
	for _, m := range s.Metrics {
		if p, ok := strings.CutSuffix(name, "."+m.Name); ok {
			return Condition{}, wrongPrefix(&m, p, prefixes[m.Prefix])
		}
	}
	return Condition{}, Unknown("metric", name, plain)
}

func wrongPrefix(m *Metric, prefix string, known []string) error {
	switch {
	case len(known) == 0:
		return fmt.Errorf("%s takes no prefix here: remove %q", m.Name, prefix+".")
	case m.Prefix == GroupPrefix:
		return Unknown("client group", prefix, known)
	}
	return Unknown("node", prefix, known)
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
	const maxLength, maxErrors = 200, 3
	if len(name) > maxLength {
		return ""
	}
	best, least := "", min(maxErrors, len(name)/2)+1
	for _, k := range known {
		if d := levenshtein.ComputeDistance(strings.ToLower(name), strings.ToLower(k)); d < least {
			best, least = k, d
		}
	}
	return best
}
