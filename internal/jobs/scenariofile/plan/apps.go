package plan

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/realapp"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// IsReal reports whether a group runs a real library.
func IsReal(c *topology.Clients) bool { return c.App != nil && c.App.Real }

// AppMetrics are the families that follow from what an application sees, whether it is a model or a real library.
func AppMetrics() []condition.Family {
	return []condition.Family{
		condition.Working, condition.Delay, condition.Responses, condition.Errors, condition.Denied, condition.Records,
	}
}

// ModelOf returns the model of a group's application, or nil if the group has none.
func ModelOf(c *topology.Clients) *fleet.App {
	if c.App == nil {
		return nil
	}
	return &fleet.App{Name: c.App.Name, GroupID: c.App.GroupID, Properties: c.App.Properties}
}

// Pinned reports whether a plain group connects through an exec node.
func (p *Plan) Pinned(c *topology.Clients) bool {
	return c.App == nil && slices.ContainsFunc(c.To, func(e topology.Endpoint) bool { return p.IsExec(e.Node) })
}

// Round returns the time in which each of a group's applications sends a request to every leader. A producer takes the partitions in turn.
// A consumer that subscribes also gets its partitions in it, which takes up to three heartbeats.
func (p *Plan) Round(c *topology.Clients) time.Duration {
	if Subscribes(c) {
		return max(c.Every, 3*(&realapp.Spec{Clients: c, Lab: p.File}).Heartbeat())
	}
	if c.App == nil || c.App.Consumer() || len(p.File.ClientBrokers()) == 1 {
		return c.Every
	}
	return c.Every * time.Duration(realapp.Partitions(p.File, c.Topic))
}

// checkApps refuses what a model would ignore, and doubts plain groups that do not go where applications would.
func (p *checker) checkApps() error {
	var problems []error
	coversApp := map[string]bool{} // by the prefix of a condition
	for _, c := range p.groups() {
		if c.App == nil {
			p.doubtRoute(c)
			continue
		}
		coversApp[""] = true
		coversApp[c.Name] = true
		if !c.App.Real {
			problems = append(problems, checkModel(c))
			p.doubtIdleModel(c)
		}
		p.doubtReplacedCredentials(c)
	}
	for i := range p.Steps {
		s := &p.Steps[i]
		checks := slices.Concat(s.Until, s.Assert)
		for k := range checks {
			p.doubtSparseRecords(s, &checks[k])
		}
	}
	for _, check := range p.Checks() {
		if name := check.Metric.Family; check.Metric.Has(condition.NeedsApp) && !coversApp[check.Prefix] {
			instead := map[condition.Family]condition.Family{
				condition.Working: condition.Connected, condition.Delay: condition.Request,
			}[name]
			problems = append(problems, fmt.Errorf("%s: %s is a metric of applications, and this condition covers no group with the key app: "+
				"add app, or use %s", check.At, name, instead))
		}
	}
	return errors.Join(problems...)
}

// doubtSparseRecords doubts a bound on delay.max after a fault, if it is below the time between two requests to one broker.
func (p *checker) doubtSparseRecords(s *Step, check *topology.Check) {
	isLongestDelay := check.Metric.Is(condition.Delay) && check.Metric.Percent == 100
	if !isLongestDelay || !check.HoldsAtZero() {
		return
	}
	for _, c := range p.groups() {
		if c.App == nil || !Covers(check, c.Name) {
			continue
		}
		between := c.Every
		if !c.App.Consumer() {
			between = min(p.Round(c), c.Every*time.Duration(len(p.File.ClientBrokers())))
		}
		isFault := func(earlier *Step) bool { return p.Interrupts(earlier, c) }
		if between.Seconds() > check.Value && p.Latest(s, isFault) != nil {
			enough := time.Duration(float64(c.Every) * check.Value / between.Seconds()).Truncate(time.Millisecond)
			p.doubt("%s: group %s reaches a broker only every %v, so delay.max can miss an outage of that length: "+
				"give the group every: %v", check.At, c.Name, between, enough)
		}
	}
}

// doubtReplacedCredentials doubts each certificate, trust or password that another replaces before a group's applications
// have loaded it. They read these only when they start.
func (p *checker) doubtReplacedCredentials(c *topology.Clients) {
	for _, step := range p.changes {
		if !step.changesOwnCredentials(c.Name) {
			continue
		}
		if earlier := step.Before.Group(c.Name).unloaded[step.Action]; earlier != nil && !step.repeats(earlier, c.Name) {
			p.doubt("%s: the applications of group %s never load this change: "+
				"add the steps {disconnect: %[2]s} and {connect: %[2]s, until: {%[2]s.working: 100%%}} before step %d",
				earlier.At, c.Name, step.Number)
		}
	}
}

// repeats reports whether the step gives a group the same trust or password as an earlier step. Each certificate is a new one.
func (s *Step) repeats(earlier *Step, group string) bool {
	sameTrust := slices.Equal(s.Trust[group], earlier.Trust[group])
	return s.Certificate.User == "" && sameTrust && s.Passwords[group] == earlier.Passwords[group]
}

// doubtRoute doubts a plain group that stays at its targets while a broker advertises another address, unless an app
// group goes that way.
func (p *checker) doubtRoute(c *topology.Clients) {
	broker := p.File.NodeNamed(c.Broker)
	switch fleet.Behaviour(c.Behaviour) {
	case fleet.Produce, fleet.Consume:
		if !p.Pinned(c) || len(p.File.With(broker, broker.Kind)) > 1 {
			return // they follow their leader
		}
	case fleet.Idle, fleet.Metadata:
	default:
		return // they stand for no application
	}
	for _, to := range c.To {
		if !p.IsExec(to.Node) {
			broker = p.File.NodeNamed(to.Node)
		}
		host, port := advertisedAt(broker, c.Listener.Name)
		if !slices.ContainsFunc(c.To, func(e topology.Endpoint) bool {
			return int(e.Address.Port()) == port && (strings.EqualFold(e.Node, host) || e.Address.Addr().String() == host)
		}) {
			if !p.hasAppBeside(c) {
				p.doubt("%s: group %s stays at %s, but real clients would go on to %s, which %s advertises: advertise %s://%s, "+
					"or give a group of that listener app: java-producer, and require {working: 100%%}", c.At, c.Name, to.Node,
					net.JoinHostPort(host, strconv.Itoa(port)), broker.Name,
					c.Listener.Name, net.JoinHostPort(to.Node, strconv.Itoa(int(to.Address.Port()))))
			}
			return
		}
	}
}

// hasAppBeside reports whether a condition requires that applications work on the listener of a group, in the same cluster.
func (p *Plan) hasAppBeside(c *topology.Clients) bool {
	return slices.ContainsFunc(p.groups(), func(other *topology.Clients) bool {
		isBeside := other.App != nil && other.Listener.Name == c.Listener.Name && slices.Contains(p.BrokersOf(other), c.Broker)
		return isBeside && slices.ContainsFunc(p.Checks(), func(check *topology.Check) bool {
			return check.Metric.Is(condition.Working) && Covers(check, other.Name) && !check.HoldsAtZero()
		})
	})
}

// advertisedAt returns the address that a broker advertises for a listener.
func advertisedAt(n *topology.Node, listener string) (host string, port int) {
	endpoints := serverconfig.AdvertisedEndpoints(n.Config)
	for _, l := range n.Listeners {
		endpoints = append(endpoints, serverconfig.Endpoint{Name: l.Name, Host: serverconfig.AdvertisedHost(l.Host, n.Name), Port: int(l.Port)})
	}
	if i := slices.IndexFunc(endpoints, func(e serverconfig.Endpoint) bool { return strings.EqualFold(e.Name, listener) }); i >= 0 {
		return endpoints[i].Host, endpoints[i].Port
	}
	return n.Name, 0
}

// Reconnect returns the backoff and the timeouts of a plain group.
func Reconnect(c *topology.Clients) fleet.Reconnect {
	given := c.Reconnect
	r := fleet.Preset(given.Preset)
	if given.Preset == "" {
		r = fleet.Reconnect{Backoff: given.Backoff, Max: given.Max, JitterDown: given.Jitter, JitterUp: given.Jitter}
	}
	if c.SetupTimeout > 0 {
		r.Setup = c.SetupTimeout
		r.SetupMax = 0
	}
	r.Request = cmp.Or(c.RequestTimeout, r.Request)
	return r
}
