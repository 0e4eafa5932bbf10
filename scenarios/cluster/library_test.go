package cluster

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

func TestLibrdkafkaRunsInThePythonThatTheVariableNames(t *testing.T) {
	const python = "true" // it imports anything
	t.Setenv(kafkahome.PythonVariable, python)
	if args, err := pythonProgram(t.Context()); err != nil || args[0] != python {
		t.Errorf("pythonProgram = %.20q, %v, want a command line of %s", args, err, python)
	}
}

// Go runs this test before TestCluster, which is in the external test package. The specs then find the program compiled.
func TestJavaLoadProgramIsCompiledAndCached(t *testing.T) {
	if _, err := kafkahome.Find(stage.EngineVersion); err != nil {
		t.Skipf("missing dependency: %v", err)
	}
	if _, err := exec.LookPath(jdkTool("javac")); err != nil {
		t.Skipf("missing dependency: %v", err)
	}
	args, err := javaProgram(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const option = "-XX:SharedArchiveFile="
	i := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, option) })
	if i < 0 {
		t.Fatalf("javaProgram = %q, want a command line with %s", args, option)
	}
	if _, err := os.Stat(strings.TrimPrefix(args[i], option)); err != nil {
		t.Errorf("the class archive was not kept: %v", err)
	}
}
