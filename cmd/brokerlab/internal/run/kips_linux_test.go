package run

import (
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

func TestTheKIPsThatTheTargetIsNotKnownToHaveAreRefused(t *testing.T) {
	all := []string{"KIP-1015", "kip-1276", "kip-1324", "kip-1329", "limits"}
	for target, want := range map[stage.Product][]string{
		{}:               nil,
		{Kafka: "4.4.0"}: {"KIP-1015", "KIP-1324", "KIP-1329"},
		{Kafka: "4.3.0"}: {"KIP-1015", "KIP-1276", "KIP-1324", "KIP-1329"},
		{Kafka: "4.4.0", Implements: "kip-1015,kip-1329=95"}: {"KIP-1324"},
	} {
		var refused []string
		for _, name := range all {
			if checkKIPs(target, []string{"acl", name}) != nil {
				refused = append(refused, strings.ToUpper(name))
			}
		}
		if !slices.Equal(refused, want) {
			t.Errorf("checkKIPs(%+v) refuses %q, want %q", target, refused, want)
		}
	}
}

func TestALabelFilterNamesTheKIPsThatItDoesNotNegate(t *testing.T) {
	for filter, isRefused := range map[string]bool{
		"kip-1276 || kip-1015": true, "(kip-1015)": true, "!long && kip-1015": true,
		"limits && !kip-1015": false, "! (kip-1324 || kip-1015)": false, "": false,
	} {
		if err := checkKIPs(stage.Product{Kafka: "4.4.0"}, labelsOf(filter)); (err != nil) != isRefused {
			t.Errorf("checkKIPs(%q) = %v, want an error: %t", filter, err, isRefused)
		}
	}
}
