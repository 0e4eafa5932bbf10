package listing

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/scenarios/internal/suitekit"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// closeReasonsCheck is the name under which the report lists the check of [expectClosed] if it is skipped.
const closeReasonsCheck = "close reasons"

// expectClosed waits until the broker's count of connections closed for this reason matches the count parameter, which
// is a number or a Gomega matcher. It skips the check if the target has no metrics.
func expectClosed(ctx context.Context, s *stage.Stage, reason string, count any) {
	GinkgoHelper()
	if stage.Checks(closeReasonsCheck, stage.Metrics) {
		suitekit.AwaitClosed(ctx, s, reason, count, 20*time.Second)
	}
}
