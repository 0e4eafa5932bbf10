package suitekit

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

const (
	// ClientNet is the subnet of the clients that a spec tests.
	ClientNet = "10.1.0.0/16"
	// OtherNet is a second client subnet, for example for well-behaved clients that must not be affected.
	OtherNet = "10.2.0.0/16"
	// Timeout bounds the wait for something that should happen immediately. It is generous because the machine may be
	// busy.
	Timeout = 30 * time.Second
)

// Login names a listener and a user that can connect to that listener.
type Login struct {
	Listener string
	User     string
}

// Logins returns one login for each of a stage's four standard listeners.
func Logins() []Login {
	return []Login{{"PLAINTEXT", stage.Nobody}, {"SSL", "alice"}, {"SASL_PLAINTEXT", "alice"}, {"SASL_SSL", "alice"}}
}

// Fixture is a stage with helpers for connecting clients.
type Fixture struct {
	*stage.Stage
}

// NewFixture builds a stage as [stage.New] does. It adds no options, so the caller must pass the subnets that it uses.
func NewFixture(ctx SpecContext, options ...stage.Option) *Fixture {
	GinkgoHelper()
	return &Fixture{Stage: stage.New(ctx, options...)}
}

// Connect connects the clients of the groups, and fails the spec unless all of them are up.
func (f *Fixture) Connect(ctx context.Context, groups ...fleet.Group) *fleet.Fleet {
	GinkgoHelper()
	clients := f.Fleet(ctx, groups...)
	stage.AllUp(clients)
	return clients
}

// SteadyGroup is like [stage.Stage.Group], but each client of the group sends a Metadata request every 50 ms.
func (f *Fixture) SteadyGroup(prefix, listener, user string, count int) fleet.Group {
	GinkgoHelper()
	group := f.Group(prefix, listener, user, count)
	group.Behaviour = fleet.Metadata
	group.Every = 50 * time.Millisecond
	return group
}

// ConnectBystanders connects a [Fixture.SteadyGroup] of perListener clients for each of the [Logins]. A spec uses these
// clients to check that the broker still serves well-behaved clients while other clients misbehave.
func (f *Fixture) ConnectBystanders(ctx context.Context, prefix string, perListener int) *fleet.Fleet {
	GinkgoHelper()
	groups := make([]fleet.Group, 0, len(Logins()))
	for _, login := range Logins() {
		groups = append(groups, f.SteadyGroup(prefix, login.Listener, login.User, perListener))
	}
	return f.Connect(ctx, groups...)
}
