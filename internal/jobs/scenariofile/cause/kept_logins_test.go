package cause

import (
	"testing"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// leakExamples are those of a group that is still connected although a condition expects that it is thrown out.
func leakExamples() []example {
	const (
		byCertificate = oneBroker + "clients: {a: {count: 2, listener: SSL, user: alice}, " +
			"shop: {count: 1, listener: SSL, user: alice}}\n"
		byPassword = oneBroker + "clients: {a: {count: 2, listener: SASL_SSL, user: alice, mechanism: SCRAM-SHA-512, " +
			"behaviour: produce, topic: t}}\n"
		trustBoth = "{trust: {broker1: [lab, new]}}"
		trustNew  = "{trust: {broker1: [new]}}"
		replace   = "{certificate: {user: alice, ca: new, except: a}}"
		isOut     = "{for: 1s, assert: {a.connected: 0}}"
	)
	stays := func(e *Evidence) {
		e.Groups[0].Connected = 2
		failAssert(e, 2)
	}
	return []example{
		{
			name: "connections that outlive their CA", find: keptLogins,
			lab: byCertificate, steps: []string{connectGroup, replace, trustNew, isOut},
			observe: stays, want: "certificate ca:lab [a] step 3",
		},
		{
			name: "records that outlive their password", find: keptLogins,
			lab:     byPassword,
			steps:   []string{connectGroup, "{password: {alice: fresh}, for: 1s, assert: {a.records: 0}}"},
			observe: stays, want: "config connections.max.reauth.ms [a] step 2",
		},
		{
			name: "an old CA that is still trusted", find: validCredentials,
			lab: byCertificate, steps: []string{connectGroup, trustBoth, replace, isOut},
			observe: stays, want: "allow certificate [a] step 3",
		},
		{
			name: "a new certificate for the thief too", find: validCredentials,
			lab: byCertificate, steps: []string{connectGroup, "{certificate: {user: alice, ca: new}}", trustNew, isOut},
			observe: stays, want: "allow certificate [a] step 2",
		},
		{
			name: "denials alone", find: validCredentials,
			lab: byPassword, steps: []string{connectGroup, isOut},
			observe: func(e *Evidence) {
				stays(e)
				e.Groups[0].Counts[fleet.CountDenied] = 5
			},
			want: "allow password [a] step 0",
		},
	}
}

func TestACertificateIsStillValidOnlyIfTheListenerAsksForIt(t *testing.T) {
	for clientAuth, want := range map[string]string{"required": "allow certificate [a] step 0", "none": ""} {
		e := inLastStep(t, brokerWith("ssl.client.auth: "+clientAuth)+"clients: {a: {count: 2, listener: SSL, user: alice}}\n",
			connectGroup, "{for: 1s, assert: {a.failed: '> 0'}}")
		e.Groups[0].Connected = 2
		failAssert(e, 0)
		if got := summarize(validCredentials(e)); got != want {
			t.Errorf("with ssl.client.auth=%s, findings = %q, want %q", clientAuth, got, want)
		}
	}
}
