// Package configset parses the broker configs that a command gets as KEY=VALUE, and expands them into runs. If keys are
// given with several values, there is one run for each combination of the values, so that they can be compared. A key
// with a single value applies to all runs.
package configset

import (
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// Hidden stands for the value of a secret.
const Hidden = "[hidden]"

// Config is a broker config and its value.
type Config struct {
	Key, Value string
	IsSecret   bool // the value is a secret, whatever its key and its text suggest
}

// String is c as KEY=VALUE.
func (c Config) String() string { return c.Key + "=" + c.Value }

// Shown is c without the value of a secret. A config that Kafka does not know may be a plugin's, so its name decides.
func (c Config) Shown() Config {
	described, known := kafkaconfig.Resolve(c.Key)
	namedAsSecret := !known && (configpush.Sensitive(c.Key, 0) || serverconfig.HasJoinedSecret(c.String()))
	holdsSecret := configpush.SensitiveValue(c.String()) || serverconfig.HasJoinedSecret(c.Value)
	isSecretKey := described.Sensitive() || namedAsSecret
	if c.IsSecret || isSecretKey || holdsSecret {
		c.Value = Hidden
	}
	return c
}

// Set is the configs of a command line, in its order.
type Set []Config

// Parse reads the values of --set.
func Parse(texts []string) (Set, error) {
	var set Set
	for i, text := range texts {
		key, value, ok := javaprops.CutOverride(text)
		if !ok {
			return nil, fmt.Errorf("--set number %d: expected KEY=VALUE (example: max.connection.creation.rate=200)", i+1)
		}
		if value == Hidden {
			return nil, fmt.Errorf("--set %s: %s stands for a secret that was not printed: put in its value", key, Hidden)
		}
		set = append(set, Config{Key: key, Value: value})
	}
	if err := CheckRuns("--set", set); err != nil {
		return nil, err
	}
	return set, nil
}

// MaxRuns is the limit on the runs of one file or target that repeated keys give.
const MaxRuns = 1000

// CheckRuns refuses sets whose values have more than [MaxRuns] combinations together. flags names them in the error.
func CheckRuns(flags string, sets ...Set) error {
	runs := 1
	var repeated []string
	for _, s := range sets {
		for _, key := range s.keys() {
			values := len(s.choices(key))
			if values == 1 {
				continue
			}
			runs *= values
			repeated = append(repeated, fmt.Sprintf("%d of %s", values, key))
			if runs > MaxRuns {
				return fmt.Errorf("%s: each combination of values is a run, and %s give %d (limit: %d): compare fewer values",
					flags, strings.Join(repeated, ", "), runs, MaxRuns)
			}
		}
	}
	return nil
}

// String is the configs as KEY=VALUE, separated by commas.
func (s Set) String() string {
	texts := make([]string, len(s))
	for i, c := range s {
		texts[i] = c.String()
	}
	return strings.Join(texts, ", ")
}

// Map returns the configs as a map, which is never nil. If a key is repeated, its last value wins.
func (s Set) Map() map[string]string {
	values := map[string]string{}
	for _, c := range s {
		values[c.Key] = c.Value
	}
	return values
}

// Shown is s without the values of secrets.
func (s Set) Shown() Set {
	shown := make(Set, len(s))
	for i, c := range s {
		shown[i] = c.Shown()
	}
	return shown
}

// Last keeps only the last value of each key.
func (s Set) Last() Set {
	values := s.Map()
	var last Set
	for _, key := range s.keys() {
		last = append(last, Config{Key: key, Value: values[key]})
	}
	return last
}

func (s Set) keys() []string {
	var keys []string
	for _, c := range s {
		if !slices.Contains(keys, c.Key) {
			keys = append(keys, c.Key)
		}
	}
	return keys
}

// choices are the different values of a key.
func (s Set) choices(key string) Set {
	var choices Set
	for _, c := range s {
		if c.Key == key && !slices.Contains(choices, c) {
			choices = append(choices, c)
		}
	}
	return choices
}

// Run is the configs of one run.
type Run struct {
	Configs Set // each key once
	// Label tells the run from the others: it has the compared keys. A secret is numbered, as in [hidden]#2.
	Label Set
}

// Runs returns a run for each combination of values; the last key changes fastest. An empty set has one run.
// The set must have passed [CheckRuns].
func (s Set) Runs() []Run {
	runs := []Run{{}}
	for _, key := range s.keys() {
		choices := s.choices(key)
		var longer []Run
		for _, run := range runs {
			for i := range choices {
				longer = append(longer, run.with(choices, i))
			}
		}
		runs = longer
	}
	return runs
}

// with returns a copy of r that has the i-th value of a key.
func (r Run) with(choices Set, i int) Run {
	r.Configs = append(slices.Clone(r.Configs), choices[i])
	if len(choices) == 1 {
		return r
	}
	label := choices[i].Shown()
	if label.Value == Hidden {
		label.Value = fmt.Sprintf("%s#%d", Hidden, i+1)
	}
	r.Label = append(slices.Clone(r.Label), label)
	return r
}
