package observe

import (
	"context"
	"fmt"
	"time"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// Pusher holds the configurations that one client has pushed to one broker. Clients that the broker cannot tell apart
// share a Pusher.
type Pusher struct {
	Node int32
	Now  int64 // in Unix milliseconds: the time on the broker's clock at which the broker responded
	*protocol.DescribeClientConfigsResponseClient
}

// Ambiguous reports whether the clients have pushed different configurations.
func (p *Pusher) Ambiguous() bool { return len(p.Configurations) > 1 }

// Latest returns the most recently pushed configuration. A broker always keeps at least one, but if there is none,
// Latest returns an empty configuration.
func (p *Pusher) Latest() *protocol.DescribeClientConfigsResponseConfiguration {
	if len(p.Configurations) == 0 {
		return &protocol.DescribeClientConfigsResponseConfiguration{}
	}
	return &p.Configurations[0]
}

// MayLackCurrent reports whether the broker has dropped configurations that may still be in use. That is so if there are
// more connections than kept configurations, or if their number is unknown. Otherwise the client was only reconfigured often.
func (p *Pusher) MayLackCurrent() bool {
	return p.More > 0 && (p.Connections < 0 || int(p.Connections) > len(p.Configurations))
}

// Pushed holds the configurations that clients have pushed, indexed by client.
type Pushed map[pushKey]Pusher

// pushKey holds the attributes by which a broker identifies a client, because a push carries no ID of its sender.
type pushKey struct {
	node                                                  int32
	principal, address, clientID, listener, name, version string
}

// ReadPushed requests the configurations that clients have pushed. These only supplement the connection list, so errors
// are ignored: a broker that stores no pushes or does not support the request adds nothing. listErr is the error of the
// preceding list request. Brokers for which that request failed are skipped.
func ReadPushed(ctx context.Context, cl *admin.Client, filter admin.DescribeFilter, listErr error) Pushed {
	var responses []*protocol.DescribeClientConfigsResponse
	_ = target.FollowUp(ctx, cl, filter.Nodes, listErr, func(nodes []int32) (err error) {
		responses, err = cl.DescribeClientConfigs(ctx, admin.ClientConfigsFilter{
			Principal: filter.Principal, Address: filter.Address, Listener: filter.Listener, Software: withoutVersion(filter.Software), Nodes: nodes,
		})
		return err
	})
	return indexPushed(responses)
}

// indexPushed indexes the pushed configurations in the responses by broker and client.
func indexPushed(responses []*protocol.DescribeClientConfigsResponse) Pushed {
	pushed := Pushed{}
	for _, resp := range responses {
		for i := range resp.Clients {
			c := &resp.Clients[i]
			key := pushKey{
				node: resp.NodeID, principal: c.Principal, address: c.ClientAddress, clientID: c.ClientID,
				listener: c.ListenerName, name: c.SoftwareName, version: c.SoftwareVersion,
			}
			pushed[key] = Pusher{Node: resp.NodeID, Now: resp.Time, DescribeClientConfigsResponseClient: c}
		}
	}
	return pushed
}

// Lookup returns the configuration that the client of connection r has pushed, or nil. If a configuration was pushed
// over r itself, Lookup returns that configuration and exact is true. Otherwise config is the client's latest
// configuration.
func (pushed Pushed) Lookup(r *Row) (pusher *Pusher, config *protocol.DescribeClientConfigsResponseConfiguration, exact bool) {
	p, ok := pushed[pushKey{
		r.NodeID, configpush.Printable(r.Principal), r.ClientAddress, configpush.Printable(r.Client()), r.ListenerName,
		configpush.Printable(r.SoftwareName), configpush.Printable(r.SoftwareVersion),
	}]
	if !ok || len(p.Configurations) == 0 {
		return nil, nil, false
	}
	for i := range p.Configurations {
		if config := &p.Configurations[i]; config.ConnectionID == r.ConnectionID {
			return &p, config, true
		}
	}
	return &p, p.Latest(), false
}

// Text describes the pushed configuration of a connection's client for display. It returns "" if there is none.
func (pushed Pushed) Text(r *Row) string {
	p, config, exact := pushed.Lookup(r)
	switch {
	case p == nil:
		return ""
	case !exact && p.Ambiguous():
		total := len(p.Configurations) + int(p.More) // More counts configurations that the broker has dropped
		return fmt.Sprintf("AMBIGUOUS: one of %s, see brokerlab clients show", textfmt.Plural(total, "configuration"))
	}
	via := "over another connection of this client"
	if exact {
		via = "over this connection"
	}
	size := uint64(max(config.Bytes, 0))
	age := time.Duration(p.Now-config.LastPushed) * time.Millisecond
	return fmt.Sprintf("%s pushed %s ago %s", textfmt.Bytes(size), textfmt.Age(age), via)
}
