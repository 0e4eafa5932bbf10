package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

const (
	// clientNet is the subnet of the clients. It contains no brokers.
	clientNet = "10.1.0.0/24"
	// topic is the topic of the workload. Each broker leads several of its partitions.
	topic      = "orders"
	partitions = 12
	// groupPrefix, followed by the name of a library, is the name of that library's consumer group.
	groupPrefix = "billing-"
	// produceInterval is the time between two records of one producer.
	produceInterval = 5 * time.Millisecond
	// timeout bounds each wait for a state that the cluster must reach on its own. It is generous because the machine
	// may be busy.
	timeout = 60 * time.Second
)

// libraryClients controls the clients of one library: idempotent producers with acks=all, and a consumer group that
// reads the records of all libraries. The clients record their results in the journal.
type libraryClients interface {
	// flush stops producing, and waits until each record has been acknowledged or has failed, or until ctx ends.
	flush(ctx context.Context) error
	// stop stops all clients. A separate client process is killed if it has not exited when ctx ends. stop may be
	// called more than once.
	stop(ctx context.Context)
}

// workload is the traffic that runs throughout a spec: clients of several libraries, and an administrator that creates
// ACLs and users.
type workload struct {
	*journal

	stage     *stage.Stage
	libraries []library
	clients   []libraryClients // clients[i] holds the clients of libraries[i].
	admin     *adminWriter
}

// startWorkload creates the topic and starts a workload with every client library that is installed. It waits until
// each library has had a record acknowledged in every partition.
func startWorkload(ctx context.Context, s *stage.Stage) *workload {
	GinkgoHelper()
	return startWorkloadWith(ctx, s, allLibraries()...)
}

// startWorkloadWith is like [startWorkload], but uses only the given libraries. A library that is not available is left
// out, and the report shows why.
func startWorkloadWith(ctx context.Context, s *stage.Stage, libraries ...library) *workload {
	GinkgoHelper()
	s.CreateTopic(ctx, topic, partitions)
	w := &workload{journal: newJournal(), stage: s}
	table := report.Table{Name: "Client libraries", Columns: []string{"library", "available"}}
	DeferCleanup(func(ctx SpecContext) { w.stop(ctx) }, NodeTimeout(2*timeout)) //nolint:contextcheck // the spec's context has ended when cleanups run
	for _, lib := range libraries {
		args, err := lib.command(ctx)
		if err != nil {
			table.Rows = append(table.Rows, []string{string(lib), "no: " + err.Error()})
			GinkgoWriter.Printf("running without %s clients: %v\n", lib, err)
			continue
		}
		table.Rows = append(table.Rows, []string{string(lib), "yes"})
		w.libraries = append(w.libraries, lib)
		if lib == franzGo {
			w.clients = append(w.clients, startFranzClients(ctx, s, w.journal))
		} else {
			w.clients = append(w.clients, startClientProcess(ctx, s, lib, args, w.journal))
		}
	}
	report.Attach(table)
	w.admin = startAdminWriter(ctx, s)
	w.expectProgress(ctx)
	return w
}

// expectProgress waits until every library has had a new acknowledgement in every partition.
func (w *workload) expectProgress(ctx context.Context) {
	GinkgoHelper()
	since := time.Now()
	Eventually(func() []stream { return w.stalledStreams(w.libraries, since) }).WithContext(ctx).WithTimeout(timeout).
		Should(BeEmpty(), func() string {
			failures := cmp.Or(formatCounts(w.failureCounts()), "none")
			return "partitions without a newly acknowledged record (producer errors so far: " + failures + ")"
		})
}

// stop stops the workload without flushing it. It may be called more than once.
func (w *workload) stop(ctx context.Context) {
	timeoutCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if w.admin != nil {
		w.admin.stop()
	}
	var stopping sync.WaitGroup
	for _, c := range w.clients {
		stopping.Go(func() { c.stop(timeoutCtx) })
	}
	stopping.Wait()
}

// stopAndVerify stops the workload and checks the outcome. Each acknowledged record must be in the topic exactly once
// and reach every consumer group. Every broker must have the acknowledged ACLs and users, and the same metadata. After
// the clients have stopped, neither the brokers nor the kernel may still count a client connection.
func (w *workload) stopAndVerify(ctx context.Context) {
	GinkgoHelper()
	w.expectProgress(ctx)
	flushCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for i, c := range w.clients {
		Expect(c.flush(flushCtx)).To(Succeed(), "flushing the %s producers", w.libraries[i])
	}
	w.expectExactlyOnce(w.readTopic(ctx))
	for _, lib := range w.libraries {
		Eventually(func() []string { return w.unconsumedValues(lib) }).WithContext(ctx).WithTimeout(timeout).
			Should(BeEmpty(), "acknowledged records that the %s group has not consumed", lib)
	}
	w.admin.finish(ctx)
	expectSameMetadata(ctx, w.stage)
	w.stop(ctx)
	expectNoClientsLeft(ctx, w.stage)
}

// expectExactlyOnce fails the spec if positionsByValue, the result of [workload.readTopic], lacks an acknowledged
// record or contains any record twice. It adds the journal's figures to the report.
func (w *workload) expectExactlyOnce(positionsByValue map[string][]position) {
	GinkgoHelper()
	var lost, duplicated []string
	for value, ackedAt := range w.ackedRecords() {
		if len(positionsByValue[value]) == 0 {
			lost = append(lost, fmt.Sprintf("%s %v", value, ackedAt))
		}
	}
	for value, positions := range positionsByValue {
		if len(positions) > 1 {
			duplicated = append(duplicated, fmt.Sprintf("%s %v", value, positions))
		}
	}
	ackCounts, longestGaps := w.statsByLibrary()
	for _, lib := range w.libraries {
		report.Attach(report.Figure{Name: "records acknowledged, " + string(lib), Value: float64(ackCounts[lib])})
		report.Attach(report.Figure{
			Name: "longest wait for an acknowledgement, " + string(lib), Value: longestGaps[lib].Seconds(), Unit: "s",
		})
	}
	report.Attach(report.Figure{Name: "records not acknowledged", Value: float64(sum(w.failureCounts()))})
	GinkgoWriter.Printf("not acknowledged: %s\n", formatCounts(w.failureCounts()))
	Expect(lost).To(BeEmpty(), "acknowledged records that are missing from topic %s (%d in all)", topic, len(lost))
	Expect(duplicated).To(BeEmpty(), "duplicate records from idempotent producers (%d in all)", len(duplicated))
}

// readTopic reads the topic from its start to its current end, and returns the partitions and offsets at which each
// record value occurs.
func (w *workload) readTopic(ctx context.Context) map[string][]position {
	GinkgoHelper()
	// unreadEndOffsets holds the end offset of each partition that has not been read to its end yet.
	unreadEndOffsets := map[int32]int64{}
	for p := range int32(partitions) {
		var end int64
		// Retry, because a broker that was partitioned may still have a dead pooled connection to the engine.
		Eventually(func() (err error) {
			end, err = w.stage.EndOffset(ctx, topic, p)
			return err
		}).WithContext(ctx).WithTimeout(timeout).Should(Succeed(), "ListOffsets for %s-%d", topic, p)
		if end > 0 {
			unreadEndOffsets[p] = end
		}
	}
	consumer := w.stage.Client(clientNet, "10.1.0.30", "SASL_PLAINTEXT", "bob",
		append(failoverOptions(), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	defer consumer.Close()
	positionsByValue := map[string][]position{}
	timeoutCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for len(unreadEndOffsets) > 0 {
		fetches := consumer.PollFetches(timeoutCtx)
		Expect(timeoutCtx.Err()).NotTo(HaveOccurred(),
			"reading %s up to the end offsets of its remaining partitions, %v", topic, unreadEndOffsets)
		fetches.EachRecord(func(r *kgo.Record) {
			value := string(r.Value)
			foundAt := position{stream: stream{partition: r.Partition}, offset: r.Offset}
			positionsByValue[value] = append(positionsByValue[value], foundAt)
		})
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			for _, r := range p.Records {
				if r.Offset >= unreadEndOffsets[p.Partition]-1 {
					delete(unreadEndOffsets, p.Partition)
				}
			}
		})
	}
	return positionsByValue
}

// sum returns the total of a map's values.
func sum[K comparable, N int | int64](counts map[K]N) N {
	n := N(0)
	for _, c := range counts {
		n += c
	}
	return n
}

// formatCounts formats counts as a sorted list, such as "a ×2, b ×1".
func formatCounts(counts map[string]int) string {
	var parts []string
	for text, n := range counts {
		parts = append(parts, fmt.Sprintf("%s ×%d", text, n))
	}
	slices.Sort(parts)
	return strings.Join(parts, ", ")
}
