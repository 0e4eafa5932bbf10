package cause

import (
	"slices"
	"testing"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/verdict"
)

// causesOf fails the step's first assertion with a value, and returns the causes that a run would print.
func causesOf(e *Evidence, value float64) []verdict.Cause {
	result := &verdict.CheckResult{Outcome: outcome.Failed, Value: &value}
	e.Unmet = []verdict.Unmet{{Condition: &e.Step.Assert[0], Result: result}}
	selected, _ := (&verdict.Failure{Plan: e.Plan, Groups: e.Groups, Checks: e.Unmet}).SelectCauses(Find(e).All)
	return selected
}

// One close among the losses of two groups, at limits that have room again, is the least evidence that a run can have.
func TestNoCloseReasonThatNamesAConfigOrQuotaStandsWithoutACause(t *testing.T) {
	const group = "{count: 4, listener: SASL_SSL, user: alice, behaviour: metadata}"
	lab := brokerWith("max.connections: 50, max.ssl.connections: 50, max.connections.per.ip: 50, "+
		"connections.max.reauth.ms: 60000") + "clients: {a: " + group + ", b: " + group + "}\n"
	named := map[string]struct{ by, counter string }{
		"per_ip_limit":                {"max.connections.per.ip", "refused"},
		"per_ip_rate":                 {"connection_creation_rate", "refused"},
		"evicted_max_connections":     {"max.connections", "dropped"},
		"evicted_max_ssl_connections": {"max.ssl.connections", "dropped"},
		"idle":                        {"connections.max.idle.ms", "dropped"},
		"session_expired":             {"connections.max.reauth.ms", "dropped"},
		"oversize_frame":              {"socket.request.max.bytes", "dropped"},
	}
	withoutConfig := []string{
		"client_closed", "client_reset", "tls_failed", "plaintext_on_tls", "tls_on_plaintext", "authentication_failed",
		"malformed_request", "killed", "listener_changed", "principal_not_mappable", "acks0_failed", "refused_full",
		"engine_unavailable", "fenced", "shutdown", "internal_error",
	}
	for _, reason := range protocol.CloseReasons() {
		want, isNamed := named[reason]
		if isNamed == slices.Contains(withoutConfig, reason) {
			t.Errorf("%s must be either in named or in withoutConfig", reason)
		}
		if !isNamed {
			continue
		}
		for _, condition := range []string{"b." + want.counter + ": 0", "b.connected: 4", "waiting: 0", "kernel.served: 8"} {
			e := inLastStep(t, lab, "{quota: {ip: '<default>', connection_creation_rate: 1000}}",
				"{connect: [a, b], for: 1s, assert: {"+condition+"}}")
			if got := causesOf(e, 2); len(got) > 0 {
				t.Fatalf("%s: without a close reason, causes = %+v, want none", condition, got)
			}
			e.Closes.Add("broker1", reason, 1)
			got := causesOf(e, 2)
			if !slices.ContainsFunc(got, func(c verdict.Cause) bool { return c.By == want.by }) {
				t.Errorf("%s with %s: causes = %+v, want %s", condition, reason, got, want.by)
			}
		}
	}
}

func TestAnyOtherFindingReplacesABareCloseReason(t *testing.T) {
	e := inLastStep(t, balancerLab+"clients: {a: {count: 4, to: lb}, b: {count: 1, to: broker1}}\n",
		"{config: {broker1: {max.connections: 50}}}", "{connect: [a, b], for: 1s, assert: {a.dropped: 0}}")
	e.Brokers["broker1"] = Broker{Limits: fromBalancer(0)}
	e.Closes.Add("broker1", "evicted_max_connections", 1)
	if got := causesOf(e, 2); len(got) != 1 || got[0].By != "lb" {
		t.Errorf("causes = %+v, want only lb", got)
	}
}
