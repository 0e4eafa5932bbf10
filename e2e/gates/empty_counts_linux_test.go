package gates

import (
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func TestACountOfNothingPassesOnlyIfNothingHadToHappen(t *testing.T) {
	t.Parallel()
	const (
		rareProducer = harness.StandardLab + "clients: {a: {count: 1, behaviour: produce, topic: t, every: 1h}}\n"
		firstRecord  = "{connect: a, until: {records: 1}, timeout: 2m}"
		staysQuiet   = "{for: 100ms, assert: {dc.kernel.established: 0, dc.kernel.attempts: '< 20'}}"
	)
	for name, c := range map[string]struct {
		file stepList
		want int
	}{
		"no record was due": {
			stepList{rareProducer, []string{firstRecord, "{for: 100ms, assert: {connected: 1, records: 0}}"}}, 2,
		},
		"no client had to connect": {
			stepList{rareProducer, []string{firstRecord, "{for: 100ms, assert: {connected: 1, refused: 0}}"}}, 0,
		},
		"a program has never connected": {
			stepList{harness.StandardLab, []string{"{exec: {in: dc, cmd: 'true'}}", staysQuiet}}, 2,
		},
		"a program does not connect again": {
			stepList{harness.StandardLab, []string{
				"{exec: {in: dc, cmd: [bash, -c, ': </dev/tcp/broker1/9092']}, until: {dc.kernel.established: 0}}",
				staysQuiet,
			}}, 0,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if code, r := c.file.run(t); code != c.want {
				t.Errorf("run = exit %d with %q, want %d", code, r.Scenarios[0].Message, c.want)
			}
		})
	}
}
