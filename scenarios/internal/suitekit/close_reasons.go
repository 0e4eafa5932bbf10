package suitekit

import (
	"context"
	"fmt"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/onsi/gomega/types"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// AwaitClosed waits until the broker has counted connections with this close reason, and their number matches the want
// parameter, which is an int or a Gomega matcher. The target must have metrics.
func AwaitClosed(ctx context.Context, s *stage.Stage, reason string, want any, timeout time.Duration) {
	GinkgoHelper()
	matcher, isMatcher := want.(types.GomegaMatcher)
	if !isMatcher {
		matcher = Equal(want)
	}
	var closed map[string]int
	Eventually(func() int {
		closed = s.Closed(ctx)
		return closed[reason]
	}).WithContext(ctx).WithTimeout(timeout).Should(And(matcher, Not(BeZero())), func() string {
		return fmt.Sprintf("connections that the broker counts with the close reason %s (all reasons: %v)",
			reason, closed)
	})
}
