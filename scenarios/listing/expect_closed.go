package listing

import (
	"context"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// closeReasons is the report's name for the check that is skipped on a target without metrics.
const closeReasons = "close reasons"

// expectClosed waits until the broker has closed a number of connections for a reason. count is a number or a matcher.
func expectClosed(ctx context.Context, s *stage.Stage, reason string, count any) {
	GinkgoHelper()
	if stage.Checks(closeReasons, stage.Metrics) {
		Eventually(s.Closed).WithContext(ctx).WithTimeout(20 * time.Second).Should(HaveKeyWithValue(reason, count))
	}
}
