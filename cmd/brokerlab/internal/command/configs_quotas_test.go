package command

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

func TestAQuotaThatIsNotEnforcedIsStoredOnlyWithConsent(t *testing.T) {
	t.Parallel()
	const consent = "brokerlab.allow.unenforced.quotas"
	start := func(properties ...string) string {
		return admintest.Real(t, append(properties, "listeners=PLAINTEXT://127.0.0.1:0")).Addr("PLAINTEXT").String()
	}
	strict, lenient := start(), start(consent+"=true")
	for _, c := range []struct {
		server, change string
		code           int
		isStored       bool
	}{
		{strict, "--add-config request_percentage=5,producer_byte_rate=9", 1, false},
		{strict, "--add-config controller_mutation_rate=1", 1, false},
		{strict, "--add-config producer_byte_rate=1,consumer_byte_rate=1", 0, true},
		{lenient, "--add-config request_percentage=5,controller_mutation_rate=1", 0, true},
		{lenient, "--delete-config request_percentage,controller_mutation_rate", 0, false},
	} {
		configs := "brokerlab configs --user alice --bootstrap-server " + c.server
		got := run(t, strings.Fields(configs+" --alter "+c.change)...)
		if got.code != c.code || strings.Contains(got.errout, consent) != (c.code != 0) {
			t.Errorf("configs %s = %+v, want exit %d, and the consent named in a refusal", c.change, got, c.code)
		}
		if described := run(t, strings.Fields(configs+" --describe")...); strings.Contains(described.out, "=") != c.isStored {
			t.Errorf("after %s: configs --describe = %+v, want a quota: %v", c.change, described, c.isStored)
		}
	}
}
