package realapp

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// edgeValues are on both sides of each limit that a library has. librdkafka cuts a number to 32 bits, which a model refuses.
func edgeValues(java bool) []string {
	values := []string{
		"-2", "-1", "0", "1", "9", "10", "99", "100", "999", "1000", "10000", "10001", "30004", "30005", "300000", "300001",
		"3600000", "3600001", "2147483647", "2147483648", "true", "FALSE", "t", "yes", "none", "Rebootstrap",
	}
	if java {
		values = append(values, "-9223372036854775808", "9223372036854775807", "9223372036854775808")
	}
	return values
}

func TestAModelAcceptsTheValuesThatItsLibraryAccepts(t *testing.T) {
	testenv.Long(t, "it starts the client libraries")
	python, _ := filepath.Abs(cmp.Or(os.Getenv(kafkahome.PythonVariable), "../../../../build/clients/venv/bin/python"))
	if _, err := os.Stat(python); err != nil {
		t.Skip("missing dependency: confluent-kafka is not installed: make client-libraries installs it")
	}
	t.Setenv(kafkahome.PythonVariable, python)
	for _, name := range []string{"java-producer", "java-consumer", "librdkafka-producer", "librdkafka-consumer"} {
		for _, key := range (&fleet.App{Name: name}).PropertyNames() {
			if key == fleet.PreferIPv6Property {
				continue // it is not the library's, and a JVM accepts any value
			}
			t.Run(name+" "+key, func(t *testing.T) {
				p := startLibrary(t, name)
				for _, value := range edgeValues(p.spec.App.Java()) {
					p.configure(map[string]string{key: value})
					p.prepare()
					_, library := p.ready(t.Context())
					model := (&fleet.App{Name: name, Properties: map[string]string{key: value}}).Validate()
					if (library == nil) != (model == nil) {
						t.Errorf("%s: the library says %v, and the model %v", value, library, model)
					}
				}
			})
		}
	}
}

// startLibrary returns a program that has accepted the default configs.
func startLibrary(t *testing.T, name string) *process {
	t.Helper()
	g, _ := oneApp(t, name)
	s := g.spec
	s.App.GroupID = "g"
	s.Lab.Scenario = &topology.Scenario{}
	if _, err := s.kafka(); err != nil {
		t.Skip("missing dependency: Kafka 4.4.0 is not installed: make kafka installs it")
	}
	args, err := s.command(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	p, err := s.startProcess(t.Context(), s.config(), nil, func(ctx context.Context, c netlab.Command) error { return runHere(ctx, args, &c) })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.close)
	if _, err := p.ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return p
}
