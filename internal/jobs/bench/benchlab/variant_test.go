//go:build linux

package benchlab

import (
	"errors"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

func TestTheHeapFlagReplacesKafkasHeapVariable(t *testing.T) {
	t.Setenv("KAFKA_HEAP_OPTS", "-Xmx4g")
	kafka, err := stage.ParseTarget("kafka")
	if err != nil {
		t.Fatal(err)
	}
	v := Variant{Product: kafka, Heap: 256 << 20}
	lab, err := v.buildTopology("bench")
	if err != nil {
		t.Fatal(err)
	}
	if got := lab.Nodes[0].Env["KAFKA_HEAP_OPTS"]; got != "-Xms256m -Xmx256m" {
		t.Errorf("the node has KAFKA_HEAP_OPTS=%s, want 256m", got)
	}
}

func TestTheJVMOptionsOfAFileReplaceThoseOfTheShell(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "-XX:MaxDirectMemorySize=1g")
	v := Variant{Base: Base{JVMOptions: []string{"-XX:+UseZGC", "-XX:MaxDirectMemorySize=24m"}}}
	for _, shell := range []string{"", "-XX:+UseSerialGC"} {
		t.Setenv("KAFKA_JVM_PERFORMANCE_OPTS", shell)
		variables := v.jvmVariables()
		line := strings.Join(kafkahome.Options(func(name string) string { return string(variables[name]) }), " ")
		if strings.Count(line, "-XX:+Use") != 1 || !strings.HasSuffix(line, "-XX:+UseZGC -XX:MaxDirectMemorySize=24m") {
			t.Errorf("options beside %q = %s, want one collector, and the file's options last", shell, line)
		}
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
