package exposed_test

import (
	"context"
	"testing"

	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/reproduce"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// This file is a program of another module: it uses each public name whose type is internal, and imports no internal
// package. It must compile unchanged wherever those types are.

// argumentOf returns a zero argument for a function, whose type the program cannot name.
func argumentOf[T, R any](func(T) R) (zero T) { return zero }

func newArgumentOf[T any](func(*T)) *T { return new(T) }

func elementOf[T any](func([]T)) (zero T) { return zero }

func settingsOf[S, C, V any](func(S, *C, V, []string) (*reproduce.Setup, error)) (*C, V) {
	return new(C), *new(V)
}

func TestAProgramChecksAConditionWithoutNamingItsTypes(t *testing.T) {
	var check topology.Check
	check.Metric.Name = "connected"
	check.Op = ">="
	threshold := &check.Condition
	threshold.Value = 3
	observation := argumentOf(check.Check)
	observation.Measured = true
	for _, c := range []struct {
		value float64
		want  string
	}{{2, "failed"}, {3, "passed"}} {
		observation.Low = c.value
		observation.High = c.value
		if got := check.Check(observation).Outcome; string(got) != c.want {
			t.Errorf("Check(%v) = %s, want %s", c.value, got, c.want)
		}
	}
}

func TestAProgramAddsHealthWithoutNamingItsTypes(t *testing.T) {
	tally := fleet.NewTally()
	report := newArgumentOf(tally.AddHealth)
	report.Unread = 2
	tally.AddHealth(report)
	if tally.Health.Unread != 2 {
		t.Errorf("Health.Unread = %d, want 2", tally.Health.Unread)
	}
}

// These calls need a lab or a cluster's settings, so they are only compiled.
var _ = func(ctx context.Context, s *stage.Stage, status *fleet.Status, setup *reproduce.Setup) (float64, string) {
	stage.Need(ctx, "bpf")
	results := s.Reconcile(ctx)

	entry := elementOf(setup.Locate)
	entry.File = "acls.txt"
	setup.Locate(sliceOf(entry))

	config, version := settingsOf(reproduce.PlanFor)
	config.Authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	version.CIDR = true
	_, _ = reproduce.PlanFor(reproduce.Source{}, config, version, nil)
	var clients reproduce.Population
	clients.Snapshot.Connections = nil
	_, _ = reproduce.PlanReplay(reproduce.Source{}, config, version, nil, clients)
	return status.Load.BusyCores, stage.Explain(results)
}

func sliceOf[T any](elements ...T) []T { return elements }
