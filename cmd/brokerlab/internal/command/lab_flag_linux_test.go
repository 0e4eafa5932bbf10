package command

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

func TestEveryCommandWithBootstrapServerAlsoTakesALab(t *testing.T) {
	found := 0
	var walk func(c *cobra.Command)
	walk = func(c *cobra.Command) {
		if c.Flag("bootstrap-server") != nil {
			found++
			if c.Flag("lab") == nil || c.Flag("lab").Hidden {
				t.Errorf("%s has --bootstrap-server, but no --lab", c.CommandPath())
			}
		}
		for _, sub := range c.Commands() {
			walk(sub)
		}
	}
	walk(newRoot(cli.Env{}, "brokerlab"))
	if found < 30 {
		t.Errorf("%d commands have --bootstrap-server, want the whole tree", found)
	}
}

func TestAMissingLabExitsWithTwoAndPrintsNoResult(t *testing.T) {
	for _, line := range []string{"acls lint", "acls --list", "features describe", "cluster show", "kernel reconcile"} {
		if got := run(t, strings.Fields("brokerlab "+line+" --lab no-such-lab")...); got.code != 2 || got.out != "" {
			t.Errorf("%s = %+v, want exit status 2 and no result", line, got)
		}
	}
}

func TestFiltersOfTheDefaultListNeedNoOtherFlag(t *testing.T) {
	l := new(fakeConnections)
	c := admintest.Start(t, l.broker(1))
	got := run(t, "brokerlab", "connections", "list", "--bootstrap-server", c.Addr(0), "--software", "kgo", "--client-address", "10.0.0.0/8")
	req, ok := l.lastRequest.(*protocol.DescribeConnectionsRequest)
	if got.code != 0 || !strings.HasPrefix(got.out, "CONNECTION-ID") || !ok || !strings.Contains(string(req.AppendTo(nil)), "10.0.0.0/8") {
		t.Errorf("list = %+v after %T, want the default table from a request with the filters", got, l.lastRequest)
	}
}

func TestAnEmptyNodeSelectsNoBroker(t *testing.T) {
	c := admintest.Start(t, fixedBroker(1))
	if got := run(t, "brokerlab", "connections", "close", "--all", "--yes", "--node=", "--bootstrap-server", c.Addr(0)); got.code != 2 || got.out != "" {
		t.Errorf("close with an empty --node = %+v, want exit status 2", got)
	}
}
