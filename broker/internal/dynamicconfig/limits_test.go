package dynamicconfig_test

import (
	"slices"
	"testing"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
)

// Java's split drops trailing empty strings, but keeps other empty ones.
func TestPerIPOverridesAllowTrailingCommas(t *testing.T) {
	t.Parallel()
	singleOverride := []dynamicconfig.Override{{Host: "127.0.0.1", Count: 5}}
	for text, want := range map[string][]dynamicconfig.Override{
		"": nil, " ": nil, ",": nil, " , ,": nil,
		"127.0.0.1:5": singleOverride, "127.0.0.1:5,": singleOverride, " 127.0.0.1 : 5 , ": singleOverride,
	} {
		values := dynamicconfig.Merge(nil, nil, map[string]string{dynamicconfig.PerIPOverrides: text})
		if got, err := values.PerIP(); err != nil || !slices.Equal(got, want) {
			t.Errorf("PerIP() of %q = %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{",127.0.0.1:5", "127.0.0.1:5,,127.0.0.2:5"} {
		values := dynamicconfig.Merge(nil, nil, map[string]string{dynamicconfig.PerIPOverrides: text})
		const want = "Error parsing configuration property 'max.connections.per.ip.overrides': Range [0, -1) out of bounds for length 0"
		if _, err := values.PerIP(); err == nil || err.Error() != want {
			t.Errorf("PerIP() of %q = %v, want %s", text, err, want)
		}
	}
}
