package labrun

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/labfeed"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestAListenerIsFullAtEveryLimitThatBlocksIt(t *testing.T) {
	listeners := []topology.Listener{
		{Name: "FIRST", Protocol: "PLAINTEXT", Port: 1}, {Name: "PLAIN", Protocol: "PLAINTEXT", Port: 2}, {Name: "SSL", Protocol: "SSL", Port: 3},
	}
	// Each broker has accepted four sockets on SSL. With a limit of three, one of them is held and has no slot.
	for configs, want := range map[string]string{
		"max.connections=5":                                     "",
		"max.connections=4":                                     "PLAIN:max.connections=4 SSL:max.connections=4",
		"max.ssl.connections=3":                                 "SSL:max.ssl.connections=3",
		"max.connections=4 inter.broker.listener.name=SSL":      "FIRST:max.connections=4 PLAIN:max.connections=4",
		"max.connections=4 max.ssl.connections=3":               "SSL:max.ssl.connections=3",
		"max.connections=4 listener.name.ssl.max.connections=3": "SSL:max.connections=3",
		"max.connections=3 max.ssl.connections=3":               "PLAIN:max.connections=3 SSL:max.connections=3",
	} {
		r := reading{node: &netlab.Node{Node: topology.Node{Kind: topology.Broker, Listeners: listeners, Config: map[string]string{}}}}
		for config := range strings.FieldsSeq(configs) {
			key, value, _ := strings.Cut(config, "=")
			r.node.Config[key] = value
		}
		for range 4 {
			r.listing.Rows = append(r.listing.Rows, kafkalist.Row{Local: netip.MustParseAddrPort("127.0.0.1:3")})
		}
		r.add(labfeed.State{})
		var full []string
		for _, l := range r.broker().Listeners {
			if l.Full != "" {
				full = append(full, l.Name+":"+l.Full)
			}
		}
		if got := strings.Join(full, " "); got != want {
			t.Errorf("with %s, the full listeners are %q, want %q", configs, got, want)
		}
	}
}
