package cluster

import (
	"context"
	"fmt"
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
	// writerCount is the number of concurrent admin clients. Half of them send their requests to broker 1, and half to
	// broker 2.
	writerCount = 100
	// sharedNameCount is the number of names that the writers share for ACL topics, users and quotas. roundsPerWriter
	// is how many times each writer picks a name and changes the ACLs, the user and the quota with that name.
	sharedNameCount, roundsPerWriter = 5, 5
)

var _ = Describe("A cluster", Label("cluster"), stage.Needs(stage.Faces), func() {
	It("has the same metadata on every broker after conflicting concurrent changes on two brokers", Label(stage.Long), func(ctx SpecContext) {
		const oldVersion, newVersion = "4.3-IV0", "4.4-IV1"
		s := newCluster(ctx, stage.Broker("metadata.version="+oldVersion))

		By("creating CIDR ACLs on two brokers while the third upgrades metadata.version")
		upgrade := func() {
			Expect(s.Broker(3).Upgrade(ctx, newVersion)).
				To(Equal(stage.Refusal{}), "result of UpdateFeatures to metadata.version %s at broker 3", newVersion)
		}
		created, refused := createCIDRACLs(ctx, s, upgrade)
		expectSameMetadata(ctx, s)
		for _, b := range s.All() {
			stored := describeACLTopics(ctx, b)
			Expect(missingNames(created, stored)).
				To(BeEmpty(), "topics of created CIDR ACLs that %s does not have", b.Name())
			Expect(missingNames(stored, created)).
				To(BeEmpty(), "topics of CIDR ACLs that %s has although they were refused", b.Name())
		}
		report.Attach(report.Figure{Name: "CIDR ACLs refused before the upgrade", Value: float64(refused)})
		report.Attach(report.Figure{Name: "CIDR ACLs created after the upgrade", Value: float64(len(created))})

		By("changing the same ACLs, users and quotas on two brokers")
		begin := time.Now()
		writeConflictingChanges(ctx, s)
		// A writer makes four changes in each of its rounds.
		report.Attach(report.Figure{Name: "concurrent changes", Value: 4 * writerCount * roundsPerWriter})
		report.Attach(report.Figure{
			Name: "time for the concurrent changes", Value: time.Since(begin).Seconds(), Unit: "s",
		})
		expectSameMetadata(ctx, s)
		expectNoClientsLeft(ctx, s)
	}, SpecTimeout(4*time.Minute))
})

// writer is one of the concurrent admin clients. It sends its requests to one broker over its own connection.
type writer struct {
	broker kmsg.Requestor
	node   int
}

// runWriters creates [writerCount] writers and calls the write function concurrently for each. It waits for all calls,
// and fails the spec if a call returns an error. Each writer's connection is closed when its call returns.
func runWriters(s *stage.Stage, write func(i int, w writer) error) {
	GinkgoHelper()
	var running sync.WaitGroup
	errs := make([]error, writerCount)
	for i := range writerCount {
		node := 1 + i%2
		c := s.Client(clientNet, fmt.Sprintf("10.1.0.%d", 100+i), "SASL_PLAINTEXT", "admin", failoverOptions()...)
		running.Go(func() {
			defer c.Close()
			broker := s.Broker(node).Of(c) // sends requests to that node through c
			errs[i] = write(i, writer{broker: broker, node: node})
		})
	}
	running.Wait()
	for i, err := range errs {
		Expect(err).NotTo(HaveOccurred(), "concurrent admin client %d", i)
	}
}

// createCIDRACLs makes every writer try to create a CIDR ACL, with a new topic name for each attempt, until it
// succeeds. Once every writer has had a first response, it calls the upgrade function, which must make the brokers
// accept CIDR ACLs. It returns the topics of the created ACLs and the number of refused attempts.
func createCIDRACLs(ctx context.Context, s *stage.Stage, upgrade func()) (created map[string]bool, refused int) {
	GinkgoHelper()
	var mu sync.Mutex // mu guards the two results.
	created = map[string]bool{}
	var firstResponses sync.WaitGroup
	firstResponses.Add(writerCount)
	timeoutCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var upgrading sync.WaitGroup
	upgrading.Go(func() {
		defer GinkgoRecover()
		firstResponses.Wait()
		upgrade()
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
	upgrading.Wait()
	return created, refused
}

// writeConflictingChanges makes all writers create and delete the same ACLs, and set the same users and quotas to
// different values.
func writeConflictingChanges(ctx context.Context, s *stage.Stage) {
	GinkgoHelper()
	timeoutCtx, cancel := context.WithTimeout(ctx, 2*timeout)
	defer cancel()
	runWriters(s, func(i int, w writer) error {
		for round := range roundsPerWriter {
			name := "shared-" + strconv.Itoa((i+round)%sharedNameCount)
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
