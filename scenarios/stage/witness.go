package stage

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"sync"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/observe/kernelsource"
)

// Witness is an independent kernel counter for the connections of some of the broker's listeners. This process loads
// its eBPF programs, separately from those that the broker uses. A spec can thus get high-water marks for exactly the
// listeners that a limit covers, and reset them when the limit changes. Connections that already exist when counting
// starts are included.
type Witness struct {
	netnsPath string // path of the broker's network namespace
	dir       string // holds the Unix socket; it is the lab's directory, so it is removed with the lab
	ports     []uint16

	mu         sync.Mutex // guards the fields below
	client     *kernelsource.Client
	stopServer func()
}

// Witness starts a [Witness] that counts the connections of these listeners until the spec ends. It skips the spec if
// the kernel cannot count exactly.
func (s *Stage) Witness(ctx context.Context, listeners ...string) *Witness {
	GinkgoHelper()
	s.NeedKernel(ctx)
	ns, err := s.node.Netns()
	Expect(err).NotTo(HaveOccurred())
	w := &Witness{netnsPath: ns.Path(), dir: s.lab.Folder()}
	for _, name := range listeners {
		w.ports = append(w.ports, s.listener(name).Port)
	}
	DeferCleanup(w.Close)
	w.startExact(ctx)
	return w
}

// startExact starts counting, and skips the spec unless the counts are exact.
func (w *Witness) startExact(ctx context.Context) {
	GinkgoHelper()
	w.start(ctx)
	r, err := w.client.Report(ctx)
	Expect(err).NotTo(HaveOccurred())
	if r.Exactness != broker.KernelExact {
		skipForAccounting(ctx, "kernel accounting of existing connections is not exact: "+r.Why)
	}
}

// start runs a kernel accounting server with its own eBPF programs, connects to it over a Unix socket, and watches the
// ports.
func (w *Witness) start(ctx context.Context) {
	GinkgoHelper()
	dir, err := os.MkdirTemp(w.dir, "witness-")
	Expect(err).NotTo(HaveOccurred())
	socket := filepath.Join(dir, "counts")
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket, Net: "unix"})
	Expect(err).NotTo(HaveOccurred())
	serveCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	var serving sync.WaitGroup
	serving.Go(func() {
		defer GinkgoRecover()
		Expect(kernelsource.Serve(serveCtx, l, kernelsource.Options{})).To(Succeed())
	})
	w.stopServer = func() {
		stop()
		serving.Wait()
		Expect(os.RemoveAll(dir)).To(Succeed())
	}
	ns, err := os.Open(w.netnsPath)
	Expect(err).NotTo(HaveOccurred())
	w.client, err = kernelsource.Dial(socket, ns) //nolint:contextcheck // Dial has its own timeout
	Expect(ns.Close()).To(Succeed())
	Expect(err).NotTo(HaveOccurred())
	Expect(w.client.Watch(w.ports)).To(Succeed()) //nolint:contextcheck // Watch has its own timeout
}

// Again restarts the counting. The counts and high-water marks start over from the connections that exist now.
func (w *Witness) Again(ctx context.Context) {
	GinkgoHelper()
	w.Close()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.startExact(ctx)
}

// Close stops the counting. It is called automatically when the spec ends, and may be called more than once.
func (w *Witness) Close() {
	GinkgoHelper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopServer == nil {
		return
	}
	if w.client != nil {
		Expect(w.client.Close()).To(Succeed())
	}
	w.stopServer()
	w.client, w.stopServer = nil, nil
}

// tryReport returns the kernel's counts, whether or not they are exact.
func (w *Witness) tryReport(ctx context.Context) (broker.KernelReport, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.client == nil {
		return broker.KernelReport{}, errNoResponse // the witness is closed
	}
	return w.client.Report(ctx)
}

// Report returns the kernel's counts. It fails the spec unless they are exact.
func (w *Witness) Report(ctx context.Context) broker.KernelReport {
	GinkgoHelper()
	w.mu.Lock()
	defer w.mu.Unlock()
	r, err := w.client.Report(ctx)
	Expect(err).NotTo(HaveOccurred())
	Expect(r.Exactness).To(Equal(broker.KernelExact), "exactness of the kernel's counts (reason %q)", r.Why)
	return r
}
