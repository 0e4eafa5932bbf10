package plan

import (
	"testing"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestApplicationsLackABootstrapServerWhileNoneCanBeReached(t *testing.T) {
	const head = "name: s\nbrokers: 3\nsubnets: {dc: {cidr: 10.1.0.0/24}, office: {cidr: 10.2.0.0/24}}\ntopics: {t: {}}\n" +
		"clients: {a: {count: 1, from: dc, to: [broker1, broker2], app: java-producer, topic: t}}\n" +
		"steps: [{connect: a, until: {working: 1}}, {cut: [dc, broker1]}, "
	for steps, want := range map[string]bool{
		"{for: 1s}":                              false,
		"{stop: broker2}":                        true,
		"{cut: [office, broker2]}":               false,
		"{cut: [dc, broker2]}":                   true,
		"{pause: broker2}, {resume: broker2}":    false,
		"{stop: broker2}, {restart: broker1}":    true,
		"{stop: broker2}, {heal: [broker1, dc]}": false,
	} {
		lab, err := topology.Parse("s.yaml", []byte(head+steps+"]\n"))
		if err != nil {
			t.Fatal(err)
		}
		p, err := New("s.yaml", lab, Flags{})
		if err != nil {
			t.Fatal(err)
		}
		if got := p.LacksBootstrap(p.Steps[len(p.Steps)-1].After, p.Group("a")); got != want {
			t.Errorf("after %s, LacksBootstrap = %t, want %t", steps, got, want)
		}
	}
}

func TestAnEarlierCutDoesNotHideTheLossOfTheBootstrapServer(t *testing.T) {
	const head = "name: s\nbrokers: 3\nsubnets: {dc: {cidr: 10.1.0.0/24}}\ntopics: {t: {}}\n" +
		"clients: {a: {count: 1, from: dc, to: [broker1], app: java-producer, topic: t}}\n" +
		"steps: [{cut: [broker1, broker2]}, {connect: a, until: {working: 1}}, "
	for step, want := range map[string]bool{
		"{stop: broker1}":      true,
		"{pause: broker1}":     true,
		"{cut: [dc, broker1]}": true,
		"{stop: broker3}":      false,
	} {
		lab, err := topology.Parse("s.yaml", []byte(head+step+"]\n"))
		if err != nil {
			t.Fatal(err)
		}
		p, err := New("s.yaml", lab, Flags{})
		if err != nil {
			t.Fatal(err)
		}
		if needs, _ := p.NeedsOf(&p.Steps[len(p.Steps)-1], p.Group("a")); needs.LostBootstrap != want {
			t.Errorf("after %s, LostBootstrap = %t, want %t", step, needs.LostBootstrap, want)
		}
	}
}
