package harness

import (
	"slices"
	"strings"
)

// ScenarioHead is a lab whose steps begin in line 9.
const ScenarioHead = `name: test
nodes: {broker1: {kind: broker, config: {max.connections: 6}}}
subnets: {dc: {cidr: 10.1.0.0/24}}
clients:
  apps: {count: 5, listener: SSL, user: alice, reconnect: java}
  more: {count: 5, listener: SSL, user: alice}
  pollers: {count: 1, behaviour: metadata, every: 50ms, request-timeout: 2s}
steps:
`

// ScenarioHeadWith is ScenarioHead with only one of its groups, because a run does not pass with one that never starts.
func ScenarioHeadWith(group string) string {
	isOtherGroup := func(line string) bool {
		return strings.HasPrefix(line, "  ") && !strings.HasPrefix(line, "  "+group+":")
	}
	return strings.Join(slices.DeleteFunc(strings.Split(ScenarioHead, "\n"), isOtherGroup), "\n")
}

// ConnectApps is a step that connects the group apps of ScenarioHead.
const ConnectApps = "  - connect: apps\n    until: {connected: 5}\n"

// LimitScenario needs no kernel counts.
const LimitScenario = `name: unprivileged
nodes: {broker1: {kind: broker, config: {max.ssl.connections: 10}}}
subnets: {office: {cidr: [10.1.0.0/24]}}
clients: {apps: {count: 12, from: office, listener: SSL, user: alice}}
steps:
  - {connect: apps, until: {connected: 10}}
  - {for: 1s, assert: {connected: 10, waiting: 2}}
`

// Parts of scenario files with an authorizer.
const (
	AliceWrites    = `{principal: "User:alice", operation: WRITE, resource: "Topic:t"}`
	AliceIsDenied  = `{principal: "User:alice", permission: DENY, operation: WRITE, resource: "Topic:t"}`
	WithAuthorizer = OneTopic + PlainSubnet +
		"nodes: {broker1: {kind: broker, config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}}}\n"
	AliceMayWrite = WithAuthorizer + "acls: [" + AliceWrites + "]\n"
	AsAlice       = "topic: t, listener: SSL, user: alice"
)

// These tests have scenario files that once passed a harmful change, or gave no verdict on an ordinary one.

// Parts of scenario files with the topic t.
const (
	OneTopic    = "name: evidence\ntopics: {t: {}}\n"
	StandardLab = OneTopic + SingleBroker + PlainSubnet
	ShortWindow = OneTopic + "nodes: {broker1: {kind: broker, config: {quota.window.num: 3}}}\n" + PlainSubnet
	StartAll    = "until: {working: 100%}, timeout: 2m}\n"
)

// Parts of scenario files with one broker and the user alice.
const (
	HealthHead   = "name: health\ntopics: {t: {partitions: 3}}\nusers: {alice: {password: first}}\n"
	SingleBroker = "nodes: {broker1: {kind: broker}}\n"
	PlainSubnet  = "subnets: {dc: {cidr: 10.1.0.0/24}}\n"
	SCRAMGroup   = "topic: t, every: 250ms, listener: SASL_PLAINTEXT, user: alice, mechanism: SCRAM-SHA-256"
	StartGroup   = "  - {connect: a, until: {working: 1}, timeout: 2m}\n"
)
