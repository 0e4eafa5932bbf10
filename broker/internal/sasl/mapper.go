package sasl

import "github.com/brokerlab/brokerlab/internal/kafka/principal"

// Mapper holds a listener's parsed ssl.principal.mapping.rules. The broker's exported configuration uses this type for
// the rules.
type Mapper struct{ *principal.Rules }

// ParseRules is [principal.ParseRules] for a [Mapper].
func ParseRules(text string) (*Mapper, error) {
	rules, err := principal.ParseRules(text)
	if err != nil {
		return nil, err
	}
	return &Mapper{rules}, nil
}
