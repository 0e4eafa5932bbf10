package broker_test

import (
	"testing"

	"github.com/brokerlab/brokerlab/broker"
)

func TestIneffectivePropertiesTellUnknownKeysAndSuggestKnownOnes(t *testing.T) {
	const prefix = "listener.name.plaintext."
	for key, want := range map[string]broker.IneffectiveProperty{
		"max.conections":                     {IsUnknown: true, Suggestion: "max.connections"},
		prefix + "max.conections":            {IsUnknown: true, Suggestion: prefix + "max.connections"},
		"acme.plugin.colour":                 {IsUnknown: true},
		"listener.name.gone.max.connections": {},
	} {
		got := broker.IneffectiveProperties(map[string]string{key: "1"}, nil, func(string) string { return "here" })[key]
		if want.Warning = got.Warning; got != want || got.Warning == "" {
			t.Errorf("IneffectiveProperties(%s) = %+v, want %+v with a warning", key, got, want)
		}
	}
}
