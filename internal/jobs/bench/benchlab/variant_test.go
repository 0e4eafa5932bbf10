//go:build linux

package benchlab

import (
	"errors"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

func TestTheHeapFlagReplacesKafkasHeapVariable(t *testing.T) {
	t.Setenv("KAFKA_HEAP_OPTS", "-Xmx4g")
	kafka, err := stage.ParseTarget("kafka")
	if err != nil {
		t.Fatal(err)
	}
	v := Variant{Product: kafka, Heap: "256m"}
	lab, err := v.buildTopology("bench")
	if err != nil {
		t.Fatal(err)
	}
	if got := lab.Nodes[0].Env["KAFKA_HEAP_OPTS"]; got != "-Xms256m -Xmx256m" {
		t.Errorf("the node has KAFKA_HEAP_OPTS=%s, want 256m", got)
	}
}

func TestARefusedConfigIsNamedWithItsSource(t *testing.T) {
	invalid := map[string]string{"max.connections": "many"}
	valid := map[string]string{"max.connections": "5"}
	where := func(string) string { return "server.properties:7" }
	for want, v := range map[string]Variant{
		"--set":               {Configs: invalid, Base: Base{Configs: valid, Where: where}},
		"server.properties:7": {Base: Base{Configs: invalid, Where: where}},
	} {
		_, err := v.Check()
		if _, isChoice := errors.AsType[ChoiceError](err); !isChoice || !strings.Contains(err.Error(), want) {
			t.Errorf("Check() = %v, want a ChoiceError with %s", err, want)
		}
	}
	replaced := Variant{Configs: valid, Base: Base{Configs: invalid, Where: where}}
	if _, err := replaced.Check(); err != nil {
		t.Errorf("Check() with a valid --set = %v", err)
	}
}
