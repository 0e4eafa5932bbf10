package stage

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/base/netns"
	"github.com/brokerlab/brokerlab/internal/base/proc"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// CPU returns the CPU time that the broker's process has used since it started.
func (s *Stage) CPU(ctx context.Context) time.Duration {
	GinkgoHelper()
	spent, err := proc.PID(s.pid(ctx)).CPU()
	Expect(err).NotTo(HaveOccurred())
	return spent
}

// Overflows returns two TcpExt counters of the broker's network namespace. The first, ListenOverflows, counts
// connections that were dropped because an accept queue was full. The second, ListenDrops, counts those that a listener
// dropped for that or any other reason.
func (s *Stage) Overflows(context.Context) (overflows, drops int64) {
	GinkgoHelper()
	ns, err := s.node.Netns()
	Expect(err).NotTo(HaveOccurred())
	Expect(ns.Do(func() (err error) {
		overflows, drops, err = proc.Thread().Overflows()
		return err
	})).To(Succeed())
	return overflows, drops
}

// TimeWait counts the TIME_WAIT sockets of a listener's connections on the broker's side, and on the clients' side in
// the subnet with this prefix. The side that closes first keeps the socket in TIME_WAIT.
func (s *Stage) TimeWait(_ context.Context, prefix, listener string) (broker, clients int) {
	GinkgoHelper()
	port := s.listener(listener).Port
	brokerNS, err := s.node.Netns()
	Expect(err).NotTo(HaveOccurred())
	clientNS, err := s.Network(prefix).subnet.Netns()
	Expect(err).NotTo(HaveOccurred())
	const localField, remoteField = 1, 2
	return countTimeWait(brokerNS, localField, port), countTimeWait(clientNS, remoteField, port)
}

// countTimeWait counts the TIME_WAIT sockets in ns that have this port. field is the column of /proc/net/tcp to look
// in: that of the local address or that of the remote address.
func countTimeWait(ns *netns.Handle, field int, port uint16) int {
	GinkgoHelper()
	const stateField, timeWaitState = 3, "06"
	portSuffix := fmt.Sprintf(":%04X", port)
	n := 0
	for line := range strings.Lines(readProcNet(ns, "tcp") + readProcNet(ns, "tcp6")) {
		fields := strings.Fields(line)
		if len(fields) > stateField && fields[stateField] == timeWaitState &&
			strings.HasSuffix(fields[field], portSuffix) {
			n++
		}
	}
	return n
}

// readProcNet reads a file of /proc/net inside ns. It returns "" if the file does not exist.
func readProcNet(ns *netns.Handle, name string) string {
	GinkgoHelper()
	var text []byte
	Expect(ns.Do(func() error {
		var err error
		text, err = os.ReadFile("/proc/thread-self/net/" + name)
		if os.IsNotExist(err) {
			return nil // tcp6 is absent without IPv6
		}
		return err
	})).To(Succeed())
	return string(text)
}

// Memory is the resident memory of the broker's process in bytes, as the kernel reports it.
type Memory struct {
	Resident int64 // VmRSS: the current size
	Peak     int64 // VmHWM: the maximum since the process started, or since [Stage.ResetPeak]
}

// Memory returns the current and the peak resident memory of the broker's process.
func (s *Stage) Memory(ctx context.Context) Memory {
	GinkgoHelper()
	m, err := proc.PID(s.pid(ctx)).Memory()
	Expect(err).NotTo(HaveOccurred())
	return Memory{Resident: m.Resident, Peak: m.Peak}
}

// ResetPeak resets the broker's peak memory to its current resident memory, and returns the resident memory in bytes.
func (s *Stage) ResetPeak(ctx context.Context) int64 {
	GinkgoHelper()
	const resetPeak = "5" // writing 5 to clear_refs resets VmHWM; see proc(5)
	Expect(os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", s.pid(ctx)), []byte(resetPeak), 0)).To(Succeed())
	return s.Memory(ctx).Resident
}

// Since returns a histogram of the values recorded between two snapshots of one histogram. A nil snapshot counts as
// empty.
func Since(after, before *hdrhistogram.Histogram) *hdrhistogram.Histogram {
	current := fleet.NewHistogram()
	if after != nil {
		current.Merge(after)
	}
	if before == nil {
		return current
	}
	added := fleet.NewHistogram()
	countsBefore := map[int64]int64{}
	for _, bar := range before.Distribution() {
		countsBefore[bar.To] = bar.Count
	}
	for _, bar := range current.Distribution() {
		if n := bar.Count - countsBefore[bar.To]; n > 0 {
			_ = added.RecordValues(bar.To, n) // cannot fail: the value comes from a histogram with the same range
		}
	}
	return added
}
