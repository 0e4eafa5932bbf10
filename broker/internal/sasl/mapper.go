package sasl

import "github.com/brokerlab/brokerlab/internal/principal"

// Mapper is a listener's ssl.principal.mapping.rules in the type that the broker's exported configuration has.
type Mapper struct{ *principal.Rules }

// ParseRules is [principal.ParseRules] for a [Mapper].
func ParseRules(text string) (*Mapper, error) {
	rules, err := principal.ParseRules(text)
	if err != nil {
		return nil, err
	}
	return &Mapper{rules}, nil
}
