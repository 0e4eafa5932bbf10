package lab

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

func TestTheSharedTableMarksANodeWhereNothingListens(t *testing.T) {
	t.Parallel()
	node := func(name string, backlog int64) KernelCounts {
		ports := []broker.KernelPort{{Port: 9092, Listener: "PLAINTEXT", Backlog: backlog}}
		return KernelCounts{Name: name, Report: broker.KernelReport{Mode: broker.KernelModeFull, Ports: ports}}
	}
	var out strings.Builder
	if err := drawCounts(&cli.Watcher{Env: cli.Env{Stdout: &out}}, []KernelCounts{node("up", 50), node("killed", 0)}, 0); err != nil {
		t.Fatal(err)
	}
	if got := out.String(); !strings.Contains(got, "killed: nothing listens on port 9092\n") || strings.Count(got, "closed") != 1 {
		t.Errorf("the screen does not mark exactly the killed node:\n%s", got)
	}
}
