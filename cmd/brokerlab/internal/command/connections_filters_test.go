package command

import (
	"strings"
	"testing"
)

func TestADisplayedValueThatIsNotAValidFilterIsRefusedWithAHint(t *testing.T) {
	t.Parallel()
	const versioned, name = " --software apache-kafka-java/4.4.0", "use --software apache-kafka-java"
	server := startWithHistory(t, new(fakeConnections), 0)
	for args, want := range map[string]string{
		"connections close" + versioned:                     name,
		"clients list" + versioned:                          name,
		"connections list --closed --reason wrong_password": "is a cause, not a reason",
	} {
		got := run(t, strings.Fields("brokerlab "+args+" --bootstrap-server "+server)...)
		if got.code == 0 || !strings.Contains(got.errout, want) {
			t.Errorf("%s = exit %d %q, want an error with %q", args, got.code, got.errout, want)
		}
	}
}
