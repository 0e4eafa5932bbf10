package cause

import (
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// This file says why clients are still connected although a condition expects that they are thrown out.

// keptLogins names the open connections that have outlived their password or certificate.
func keptLogins(e *Evidence) []verdict.Finding {
	return e.aboutSurvivors(func(g *verdict.Group, c *topology.Check) (verdict.Finding, bool) {
		o, isRevoked := e.Plan.RevokedCredential(e.Step, g.Spec, e.hasExpired)
		kind, by, why := verdict.CauseCertificate, o.By, o.Text
		remedy := "A broker checks a certificate only in the TLS handshake, and a restart closes them"
		if !o.IsTLS {
			kind, by, why = verdict.CauseConfig, plan.SessionConfig, "its password is no longer valid"
			remedy = e.whySessionLasts(g)
		}
		f := newFinding(kind, by, verdict.Groups{g}, o.Step,
			fmt.Sprintf("the open connections of group %s keep their login, although %s", g.Spec.Name, why),
			remedy, denialSentence(g), stepSentence(o.Step))
		f.IsWeak = c.Metric.Has(condition.CountsTraffic) // an ACL may have been meant to stop that
		return f, isRevoked
	})
}

// validCredentials names a credential that nothing has revoked, if the scenario seems to rely on that: it expects failed
// logins, has replaced the credential, or only denies the group's requests.
func validCredentials(e *Evidence) []verdict.Finding {
	return e.aboutSurvivors(func(g *verdict.Group, c *topology.Check) (verdict.Finding, bool) {
		isAnonymous := g.Spec.User.Name == "" || e.Plan.Principal(e.State, g.Spec) == principal.Anonymous
		hasCredential := !isAnonymous && g.Spec.Mechanism != "OAUTHBEARER" // a token is new for each login
		canLogIn := hasCredential && len(e.Plan.Obstacles(e.Step, g.Spec, e.hasExpired)) == 0
		if !canLogIn || c.Metric.Has(condition.CountsTraffic) {
			return verdict.Finding{}, false
		}
		replaced := e.Plan.Latest(e.Step, func(s *plan.Step) bool {
			isOfUser := s.Certificate.User != "" || len(s.Passwords) > 0
			return isOfUser && slices.Contains(slices.Concat(s.Affected, s.Certificate.Except), g.Spec.Name)
		})
		by, why := "password", "the broker still accepts its password"
		isOfCertificate := !g.Spec.UsesSASL() || replaced != nil && replaced.Action == topology.ActionCertificate
		if isOfCertificate {
			by, why = "certificate", "the broker still accepts its certificate"
		}
		f := newFinding(verdict.CauseAllow, by, verdict.Groups{g}, replaced,
			fmt.Sprintf("group %s can still log in as %s: %s", g.Spec.Name, g.Spec.User.Name, why),
			stepSentence(replaced), certificateAdvice(replaced, g), denialSentence(g))
		f.IsWeak, f.IsLasting = true, true                                            // so it comes before a restart that is over
		reliesOnDenials := denialSentence(g) != "" && !c.Metric.Is(condition.Working) // which denials do lower
		return f, c.Metric.Is(condition.Failed) || replaced != nil || reliesOnDenials
	})
}

// certificateAdvice says what a step that has replaced a user's certificate lacks to lock a group out. s may be nil.
func certificateAdvice(s *plan.Step, g *verdict.Group) string {
	switch {
	case s == nil || s.Action != topology.ActionCertificate:
		return ""
	case s.Certificate.IsFor(g.Spec):
		return "The group got that one too: to leave it the old one, add except: " + g.Spec.Name
	}
	return "The old one is valid until a trust step takes its CA from the broker"
}

// denialSentence says that ACLs close nothing, if they have denied requests of a group.
func denialSentence(g *verdict.Group) string {
	if g.Counts[fleet.CountDenied] == 0 {
		return ""
	}
	return "An ACL denies its requests, but closes no connection"
}

// aboutSurvivors returns the findings on the groups that are served although a condition expects the end of that.
func (e *Evidence) aboutSurvivors(find func(*verdict.Group, *topology.Check) (verdict.Finding, bool)) []verdict.Finding {
	var found []verdict.Finding
	for _, u := range e.Unmet {
		if !expectsLostConnections(u) {
			continue
		}
		for _, g := range e.Groups {
			if isServed := g.Connected+g.Working > 0 && plan.Covers(u.Condition, g.Spec.Name); !isServed {
				continue
			}
			if f, isFound := find(g, u.Condition); isFound {
				f.Condition = u.Condition
				found = appendOnce(found, &f)
			}
		}
	}
	return found
}

// expectsLostConnections reports whether a condition has failed, and could have held if clients had been thrown out.
func expectsLostConnections(u verdict.Unmet) bool {
	c := u.Condition
	if c == nil || c.Metric.Prefix != condition.GroupPrefix || u.Result.Outcome != outcome.Failed {
		return false
	}
	if c.Metric.Is(condition.Failed, condition.Dropped, condition.Waiting) {
		return !c.HoldsAtZero() && u.Result.Value != nil && *u.Result.Value == 0
	}
	return c.Metric.Has(condition.CountsSuccesses) && c.HoldsAtZero()
}

// whySessionLasts says why a broker has not asked a group to log in again.
func (e *Evidence) whySessionLasts(g *verdict.Group) string {
	session := e.Plan.Applied(e.State, g.Spec.Broker, g.Spec, plan.SessionConfig)
	if session.Duration() == plan.Never {
		return "A broker checks it again only if " + plan.SessionConfig + " is set, and a restart closes them"
	}
	if g.Spec.NoReauth {
		return fmt.Sprintf("With %s, a broker closes them only at their first request after %v", session, session.Duration())
	}
	return fmt.Sprintf("With %s, a broker checks it again only after %v", session, session.Duration())
}
