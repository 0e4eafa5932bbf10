package shortage_test

import (
	"context"
	"io"
	"runtime"
	"sync"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/jobs/suites"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// fillCPUs keeps every CPU busy for d, or until ctx ends.
func fillCPUs(ctx context.Context, d time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	threads := 4 * runtime.NumCPU()
	previousMaxProcs := runtime.GOMAXPROCS(threads)
	defer runtime.GOMAXPROCS(previousMaxProcs)
	var spinning sync.WaitGroup
	for range threads {
		spinning.Go(func() {
			for ctx.Err() == nil {
				continue
			}
		})
	}
	spinning.Wait()
}

var _ = Describe("On full CPUs", Label("full"), func() {
	BeforeEach(stage.Alone)
	It("times out", func(ctx SpecContext) {
		By("spinning")
		fillCPUs(ctx, time.Minute)
	}, SpecTimeout(12*time.Second)) // exceeds the 10 s that Watch.Before examines, so those 10 s omit the threads' slow start
	It("gets a wrong answer", func(ctx SpecContext) {
		fillCPUs(ctx, 2*time.Second)
		Expect("allowed").To(Equal("denied"))
	})
})

func TestOnFullCPUsATimeoutIsInconclusiveAndAWrongAnswerFails(t *testing.T) {
	testenv.Long(t, "it fills the CPUs for 14 seconds")
	g := NewWithT(t)
	r, err := suites.Run(suites.Options{Out: io.Discard})
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(r.Specs).To(ConsistOf(
		And(HaveField("Outcome", outcome.Inconclusive), HaveField("Message", ContainSubstring("spinning"))),
		And(HaveField("Outcome", outcome.Failed), HaveField("Message", ContainSubstring("denied"))),
	))
}
