package acltraffic

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/aclneeds"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalog"
)

// Gaps says why the logs cannot show that any change is safe or that any ACL is unused. It returns nil if they can. A text may have
// several lines, and is safe for a terminal.
func (t *Traffic) Gaps() []string { return t.gaps(levelWithCommands) }

// levelAdvice is how much a result says about logs that are not at DEBUG.
type levelAdvice uint8

const (
	levelWithCommands levelAdvice = iota // the gap, and the commands that change the level
	levelInBrief                         // only the gap
	levelNotNeeded                       // nothing
)

func (t *Traffic) gaps(advice levelAdvice) (gaps []string) {
	const level = ": Kafka logs them if " + kafkalog.AuthorizerLogger + " is at DEBUG."
	var clientLogs []string
	for i := range t.Sources {
		s := &t.Sources[i]
		if s.IsOfClient {
			clientLogs = append(clientLogs, t.filesOf(s)+" "+kafkalog.ClientLogAdvice)
			continue
		}
		if !s.LacksDecisions() {
			continue
		}
		gap := t.filesOf(s) + " has no allowed requests" + level
		if s.Node < 0 && len(t.Sources) > 1 {
			gap += " If another file is of the same node, give both as NODE=PATH."
		}
		gaps = append(gaps, gap)
	}
	if gaps == nil && t.Total().Allowed == 0 {
		gaps = append(gaps, "a request log has no decisions of the authorizer"+level)
	}
	switch {
	case gaps == nil:
		gaps = t.missingBrokers()
	case advice == levelWithCommands:
		gaps[len(gaps)-1] += "\n" + kafkalog.EnableHint(kafkalog.AuthorizerLogger)
	case advice == levelNotNeeded:
		gaps = nil
	}
	if t.NotUnderstood > 0 {
		gaps = append(gaps, textfmt.Plural(t.NotUnderstood, "log line")+" could not be understood")
	}
	return append(clientLogs, gaps...)
}

// missingBrokers says why logs at DEBUG cannot be those of all brokers.
func (t *Traffic) missingBrokers() []string {
	if slices.ContainsFunc(t.allowed(), isOfBroker) {
		return t.onlyInRequestLog()
	}
	return []string{"no logged request was allowed to read, write or describe a topic or a group: " +
		"give the logs of the brokers, not only of controllers"}
}

// onlyInRequestLog names the producers and consumers that prove the authorizer's logs incomplete.
func (t *Traffic) onlyInRequestLog() (gaps []string) {
	known := map[string]bool{}
	for _, s := range t.Series {
		known[s.Principal] = true
	}
	for i := range t.Applications {
		a := &t.Applications[i]
		for _, use := range a.Topics {
			if use&(kafkalog.Produced|kafkalog.Consumed) != 0 && !known[a.Principal] {
				known[a.Principal] = true
				gaps = append(gaps, textfmt.Printable(a.Principal)+" is in a request log, but in no authorizer log: give both for the same nodes and time")
			}
		}
	}
	return gaps
}

// filesOf names a source, with the file if a node has only one.
func (t *Traffic) filesOf(s *kafkalog.Source) string {
	files := slices.DeleteFunc(slices.Clone(t.Files), func(f kafkalog.File) bool { return f.Node != s.Node })
	if len(files) == 1 {
		return textfmt.Printable(files[0].Name)
	}
	return s.Title()
}

// isOfBroker reports whether only a broker logs a series. Controllers also serve some requests about the cluster and about configs.
func isOfBroker(s *kafkalog.Series) bool {
	isAboutData := s.Operation == acl.Read || s.Operation == acl.Write || s.Operation == acl.Describe
	mayBeOfController := s.Type == acl.Cluster || !isAboutData || aclneeds.OnlyController(s.Request)
	return s.Request == "ListGroups" || !mayBeOfController
}

// controllerLogs is what the logs have of the active controller, which logs a heartbeat of each broker every few seconds.
type controllerLogs struct {
	zooKeeper bool // entries name no rule, and the brokers check everything
	present   bool
	sameTime  bool // as the brokers' logs
}

func controllerLogsOf(allowed []*kafkalog.Series) (c controllerLogs) {
	var controllers, brokers kafkalog.Periods
	c.zooKeeper = len(allowed) > 0
	for _, s := range allowed {
		c.zooKeeper = c.zooKeeper && s.Rule == ""
		if s.Request == "BrokerHeartbeat" || aclneeds.OnlyController(s.Request) {
			c.present = true
			controllers = append(controllers, s.Periods...)
		} else if isOfBroker(s) {
			brokers = append(brokers, s.Periods...)
		}
	}
	const switchingSeconds = 5 * 60 // the nodes are switched to DEBUG one by one
	c.sameTime = !c.present || controllers.Cover(brokers, switchingSeconds)
	return c
}

// MissingController says why the logs do not show what controllers check, or returns "".
func (t *Traffic) MissingController() string {
	switch c := t.controllers; {
	case c.zooKeeper:
		return ""
	case !c.present && !t.AllNodes:
		return "the active controller's log is missing"
	case !c.sameTime:
		return "the active controller's log does not cover the time of the brokers' logs"
	}
	return ""
}

// NeedsController reports whether a client could use a permission in a request that only a controller logs. q.Name is not read.
func (j *Judge) NeedsController(q acl.Query) bool {
	holds := func(p aclneeds.Permission) bool {
		return j.AuthorizeByType(q.Principal, q.Client, acl.Operation(p.Operation), acl.ResourceType(p.Resource))
	}
	return aclneeds.ControllerChecks(aclneeds.Of(q.Operation, q.Type), holds)
}

// Blindness says why the logs could not have shown a use of an ALLOW ACL, or returns "".
func (t *Traffic) Blindness(j *Judge, b acl.Binding) string {
	for _, op := range acl.CheckedOperations(b.Type) {
		if !allows(b, op) {
			continue
		}
		// A permission that only accompanies another, such as DESCRIBE for DeleteTopics, comes with that one's ACL.
		isOwn := op == b.Operation || b.Operation == acl.All
		q := acl.Query{Principal: b.Principal, Client: clientOf(b), Operation: op, Type: b.Type}
		if why := t.MissingController(); why != "" && isOwn && j.NeedsController(q) {
			return why
		}
		for _, u := range t.unstarted {
			isFor := b.Principal == u.Principal || b.Principal == acl.Everybody
			if isFor && acl.Matches(b.Host, u.Client) && u.MayUse(op, b.Type) {
				return "the logs lack the start of " + textfmt.Printable(u.Principal)
			}
		}
	}
	return ""
}

// clientOf returns an address that the host of an ACL matches, if there is one.
func clientOf(b acl.Binding) netip.Addr {
	host, _, _ := strings.Cut(b.Host, "/")
	address, _ := netip.ParseAddr(host)
	return cmp.Or(address, netip.IPv4Unspecified())
}
