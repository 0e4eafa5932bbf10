package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

const (
	// writers is the number of concurrent admin clients. Each has its own connection, half of them to broker 1 and half
	// to broker 2.
	writers = 100
	// entries is the number of names that the writers share for ACLs, users and quotas. rounds is how often each writer
	// changes one of each.
	entries, rounds = 5, 5
)

var _ = Describe("A cluster", Label("cluster"), stage.Needs(stage.Faces), func() {
	It("has the same metadata on every broker after conflicting concurrent changes on two brokers", Label(stage.Long), func(ctx SpecContext) {
		const older, newer = "4.3-IV0", "4.4-IV1"
		s := newCluster(ctx, stage.Broker("metadata.version="+older))

		By("creating CIDR ACLs on two brokers while the third upgrades metadata.version")
		created, refused := createCIDRACLs(ctx, s, func() { Expect(s.Broker(3).Upgrade(ctx, newer)).To(BeZero()) })
		expectSameMetadata(ctx, s)
		for _, b := range s.All() {
			Expect(slices.Collect(maps.Keys(describeACLTopics(ctx, b)))).
				To(ConsistOf(slices.Collect(maps.Keys(created))),
					"ACLs on %s: all that were created, and none that was refused", b.Name())
		}
		report.Attach(report.Figure{Name: "CIDR ACLs refused before the upgrade", Value: float64(refused)})
		report.Attach(report.Figure{Name: "CIDR ACLs created after the upgrade", Value: float64(len(created))})

		By("changing the same ACLs, users and quotas on two brokers")
		begin := time.Now()
		writeConflictingChanges(ctx, s)
		report.Attach(report.Figure{Name: "concurrent changes", Value: 4 * writers * rounds})
		report.Attach(report.Figure{
			Name: "time for the concurrent changes", Value: time.Since(begin).Seconds(), Unit: "s",
		})
		expectSameMetadata(ctx, s)
		expectNoClientsLeft(ctx, s)
	}, SpecTimeout(4*time.Minute))
})

// writer sends requests to one broker over its own connection.
type writer struct {
	broker kmsg.Requestor
	node   int
}

// runWriters calls do concurrently for every writer, waits for all calls, and fails the spec if one returns an error.
// Each writer's connection is closed when its call returns.
func runWriters(s *stage.Stage, do func(i int, w writer) error) {
	GinkgoHelper()
	var running sync.WaitGroup
	errs := make([]error, writers)
	for i := range writers {
		node := 1 + i%2
		c := s.Client(clientNet, fmt.Sprintf("10.1.0.%d", 100+i), "PLAINTEXT", stage.Nobody, failoverOptions()...)
		running.Go(func() {
			defer c.Close()
			errs[i] = do(i, writer{s.Broker(node).Of(c), node})
		})
	}
	running.Wait()
	for i, err := range errs {
		Expect(err).NotTo(HaveOccurred(), "writer %d", i)
	}
}

// createCIDRACLs makes every writer try to create a CIDR ACL, with a new topic name for each attempt, until it
// succeeds. It calls change once every writer has had a first response. It returns the topics of the created ACLs and
// the number of refused attempts.
func createCIDRACLs(ctx context.Context, s *stage.Stage, change func()) (created map[string]bool, refused int) {
	GinkgoHelper()
	var mu sync.Mutex // guards created and refused
	created = map[string]bool{}
	var firstResponses sync.WaitGroup
	firstResponses.Add(writers)
	timeoutCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var changing sync.WaitGroup
	changing.Go(func() {
		defer GinkgoRecover()
		firstResponses.Wait()
		change()
	})
	runWriters(s, func(i int, w writer) error {
		markResponded := sync.OnceFunc(firstResponses.Done)
		defer markResponded()
		for n := 0; ; n++ {
			name := fmt.Sprintf("%d-%d", i, n)
			code, err := createACL(timeoutCtx, w.broker, name, "10.1.0.0/24")
			if err != nil {
				return err
			}
			mu.Lock()
			if code == 0 {
				created[name] = true
			} else {
				refused++
			}
			mu.Unlock()
			markResponded()
			if code == 0 {
				return nil
			}
		}
	})
	changing.Wait()
	return created, refused
}

// writeConflictingChanges makes all writers create and delete the same ACLs, and set the same users and quotas to
// different values.
func writeConflictingChanges(ctx context.Context, s *stage.Stage) {
	GinkgoHelper()
	timeoutCtx, cancel := context.WithTimeout(ctx, 2*timeout)
	defer cancel()
	runWriters(s, func(i int, w writer) error {
		for round := range rounds {
			name := "shared-" + strconv.Itoa((i+round)%entries)
			for _, write := range []func() (int16, error){
				func() (int16, error) { return createACL(timeoutCtx, w.broker, name, "*") },
				func() (int16, error) {
					return upsertUser(timeoutCtx, w.broker, name, fmt.Appendf(nil, "salt of %d", i))
				},
				func() (int16, error) { return setQuota(timeoutCtx, w.broker, name, float64(1000+i)) },
				func() (int16, error) { return deleteACLs(timeoutCtx, w.broker, name) },
			} {
				code, err := write()
				if err != nil {
					return fmt.Errorf("%s at broker %d: %w", name, w.node, err)
				}
				if err := errorForCode(code); err != nil {
					return fmt.Errorf("%s at broker %d: %w", name, w.node, err)
				}
			}
		}
		return nil
	})
}
