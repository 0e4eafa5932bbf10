package scenariofile

import (
	"fmt"
	"regexp"

	"github.com/brokerlab/brokerlab/internal/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// configFindings names the broker configs that the clients' errors and the brokers' close reasons stand for.
func (r *run) configFindings() []finding {
	var found []finding
	add := func(key string, harmed verdict.Groups, what string) {
		if len(harmed) == 0 {
			return
		}
		broker := harmed[0].Spec.Broker
		setting := "the default of " + key
		if value := r.state.Node(broker).Config(key); value != "" {
			setting = key + "=" + value
		}
		since, origin := r.originOf(broker, key)
		f := newFinding(verdict.CauseConfig, key, harmed, since, fmt.Sprintf("%s %s %s", harmed.Title(), what, setting), origin)
		f.isCertain = key != idleKey // a lack of CPU time can make a connection idle
		found = append(found, f)
	}
	for _, e := range []struct{ key, pattern, what string }{
		{"message.max.bytes", `MESSAGE_TOO_LARGE|size too large|larger than the max message size`, "had records refused by"},
		{"group.max.size", `GROUP_MAX_SIZE_REACHED|GroupMaxSizeReached|reached (its )?max`, "could not join because of"},
	} {
		isError := regexp.MustCompile(e.pattern).MatchString
		add(e.key, r.groups().Where(func(g *verdict.Group) bool { return isError(g.Reported()) }), e.what)
	}
	for _, c := range []struct{ key, reason string }{
		{"socket.request.max.bytes", "oversize_frame"}, {idleKey, "idle"}, {"connections.max.reauth.ms", "session_expired"},
	} {
		if r.closes.counts[c.reason] > 0 {
			add(c.key, r.groups().Where(func(g *verdict.Group) bool { return g.Counts[fleet.CountDropped] > 0 }), "lost connections to")
		}
	}
	return found
}

const idleKey = "connections.max.idle.ms"
