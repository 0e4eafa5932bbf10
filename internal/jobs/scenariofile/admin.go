package scenariofile

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/onsi/ginkgo/v2"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/internal/base/wait"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// adminTime bounds an admin request, and the wait until a broker has applied it.
const adminTime = time.Minute

// adminConns holds the runner's connections to the brokers, and makes the changes that need them.
type adminConns struct {
	plan     *plan.Plan
	live     *netlab.Lab
	nodes    *nodeSet
	reader   *brokerReader
	timeline *timeline // it records the dynamic configs

	byNode map[string]*adminConn // empty if no step needs them
}

// to returns the connection to a node, or nil.
func (ac *adminConns) to(node string) *adminConn { return ac.byNode[node] }

// adminConn is the runner's one connection to a broker. It reconnects at once, to be back before the clients after a restart.
type adminConn struct {
	node   *topology.Node
	fleet  *fleet.Fleet
	client *fleet.Population
	// detour is nil unless clients use the broker's inter-broker listener, and so evict the connection.
	detour *detour
	// settings is nil unless the runner watches what programs change.
	settings *brokerSettings
}

func (ac *adminConns) connect(ctx context.Context) error {
	if !ac.plan.Runner.Connected {
		return nil
	}
	ac.byNode = map[string]*adminConn{}
	return each(ac.plan.Lab.ClientBrokers(), func(name string) error {
		a := &adminConn{node: ac.plan.Lab.NodeNamed(name)}
		group, err := ac.runnerGroup(a.node, a.node.Listeners[0])
		if err != nil {
			return err
		}
		a.fleet, err = fleet.New(adminTime)
		if err != nil {
			return err
		}
		ginkgo.DeferCleanup(a.fleet.Close)
		ac.byNode[name] = a
		a.client = fleet.NewPopulation(a.fleet, 0)
		const retry = 5 * time.Millisecond
		group.Behaviour = fleet.Metadata
		group.Every = ac.plan.KeepAlive(name)
		err = a.client.Connect(fleet.Cohort{
			Group: group, Targets: []fleet.Target{{Name: name, Address: group.Target}}, Reconnect: fleet.Reconnect{Backoff: retry, Max: retry},
		})
		if err == nil {
			err = a.await(ctx)
		}
		if err == nil {
			err = ac.plan.Implemented.Verify(ctx, a, a.node.Config["node.id"])
		}
		if err == nil && ac.plan.WatchesPrograms() {
			err = a.watchSettings(ctx)
		}
		a.detour = ac.detourTo(a.node)
		return err
	})
}

// runnerGroup describes one connection of the runner to a listener.
func (ac *adminConns) runnerGroup(n *topology.Node, l topology.Listener) (fleet.Group, error) {
	subnet, err := ac.live.Subnet(plan.RunnerName)
	from, to := ac.plan.Runner.Route(ac.nodes.located(n.Name))
	return fleet.Group{
		Name: plan.RunnerName, Count: 1, Source: source{subnet, netip.PrefixFrom(from, from.BitLen())}, Target: netip.AddrPortFrom(to, l.Port),
		Protocol: fleet.Protocol(l.Protocol), Username: plan.RunnerName, Password: ac.plan.Runner.Password,
		ClientID: plan.RunnerName,
	}, err
}

// await waits until the connection is up, unless the clients of the inter-broker listener alone keep it out. A client of another
// listener that has taken its slot would be one more than the file allows.
func (a *adminConn) await(ctx context.Context) error {
	if a.detour != nil {
		back, err := a.awaitReturn(ctx)
		if back || err != nil {
			return err
		}
		return a.checkDetour(ctx)
	}
	_, err := a.Request(ctx, kmsg.NewPtrApiVersionsRequest())
	return err
}

// Request implements [kmsg.Requestor], with versions that every supported broker has.
func (a *adminConn) Request(ctx context.Context, req kmsg.Request) (resp kmsg.Response, err error) {
	req.SetVersion(min(req.MaxVersion(), 1))
	ok, stopped := wait.Poll(ctx, adminTime, func() (bool, error) {
		via, unreachable := a.route(ctx)
		if unreachable != nil && err != nil {
			return false, fmt.Errorf("the response was lost, so the change may have been applied: %w", unreachable)
		}
		if unreachable != nil {
			return false, unreachable
		}
		resp, err = via.Call(ctx, 0, req)
		return err == nil, nil
	})
	if !ok {
		return nil, fmt.Errorf("send %s to %s: %w", kmsg.NameForKey(req.Key()), a.node.Name, cmp.Or(stopped, err))
	}
	return resp, nil
}

// applied waits until the broker reports a change. Kafka responds to a change before its brokers have applied it.
func (a *adminConn) applied(ctx context.Context, has func() (bool, error)) error {
	ok, err := wait.Poll(ctx, adminTime, has)
	if err == nil && !ok {
		err = fmt.Errorf("%s has not applied the change within %v", a.node.Name, adminTime)
	}
	return err
}

// changeClusters makes a change at one running broker of each cluster, and waits until all running brokers have it.
func (ac *adminConns) changeClusters(
	ctx context.Context, change func(*adminConn) error, has func(*adminConn) (bool, error),
) error {
	running := slices.DeleteFunc(ac.plan.Lab.ClientBrokers(), ac.nodes.isStopped)
	if len(running) == 0 {
		return errors.New("no broker is running")
	}
	changed := map[string]bool{}
	return each(running, func(name string) error {
		a := ac.byNode[name]
		if !changed[a.node.ClusterName()] {
			changed[a.node.ClusterName()] = true
			if err := change(a); err != nil {
				return err
			}
		}
		return a.applied(ctx, func() (bool, error) { return has(a) })
	})
}
