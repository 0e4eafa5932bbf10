package cause

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/step/health"
)

// unboundAddresses names the addresses that clients dial, and at which their broker does not listen.
func unboundAddresses(e *Evidence) []verdict.Finding {
	return findingsBy(e.Groups.Where(mayMissBroker), e.unboundOf, e.unboundFinding)
}

// advertisedAddresses names the addresses that a broker sends clients to, and that do not lead to it.
func advertisedAddresses(e *Evidence) []verdict.Finding {
	return findingsBy(e.Groups.Where(mayMissBroker), e.detourOf, e.detourFinding)
}

// sharedAddresses names an address that several brokers advertise, if clients have reached the wrong broker.
func sharedAddresses(e *Evidence) []verdict.Finding {
	const key = "advertised.listeners"
	type shared struct{ address, broker, other string }
	sharedOf := func(g *verdict.Group) (shared, bool) {
		brokerAt := map[string]string{}
		for _, d := range e.Plan.Detours(e.State, g.Spec) {
			address := net.JoinHostPort(d.Host, strconv.Itoa(d.Port))
			if first := brokerAt[address]; first != "" {
				return shared{address, first, d.Broker}, true
			}
			brokerAt[address] = d.Broker
		}
		return shared{}, false
	}
	misdirected := e.Groups.Where(func(g *verdict.Group) bool { return wrongBroker.MatchString(g.Reported()) })
	return findingsBy(misdirected, sharedOf, func(s shared, harmed verdict.Groups) verdict.Finding {
		f := e.configFinding(e.configOf(s.broker, harmed[0], key), harmed, fmt.Sprintf(
			"%s reached the wrong broker: %s and %s both advertise %s, and each needs an address of its own in %s",
			harmed.Who(), s.broker, s.other, s.address, key))
		f.Kind = verdict.CauseAddress
		return f
	})
}

// wrongBroker matches the errors of a request that was meant for another broker.
var wrongBroker = regexp.MustCompile(`(?i)not.?(leader|coordinator)`)

func mayMissBroker(g *verdict.Group) bool { return g.Lacking() > 0 || g.Refused() }

// unbound is a target that a listener does not bind.
type unbound struct {
	plan.Unbound
	listener string
}

func (e *Evidence) unboundOf(g *verdict.Group) (unbound, bool) {
	u, isUnbound := e.State.Unbound(g.Spec, g.UsedFamilyOf)
	return unbound{u, g.Spec.Listener.Name}, isUnbound && g.Refused() && !g.History.Served
}

func (e *Evidence) unboundFinding(u unbound, harmed verdict.Groups) verdict.Finding {
	const key = "listeners"
	scenario := e.Plan.File.Scenario
	place := cmp.Or(keySentence(scenario.NodeKey(u.To.Node, key)),
		keySentence(scenario.NodeKey(u.To.Node, "config."+key)),
		placeSentence(e.State.Node(u.To.Node).Place(key)))
	by := key
	bound := u.Host
	if u.Variable != "" {
		by = u.Variable
		bound = "IPv4 addresses"
		place = fmt.Sprintf("Its %s has %s", u.Variable, serverconfig.IPv4OnlyOption)
	}
	what := fmt.Sprintf("%s could not connect: the clients dial %s, and listener %s of %s binds only %s",
		harmed.Who(), u.To.Address, u.listener, u.To.Node, bound)
	f := newFinding(verdict.CauseAddress, by, harmed, nil, what, place)
	f.IsWeak = !slices.ContainsFunc(harmed, func(g *verdict.Group) bool { return !e.canFallBack(g, u.To.Node) })
	// A library may only be slow to use another target.
	f.IsCertain = !f.IsWeak && slices.ContainsFunc(harmed, (*verdict.Group).FoundNoListener)
	return f
}

// canFallBack reports whether a group's library draws again after a failed attempt, and a broker serves one family.
func (e *Evidence) canFallBack(g *verdict.Group, broker string) bool {
	served := e.State.ServedFamilies(broker, g.Spec)
	return plan.DrawsFamily(g.Spec) && (served.IPv4 || served.IPv6)
}

// failedDetour is an advertised address that does not lead to its broker.
type failedDetour struct {
	plan.Detour
	isReported bool // the clients' last error names it
}

// failedDial matches the errors of models and libraries at an address where nothing listens.
var failedDial = regexp.MustCompile(
	health.TCPHandshake + "|" + health.NoAddress + "|could not be established|Connection refused")

func (e *Evidence) detourOf(g *verdict.Group) (failedDetour, bool) {
	var unreported failedDetour
	last := g.Reported()
	for _, d := range e.Plan.Detours(e.State, g.Spec) {
		isReported := strings.Contains(last, d.Host) && strings.Contains(last, ":"+strconv.Itoa(d.Port))
		switch {
		case d.MayForward && !failedDial.MatchString(last): // the broker behind it may have refused them
		case isReported:
			return failedDetour{d, true}, true
		case !d.MayForward && !e.wasServedDespite(d, g):
			unreported.Detour = d
		}
	}
	return unreported, unreported.Broker != ""
}

// wasServedDespite reports whether a group's running clients have been served while a broker advertised a detour.
func (e *Evidence) wasServedDespite(d plan.Detour, g *verdict.Group) bool {
	if !g.History.Served || g.History.ServedIn == 0 {
		return false
	}
	return slices.Contains(e.Plan.Detours(e.Plan.Steps[g.History.ServedIn-1].After, g.Spec), d)
}

func (e *Evidence) detourFinding(d failedDetour, harmed verdict.Groups) verdict.Finding {
	const key = "advertised.listeners"
	why := "where the clients do not reach its listener " + harmed[0].Spec.Listener.Name
	if d.Lacking != "" {
		why = "which a client without an " + d.Lacking + " address cannot reach"
	}
	f := e.configFinding(e.configOf(d.Broker, harmed[0], key), harmed,
		fmt.Sprintf("%s could not use an address of %s: %s advertises %s, %s",
			harmed.Who(), key, d.Broker, net.JoinHostPort(d.Host, strconv.Itoa(d.Port)), why))
	f.Kind = verdict.CauseAddress
	f.IsWeak = d.MayForward || !d.isReported
	f.IsLasting = !d.MayForward
	return f
}
