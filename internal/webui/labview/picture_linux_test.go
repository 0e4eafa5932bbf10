package labview

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/base/sockdiag"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// labOf returns a reading of a broker and a load balancer, and of subnets s0, s1 … with the prefixes 10.1.0.0/24, 10.1.1.0/24 ….
func labOf(subnets int) *reading {
	r := &reading{Lab: &topology.Lab{}, Tables: make([]table, 2), Status: &netlab.Status{
		State: netlab.LabUp, Router: []netip.Addr{netip.MustParseAddr("192.0.2.1")},
		Nodes: []netlab.NodeStatus{
			{Name: "broker1", State: netlab.StateRunning, Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.10")}},
			{Name: "lb", State: netlab.StateRunning, Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.20")}},
		},
	}}
	for i := range subnets {
		prefix := netip.MustParsePrefix(fmt.Sprintf("10.1.%d.0/24", i))
		r.Lab.Subnets = append(r.Lab.Subnets, topology.Subnet{Name: fmt.Sprint("s", i), Prefixes: []netip.Prefix{prefix}})
	}
	return r
}

func (r *reading) connect(node int, from ...string) {
	for _, a := range from {
		r.Tables[node].Connections = append(r.Tables[node].Connections, sockdiag.Socket{Remote: netip.MustParseAddrPort(a + ":1"), Inode: 1})
	}
}

func TestClientsOfALoadBalancerCountOnceForTheirSubnet(t *testing.T) {
	g, r := NewWithT(t), labOf(1)
	r.connect(1, "10.1.0.1", "10.1.0.2")
	r.connect(0, "192.0.2.20", "192.0.2.20", "10.1.0.3", "192.0.2.1")
	p := r.picture()
	g.Expect(p.Subnets[0].Count).To(Equal(3))
	g.Expect(p.Subnets[0].Peers).To(Equal([]peer{{"broker1", 1}, {"lb", 2}}))
	g.Expect(p.Nodes[0].Peers).To(Equal([]peer{{"exposed ports", 1}, {"lb", 2}, {"subnets", 1}}))
}

func TestAnAddressBelongsToItsLongestPrefix(t *testing.T) {
	g, r := NewWithT(t), labOf(2)
	r.Lab.Subnets[0].Prefixes = []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("fd00:1::/64")}
	r.connect(0, "10.1.1.1", "10.1.2.1", "[fd00:1::9]", "[fd00:2::9]", "198.51.100.1")
	p := r.picture()
	g.Expect([]int{p.Subnets[0].Count, p.Subnets[1].Count}).To(Equal([]int{2, 1}))
	g.Expect(p.Nodes[0].Peers).To(Equal([]peer{{"other addresses", 2}, {"subnets", 3}}))
}

func TestOnlyASubnetOfOneAddressIsMarked(t *testing.T) {
	g, r := NewWithT(t), labOf(3)
	r.Lab.Subnets[0].Prefixes = []netip.Prefix{netip.MustParsePrefix("10.0.0.1/32")}
	r.Lab.Subnets[1].Prefixes = []netip.Prefix{netip.MustParsePrefix("fd00::1/128"), netip.MustParsePrefix("fd00::2/128")}
	p := r.picture()
	g.Expect([]bool{p.Subnets[0].Kind != "", p.Subnets[1].Kind != "", p.Subnets[2].Kind != ""}).To(Equal([]bool{true, false, false}))
}

func TestALargeLabIsCollapsedWithoutHidingCutsAndImpairedLinks(t *testing.T) {
	g, r := NewWithT(t), labOf(200)
	r.Status.Cuts = []netlab.Cut{{A: "broker1", B: "s150"}}
	r.Status.Links = []netlab.LinkStatus{{Subnet: "s199", Link: topology.Link{LossPercent: 1}}, {Subnet: "s198"}}
	for i := 100; i < 120; i++ {
		r.Status.Links = append(r.Status.Links, netlab.LinkStatus{Subnet: fmt.Sprint("s", i), Link: topology.Link{RTT: time.Second}})
	}
	for i := range 7 {
		r.connect(0, fmt.Sprintf("10.1.%d.1", i))
	}
	var boxes []string
	for _, b := range r.picture().Subnets {
		boxes = append(boxes, strings.TrimSpace(fmt.Sprintf("%s: %d %s%s", b.Name, b.Count, b.Link, strings.Join(b.CutFrom, ""))))
	}
	g.Expect(boxes).To(Equal([]string{
		"s0: 1", "s1: 1", "s2: 1", "s3: 1", "s4: 1", "s150: 0 broker1", "s199: 0 loss 1%", "173 other subnets: 2", "20 subnets: 0 rtt 1s",
	}))
}

func TestUnreadableCountsAreNotShownAsZero(t *testing.T) {
	g, r := NewWithT(t), labOf(1)
	r.Lab.Subnets[0].Link = &topology.Link{RTT: time.Second}
	r.Status.State, r.Tables[1].Err = netlab.LabOwnerless, errors.New("<gone>")
	r.connect(0, "10.1.0.1")
	s := NewSection("lab")
	draw := func(r *reading, failed error) (string, error) {
		html, err := s.draw(r, failed)
		return string(html), err
	}
	g.Expect(draw(r, nil)).To(And(ContainSubstring("state unknown"), ContainSubstring("link settings unknown"), ContainSubstring("≥ 1"),
		ContainSubstring("<b>–</b>"), ContainSubstring("&lt;gone&gt;"), Not(ContainSubstring("running")), Not(ContainSubstring("rtt"))))
	g.Expect(draw(nil, errors.New("no response"))).To(And(ContainSubstring("lab-stale"), ContainSubstring("no response"), ContainSubstring("≥ 1")))
}
