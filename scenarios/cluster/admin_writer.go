package cluster

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

const (
	// adminNamePrefix starts the names of the adminWriter's users, and of the topics in its ACLs.
	adminNamePrefix = "clerk-"
	// adminInterval is the time between two of the adminWriter's requests.
	adminInterval = 100 * time.Millisecond
	// adminTimeout is how long the adminWriter waits for each response.
	adminTimeout = 5 * time.Second
)

// adminWriter creates ACLs and users in the background, cycling through the brokers. It remembers the acknowledged
// changes, so that [adminWriter.finish] can check that none was lost.
type adminWriter struct {
	stage   *stage.Stage
	cancel  context.CancelFunc
	running sync.WaitGroup

	// The following fields belong to the goroutine of [adminWriter.run] until that goroutine has exited. The two sets
	// hold the ACL topics and the user names whose creation a broker acknowledged.
	ackedACLTopics, ackedUsers map[string]bool
	// failures counts the failed requests by error text.
	failures map[string]int
}

// startAdminWriter starts a writer that runs until it is stopped, even if ctx ends first.
func startAdminWriter(ctx context.Context, s *stage.Stage) *adminWriter {
	runCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	w := &adminWriter{
		stage: s, cancel: stop, ackedACLTopics: map[string]bool{}, ackedUsers: map[string]bool{},
		failures: map[string]int{},
	}
	w.running.Go(func() { w.run(runCtx) })
	return w
}

// run alternately creates an ACL and a user, at most one per [adminInterval], until ctx ends.
func (w *adminWriter) run(ctx context.Context) {
	tick := time.NewTicker(adminInterval)
	defer tick.Stop()
	for n := 0; ; n++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		brokers := w.stage.All()
		brokerIndex := (n / 2) % len(brokers)  // each broker gets one ACL and then one user
		broker := brokers[brokerIndex].Of(nil) // sends through the stage's admin client
		name := adminNamePrefix + strconv.Itoa(n)
		requestCtx, cancel := context.WithTimeout(ctx, adminTimeout)
		if n%2 == 0 {
			code, err := createACL(requestCtx, broker, name, "*")
			w.recordResult(ctx, w.ackedACLTopics, name, code, err)
		} else {
			code, err := upsertUser(requestCtx, broker, name, []byte("salt of "+name))
			w.recordResult(ctx, w.ackedUsers, name, code, err)
		}
		cancel()
	}
}

// recordResult adds the name to the acknowledged set if the request succeeded. Otherwise it counts the error, unless
// the writer is stopping.
func (w *adminWriter) recordResult(
	ctx context.Context, acknowledged map[string]bool, name string, code int16, err error,
) {
	if err == nil {
		err = errorForCode(code)
	}
	switch {
	case err == nil:
		acknowledged[name] = true
	case ctx.Err() == nil:
		w.failures[err.Error()]++
	}
}

// stop stops the writer and waits for its goroutine. It may be called more than once.
func (w *adminWriter) stop() {
	w.cancel()
	w.running.Wait()
}

// finish stops the writer, adds its count to the report, and waits until every broker has all acknowledged ACLs and
// users. It fails the spec if no ACL or no user was acknowledged.
func (w *adminWriter) finish(ctx context.Context) {
	GinkgoHelper()
	w.stop()
	GinkgoWriter.Printf("ACLs and users not acknowledged: %s\n", formatCounts(w.failures))
	report.Attach(report.Figure{
		Name: "ACLs and users acknowledged", Value: float64(len(w.ackedACLTopics) + len(w.ackedUsers)),
	})
	Expect(w.ackedACLTopics).NotTo(BeEmpty(), "acknowledged CreateAcls requests of the background admin client")
	Expect(w.ackedUsers).
		NotTo(BeEmpty(), "acknowledged AlterUserScramCredentials requests of the background admin client")
	for _, b := range w.stage.All() {
		Eventually(func() []string { return missingNames(w.ackedACLTopics, describeACLTopics(ctx, b)) }).
			WithContext(ctx).WithTimeout(timeout).
			Should(BeEmpty(), "acknowledged ACLs that %s does not have", b.Name())
		Eventually(func() []string { return missingNames(w.ackedUsers, describeUsers(ctx, b)) }).
			WithContext(ctx).WithTimeout(timeout).
			Should(BeEmpty(), "acknowledged users that %s does not have", b.Name())
	}
}

// missingNames returns the sorted names that are in want but not in got.
func missingNames(want, got map[string]bool) []string {
	names := slices.Sorted(maps.Keys(want))
	return slices.DeleteFunc(names, func(name string) bool { return got[name] })
}

// describeACLTopics returns the topics for which a broker has an ACL of aclPrincipal.
func describeACLTopics(ctx context.Context, b *stage.Stage) map[string]bool {
	GinkgoHelper()
	filter := acl.AnyFilter()
	filter.Type = acl.Topic
	filter.Principal = new(aclPrincipal)
	adminClient := b.Of(nil)
	found, err := admin.ACLs(adminClient).Describe(ctx, filter)
	Expect(err).NotTo(HaveOccurred())
	names := map[string]bool{}
	for _, binding := range found {
		names[binding.Name] = true
	}
	return names
}

// describeUsers returns the users for which a broker has SCRAM credentials.
func describeUsers(ctx context.Context, b *stage.Stage) map[string]bool {
	GinkgoHelper()
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	resp, ok := b.Ask(ctx, req).(*kmsg.DescribeUserSCRAMCredentialsResponse)
	Expect(ok).To(BeTrue(), "whether the response of %s has the type of DescribeUserScramCredentials", b.Name())
	Expect(errorForCode(resp.ErrorCode)).To(Succeed(), "DescribeUserScramCredentials at %s", b.Name())
	names := map[string]bool{}
	for i := range resp.Results {
		names[resp.Results[i].User] = true
	}
	return names
}
