package stage

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/observe/kernel"
	"github.com/brokerlab/brokerlab/internal/observe/kernelsource"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// Alone sets up the checks of [New] for a spec that needs no lab. When the spec ends, it checks for leaked goroutines
// and file descriptors. If the spec failed, it also checks whether the machine was too small.
func Alone() {
	GinkgoHelper()
	new(diagnosis).start()
	startLeakCheck()
}

// Program is a minimal TCP server in this process, for specs that count connections without a broker. It accepts every
// connection, discards what it reads and never writes.
type Program struct {
	// Addr is the address that the server listens on.
	Addr netip.AddrPort

	mu    sync.Mutex // guards the fields below
	conns map[net.Conn]bool
}

// Listen starts a [Program] on address, such as "127.0.0.1:0", "[::1]:0", or ":0" for both address families. The server
// stops when the spec ends.
func Listen(ctx context.Context, address string) *Program {
	GinkgoHelper()
	if strings.HasPrefix(address, "[") {
		needIPv6Loopback()
	}
	var config net.ListenConfig
	l, err := config.Listen(context.WithoutCancel(ctx), "tcp", address)
	Expect(err).NotTo(HaveOccurred())
	p := &Program{Addr: netip.MustParseAddrPort(l.Addr().String()), conns: map[net.Conn]bool{}}
	var goroutines sync.WaitGroup
	goroutines.Go(func() { p.serve(l, &goroutines) })
	DeferCleanup(func() {
		Expect(l.Close()).To(Succeed())
		p.mu.Lock()
		for c := range p.conns {
			_ = c.Close()
		}
		p.mu.Unlock()
		goroutines.Wait()
	})
	return p
}

// needIPv6Loopback skips the spec unless this process can listen on ::1.
func needIPv6Loopback() {
	GinkgoHelper()
	l, err := net.ListenTCP("tcp6", &net.TCPAddr{IP: net.IPv6loopback})
	if err != nil {
		skip(report.LackKernel, "the spec needs IPv6 on this machine's loopback interface: "+err.Error())
	}
	Expect(l.Close()).To(Succeed())
}

// serve accepts connections until l is closed, and reads from each until the read fails.
func (p *Program) serve(l net.Listener, goroutines *sync.WaitGroup) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		p.mu.Lock()
		p.conns[c] = true
		p.mu.Unlock()
		goroutines.Go(func() {
			var scratch [512]byte
			for {
				if _, err := c.Read(scratch[:]); err != nil {
					break
				}
			}
			p.mu.Lock()
			delete(p.conns, c)
			p.mu.Unlock()
			_ = c.Close()
		})
	}
}

// Port returns the port that the server listens on.
func (p *Program) Port() uint16 { return p.Addr.Port() }

// Held returns the number of connections that are open now.
func (p *Program) Held() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.conns)
}

// Need skips the spec if the kernel lacks a feature, or if the environment disables it. Name the feature with a
// string constant, as in stage.Need(ctx, "accounting"):
//
//   - "accounting": connections can be counted exactly
//   - "seeding": connections that existed before counting began can be counted
//   - "listing": counted connections can be listed
//   - "sock_diag": the socket table can be read
//   - "repair": a client can vanish without FIN or RST
//   - "files": the descriptor limit allows many connections in one process
//   - "btf", "bpf", "cgroup2" and "namespaces": the kernel facilities of these names
func Need(ctx context.Context, f kernel.Feature) {
	GinkgoHelper()
	Expect(kernel.ParseSet(string(f))).Error().NotTo(HaveOccurred(), "the feature that the spec needs")
	disabled, err := kernel.FromEnv()
	Expect(err).NotTo(HaveOccurred())
	if err := kernel.Require(ctx, f, disabled); err != nil {
		skipForKernel(err, err.Error())
	}
}

// skipForKernel skips a spec that needs a kernel feature, which does not work because of err. If this process only
// lacks the privileges for it, the spec says so in place of reason.
func skipForKernel(err error, reason string) {
	GinkgoHelper()
	if kernel.NeedsRoot(err) {
		report.Attach(report.NeedsRoot{})
		reason = "needs root"
	}
	skip(report.LackKernel, reason)
}

// skipForAccounting skips a spec that needs exact kernel counts.
func skipForAccounting(ctx context.Context, reason string) {
	GinkgoHelper()
	disabled, _ := kernel.FromEnv() // an invalid value disables nothing
	skipForKernel(kernel.Require(ctx, kernel.Accounting, disabled), reason)
}

// Counter counts the connections of [Program] servers with eBPF. It runs in this process and watches this process's
// network namespace, so it needs no lab and no broker.
type Counter struct{ source broker.KernelSource }

// Attach starts counting connections on the programs' ports, which may have connections already. Counting stops when
// the spec ends. Attach skips the spec if the kernel cannot count exactly.
func Attach(ctx context.Context, programs ...*Program) *Counter {
	GinkgoHelper()
	source, err := kernelsource.Local(kernelsource.Auto, kernelsource.Options{})
	if err != nil {
		skipForAccounting(ctx, fmt.Sprintf("kernel accounting is unavailable: %v", err))
	}
	DeferCleanup(source.Close)
	ports := make([]uint16, len(programs))
	for i, p := range programs {
		ports[i] = p.Port()
	}
	Expect(source.Watch(ports)).To(Succeed())
	c := &Counter{source}
	if r := c.Report(ctx); r.Mode != broker.KernelModeFull {
		skipForAccounting(ctx, fmt.Sprintf("kernel accounting is not exact: %s (%s): %s", r.Exactness, r.Mode, r.Why))
	}
	return c
}

// Report returns the kernel's counts for all watched ports.
func (c *Counter) Report(ctx context.Context) broker.KernelReport {
	GinkgoHelper()
	r, err := c.source.Report(ctx)
	Expect(err).NotTo(HaveOccurred())
	return r
}

// Port returns the kernel's counts for one program's port.
func (c *Counter) Port(ctx context.Context, p *Program) broker.KernelPort {
	GinkgoHelper()
	ports := c.Report(ctx).Ports
	i := slices.IndexFunc(ports, func(k broker.KernelPort) bool { return k.Port == p.Port() })
	found := i >= 0
	Expect(found).To(BeTrue(), "whether the kernel counts the connections of port %d", p.Port())
	return ports[i]
}

// Sockets returns the kernel's list of the sockets on a program's port.
func (c *Counter) Sockets(ctx context.Context, p *Program) []broker.KernelSocket {
	GinkgoHelper()
	sockets, err := c.source.Sockets(ctx, p.Port())
	Expect(err).NotTo(HaveOccurred())
	return sockets
}
