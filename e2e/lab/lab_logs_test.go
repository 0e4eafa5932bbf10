package lab

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

func TestTheAuthorizerLogOfALabsOwnBrokerShowsWhatAClientDid(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	harness.NeedKcat(t)
	name, port := fmt.Sprint("logs-", os.Getpid()), kit.FreePort()
	lab := harness.WriteFile(t, t.TempDir(), "lab.yaml", fmt.Sprintf(`name: %s
nodes:
  broker:
    kind: broker
    logs: [authorizer]
    expose: [%d]
    config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer, allow.everyone.if.no.acl.found: true}
`, name, port))
	t.Cleanup(func() { harness.Brokerlab(t, "lab", "down", name) })
	harness.Brokerlab(t, "lab", "up", lab).Expect(t, 0, "logs (authorizer) are removed with the lab", "lab logs "+name+" broker")
	harness.MustRun(t, "record", "kcat", "-P", "-b", fmt.Sprint("127.0.0.1:", port), "-t", "orders")
	log := harness.MustRun(t, "", harness.BinaryPath(t), "lab", "logs", name, "broker")
	if want := "Cluster:LITERAL:kafka-cluster for request = Metadata"; !strings.Contains(log, want) {
		t.Errorf("the log lacks the check that created the topic, %q:\n%s", want, log)
	}
	got := strings.Join(strings.Fields(harness.MustRun(t, log, harness.BinaryPath(t), "connections", "clients", "--log", "-")), " ")
	for _, want := range []string{"principal User:ANONYMOUS", "produces orders", " 0 not understood"} {
		if !strings.Contains(got, want) {
			t.Errorf("connections clients --log = %q, want %q in it", got, want)
		}
	}
}
