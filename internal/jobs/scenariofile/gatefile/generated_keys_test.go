package gatefile_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// everyKey returns each key of Kafka's table and some invented ones, with two values. Those of a secret are the same.
func everyKey() []choice {
	all := []choice{
		{"ssl.client.auht", "none", "required"},
		{"ssl.keystore.locaton", "/a", "/b"},
		{"zookeeper.ssl.truststore.location", "/a", "/b"},
		{"zookeeper.auth", "digest:kafka:MARKER", "digest:kafka:MARKER"},
		{"controller.api.auth", "MARKER", "MARKER"},
		{"example.mode", "MARKER1", "MARKER2"},
		{"example.limit", "1", "2"},
		{"listener.name.clients.example.header", "Bearer MARKER", "Basic MARKER"},
		{"ssl.keystore.pasword", "MARKER", "MARKER"},
		{"example.api.token", "MARKER", "MARKER"},
	}
	for config := range kafkaconfig.All() {
		c := choice{config.Name, "1", "2"}
		switch {
		case config.Sensitive():
			c.first, c.second = "MARKER", "MARKER"
		case config.Type == kafkaconfig.Boolean:
			c.first, c.second = "true", "false"
		case len(config.Choices) > 1:
			c.first, c.second = config.Choices[0], config.Choices[1]
		case strings.HasSuffix(config.Name, "listeners"):
			c.first, c.second = "INTERNAL://k:1", "INTERNAL://k:2"
		case config.Name == "listener.security.protocol.map":
			continue // the file cannot be read without it; TestAReleasedGateStillStopsItsChanges changes it
		}
		all = append(all, c)
	}
	return all
}

// differences returns how a config differs from the gate, even if no broker could run with it.
func (g *gate) differences(config string) labconfig.Differences {
	g.t.Helper()
	g.write("config", config)
	nodes, _, _ := strings.Cut(string(g.Text), "\n# Everything below")
	lab, err := topology.Parse(g.path(), []byte(nodes))
	if err != nil {
		g.t.Fatalf("Parse = %v for:\n%s", err, config)
	}
	differences := labconfig.FindUntested(netlab.Localize(lab)).Differences
	if found := marker.FindString(fmt.Sprint(differences.Lines(), differences.Edits())); found != "" {
		g.t.Errorf("a secret is shown: %s", found)
	}
	return differences
}

// checkKey adds a key, changes it and removes it. Each step is a difference, unless it only changes a secret, or adds
// or removes a default.
func checkKey(t *testing.T, c choice, inCompose bool) {
	t.Helper()
	file := func(edit string) string {
		if inCompose {
			return composeOf("4.4.0", edit)
		}
		return edited(healthy, edit)
	}
	g := newGate(t, file(""))
	isNew := edited(healthy, c.key) == healthy
	for i, edit := range []string{c.key + "=" + c.first, c.key + "=" + c.second, c.key} {
		differences := g.differences(file(edit))
		isSameAsBefore := i == 1 && c.first == c.second
		isStopped := slices.ContainsFunc(differences, func(d labconfig.Difference) bool { return d.Key == c.key })
		mayPass := i == 0 && (!isNew || isKafkasDefault(c.key, c.first)) || i == 2 && isKafkasDefault(c.key, c.second)
		if !mayPass && isStopped == isSameAsBefore {
			t.Errorf("differences after %s = %v, in Compose: %t", edit, differences, inCompose)
		}
		g.accept(differences.Edits())
	}
}

func TestNoDrawnKeyChangesUnseen(t *testing.T) {
	keys := everyKey()
	forEachSeed(t, 60, 0, func(t *testing.T, seed uint64, _ bool) {
		t.Helper()
		checkKey(t, pick(rand.New(rand.NewPCG(seed, 0)), keys...), seed%2 == 0)
	})
}

func TestLongNoKeyChangesUnseen(t *testing.T) {
	testenv.Long(t, "it tries every key")
	for _, c := range everyKey() {
		checkKey(t, c, false)
		checkKey(t, c, true)
	}
}
