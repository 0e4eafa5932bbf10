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

	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// adminTime bounds an admin request, and the wait until a broker has applied it.
const adminTime = time.Minute

// adminConn is the runner's one connection to a broker. It reconnects at once, to be back before the clients after a restart.
type adminConn struct {
	node  *topology.Node
	fleet *fleet.Fleet
}

func (r *run) connectAdmins(ctx context.Context) error {
	if !r.own.connected {
		return nil
	}
	subnet, err := r.live.Subnet(runnerName)
	if err != nil {
		return err
	}
	r.admins = map[string]*adminConn{}
	return each(r.lab.ClientBrokers(), func(name string) error {
		a := &adminConn{node: r.lab.NodeNamed(name)}
		if a.fleet, err = fleet.New(adminTime); err != nil {
			return err
		}
		ginkgo.DeferCleanup(a.fleet.Close)
		r.admins[name] = a
		from, to := r.own.route(a.node)
		l := a.node.Listeners[0]
		const retry, keepAlive = 5 * time.Millisecond, 250 * time.Millisecond
		err = fleet.NewPopulation(a.fleet, 0).Connect(fleet.Cohort{
			Targets: []fleet.Target{{Address: netip.AddrPortFrom(to, l.Port)}}, Reconnect: fleet.Reconnect{Backoff: retry, Max: retry},
			Group: fleet.Group{
				Name: runnerName, Count: 1, Source: source{subnet, netip.PrefixFrom(from, from.BitLen())}, Protocol: fleet.Protocol(l.Protocol),
				Username: runnerName, Password: r.own.password, ClientID: runnerName, Behaviour: fleet.Metadata, Every: keepAlive,
			},
		})
		if err != nil {
			return err
		}
		return a.await(ctx)
	})
}

// await waits until the connection is up.
func (a *adminConn) await(ctx context.Context) error {
	_, err := a.Request(ctx, kmsg.NewPtrApiVersionsRequest())
	return err
}

// Request implements [kmsg.Requestor], with versions that every supported broker has.
func (a *adminConn) Request(ctx context.Context, req kmsg.Request) (resp kmsg.Response, err error) {
	req.SetVersion(min(req.MaxVersion(), 1))
	ok, interrupted := poll(ctx, adminTime, func() (bool, error) {
		resp, err = a.fleet.Call(ctx, 0, req)
		return err == nil, nil
	})
	if !ok {
		return nil, fmt.Errorf("send %s to %s: %w", kmsg.NameForKey(req.Key()), a.node.Name, cmp.Or(interrupted, err))
	}
	return resp, nil
}

// applied waits until the broker reports a change. Kafka responds to a change before its brokers have applied it.
func (a *adminConn) applied(ctx context.Context, has func() (bool, error)) error {
	ok, err := poll(ctx, adminTime, has)
	if err == nil && !ok {
		err = fmt.Errorf("%s has not applied the change within %v", a.node.Name, adminTime)
	}
	return err
}

// changeClusters makes a change at one running broker of each cluster, and waits until all running brokers have it.
func (r *run) changeClusters(ctx context.Context, change func(*adminConn) error, has func(*adminConn) (bool, error)) error {
	running := slices.DeleteFunc(r.lab.ClientBrokers(), func(name string) bool { return r.stopped[name] })
	if len(running) == 0 {
		return errors.New("no broker is running")
	}
	changed := map[string]bool{}
	return each(running, func(name string) error {
		a := r.admins[name]
		if !changed[a.node.ClusterName()] {
			changed[a.node.ClusterName()] = true
			if err := change(a); err != nil {
				return err
			}
		}
		return a.applied(ctx, func() (bool, error) { return has(a) })
	})
}
