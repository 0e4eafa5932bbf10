package labview

import (
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/dev/browsertest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/webui"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

const labFile = `name: labview-%d
nodes:
  broker1: {kind: broker}
  broker2: {kind: broker}
subnets:
  office: {cidr: [10.1.0.0/24, "fd00:1::/64"]}
  branch: {cidr: 10.2.0.0/24, link: {rtt: 8ms}}
  gateway: {cidr: 203.0.113.7/32}
  shop: {count: 12, from: 10.8.0.0/16, prefix: 24}
`

func upLab(t *testing.T) *netlab.Lab {
	t.Helper()
	testenv.NeedRoot(t)
	if err := netlab.ProbeLinks(); err != nil {
		t.Skipf("this machine cannot have links: %v", err)
	}
	g, path := NewWithT(t), filepath.Join(t.TempDir(), "lab.yaml")
	g.Expect(os.WriteFile(path, fmt.Appendf(nil, labFile, os.Getpid()), 0o600)).To(Succeed())
	file, err := topology.Load(path)
	g.Expect(err).NotTo(HaveOccurred())
	binary, err := stage.Binary(t.Context())
	g.Expect(err).NotTo(HaveOccurred())
	lab, err := netlab.Up(t.Context(), file, netlab.Options{Binary: binary, Temporary: true})
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { _ = lab.Down(context.WithoutCancel(t.Context())) }) // a test that passes has done it
	return lab
}

// connect opens connections from each prefix of a subnet to a node.
func connect(t *testing.T, lab *netlab.Lab, from, to string, each int) (total int) {
	t.Helper()
	g := NewWithT(t)
	subnet, err := lab.Subnet(from)
	g.Expect(err).NotTo(HaveOccurred())
	for _, prefix := range subnet.Prefixes {
		for range each {
			c, err := subnet.Dial(t.Context(), prefix.Addr(), netip.AddrPortFrom(lab.Topology().NodeNamed(to).Addr(prefix.Addr().Is6()), 9092))
			g.Expect(err).NotTo(HaveOccurred())
			t.Cleanup(func() { _ = c.Close() })
		}
	}
	return each * len(subnet.Prefixes)
}

func TestThePictureFollowsARunningLab(t *testing.T) {
	g, ctx, b, lab := NewWithT(t), t.Context(), browsertest.Start(t), upLab(t)
	server, err := webui.Listen(webui.DefaultAddress, 200*time.Millisecond)
	g.Expect(err).NotTo(HaveOccurred())
	t.Cleanup(func() { g.Expect(server.Close()).To(Succeed()) })
	server.Show(webui.Target{Title: "lab", Section: NewSection(lab.Name())})
	shows := func(name, part string, want any) {
		t.Helper()
		b.Wait(fmt.Sprintf(`document.querySelector('#lab [data-name=%q] %s')?.innerText.trim() === %q`, name, part, fmt.Sprint(want)))
	}
	const count = ".lab-count b"

	office := connect(t, lab, "office", "broker1", 3)
	connect(t, lab, "branch", "broker1", 2)
	connect(t, lab, "gateway", "broker2", 4)
	b.Open(server.URL(), 1400)
	shows("office", count, office)
	shows("broker1", count, office+2)
	shows("broker2", count, 4)
	shows("12 other subnets", count, 0)
	shows("branch", ".lab-wire", "rtt 8ms")
	g.Expect(browsertest.Eval[string](b, `document.querySelector('#lab [data-name="office"] a').search`)).To(Equal("?client-address=10.1.0.0%2f24"))

	branch, err := lab.Subnet("branch")
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(branch.SetLink(ctx, topology.LinkChange{RTT: new(200 * time.Millisecond), LossPercent: new(1.5)})).Error().NotTo(HaveOccurred())
	shows("branch", ".lab-wire", "rtt 200ms, loss 1.5%")
	g.Expect(lab.Cut(ctx, "shop-7", "broker1")).To(Succeed())
	shows("shop-7", ".lab-wire", "✕ cut from broker1")
	shows("broker1", ".lab-wire", "✕ cut from shop-7")
	node, err := lab.Node("broker2")
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(node.Kill(ctx)).To(Succeed())
	shows("broker2", ".lab-state", "killed")
	shows("broker2", count, "–")
	for _, width := range browsertest.Widths() {
		b.Open(server.URL(), width)
		b.CheckFits("lab")
		b.CheckNoOverlap("lab")
	}

	g.Expect(lab.Heal(ctx, "shop-7", "broker1")).To(Succeed())
	shows("broker1", ".lab-wire", "")
	g.Expect(lab.Down(ctx)).To(Succeed())
	b.Wait(`document.querySelector('#lab.lab-stale .lab-problem')?.innerText.startsWith('The lab is down. The picture is stale')`)
	b.Open("about:blank", 1400) // the page would log that the server has gone
}
