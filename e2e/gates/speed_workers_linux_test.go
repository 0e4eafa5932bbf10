package gates

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// Under speedDescriptors, a crowd of speedCrowd clients needs two worker processes and two brokers.
const (
	speedDescriptors = 512
	speedCrowd       = 520
)

// addCrowd adds a group that is too large for one process, so that all groups run in worker processes. The crowd has
// its own brokers and subnet, and is gone before the step that checks the other groups.
func (c *speedCase) addCrowd() {
	broker := "{kind: broker}"
	if len(c.file.acls) > 0 {
		broker = flowMap("kind: broker", mapIfSet("config", gateAuthorizer))
	}
	c.file.nodes = append(c.file.nodes, "broker2: "+broker, "broker3: "+broker)
	c.file.subnets = append(c.file.subnets, "lobby: {cidr: 10.3.0.0/22}")
	crowd := fmt.Sprintf("crowd: {count: %d, from: lobby, to: [broker2, broker3], parallel: 40}", speedCrowd)
	c.file.clients = append(c.file.clients, crowd)
	c.file.addStep("connect: crowd", "until: {crowd.connected: 100%}")
	c.file.addStep("disconnect: crowd")
}

// brokerlabWithFewDescriptors runs the binary under test with a limit of speedDescriptors.
func brokerlabWithFewDescriptors(t *testing.T, args ...string) harness.Result {
	t.Helper()
	script := fmt.Sprintf(`ulimit -n %d && exec "$@"`, speedDescriptors)
	return harness.Run(t, "", "sh", append([]string{"-c", script, "sh", harness.BinaryPath(t)}, args...)...)
}

// usedWorkers reports whether the first step started two worker processes.
func (r gateResult) usedWorkers() bool {
	return slices.ContainsFunc(r.Steps[0].Notes, func(note string) bool {
		return strings.HasPrefix(note, "worker processes: 2,")
	})
}
