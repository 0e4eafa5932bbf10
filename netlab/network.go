package netlab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/netns"
	"github.com/brokerlab/brokerlab/netlab/internal/tunlink"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

const (
	routerName    = "router" // package topology reserves this name
	uplinkName    = "eth0"   // the interface that connects a node or subnet to the router
	linkGroup     = 0x6272   // the interface group of the router's veth ends, so that one request deletes them all
	loopbackIndex = 1        // the interface index of lo
	// firstIndex is the lowest interface index that the lab assigns. It is above the index of any interface that the
	// kernel itself creates in a new namespace.
	firstIndex = 1000
)

// routerV4 returns the router's IPv4 address. It is the gateway of every node and subnet, and the source of the
// router's own connections. All links use the same gateway and MAC addresses, which works because each is
// point-to-point.
func routerV4() netip.Addr { return netip.MustParseAddr("169.254.0.1") }

// routerV6 returns the source address of the router's own IPv6 connections. The router does not forward packets to its
// own address. So if a member has the usual one, the router takes an address from ::/96, which no lab file can use.
func routerV6(members []member) netip.Addr {
	usual := netip.MustParsePrefix("fd00:6c61:62:ffff::1/128")
	for i := range members {
		if slices.ContainsFunc(slices.Concat(members[i].prefixes, members[i].spare), usual.Overlaps) {
			return netip.MustParseAddr("::a9fe:1")
		}
	}
	return usual.Addr()
}

// memberV4 returns the IPv4 next hop of the router's routes to nodes and subnets. It is the same on every link.
func memberV4() netip.Addr { return netip.MustParseAddr("169.254.0.2") }

// routerLinkV6 returns the IPv6 next hop of the routes from nodes and subnets to the router.
func routerLinkV6() netip.Addr { return netip.MustParseAddr("fe80::1") }

// memberLinkV6 returns the IPv6 next hop of the router's routes to nodes and subnets.
func memberLinkV6() netip.Addr { return netip.MustParseAddr("fe80::2") }

// routerMAC returns the locally administered MAC address of the router's end of every veth pair.
func routerMAC() []byte { return net.HardwareAddr{2, 0x62, 0x6c, 0, 0, 1} }

// memberMAC returns the locally administered MAC address of a node's or subnet's end of every veth pair.
func memberMAC() []byte { return net.HardwareAddr{2, 0x62, 0x6c, 0, 0, 2} }

// member describes the namespace of a node or a subnet, that is, any namespace of the lab except the router's.
type member struct {
	name     string
	prefixes []netip.Prefix // the destinations that the router forwards to this member
	spare    []netip.Prefix // addresses that the node may move to
	isSubnet bool           // if true, programs in the namespace can bind any address of the prefixes
	link     *topology.Link // the initial delay and loss settings; nil for a plain veth pair

	// These fields are set while the lab is built.
	cookie      uint64
	runningLink *tunlink.Link
}

// labMembers returns the lab's nodes, followed by its subnets. A member's index determines the name and index of its
// interface in the router.
func labMembers(lab *topology.Lab) []member {
	var members []member
	for i := range lab.Nodes {
		m := member{name: lab.Nodes[i].Name}
		m.prefixes = hostPrefixes(lab.Nodes[i].Addresses)
		m.spare = hostPrefixes(lab.Nodes[i].Spare)
		members = append(members, m)
	}
	for i := range lab.Subnets {
		members = append(members, member{
			name: lab.Subnets[i].Name, prefixes: lab.Subnets[i].Prefixes, isSubnet: true, link: lab.Subnets[i].Link,
		})
	}
	return members
}

// hostPrefixes returns a /32 or /128 prefix for each address.
func hostPrefixes(addresses []netip.Addr) []netip.Prefix {
	var prefixes []netip.Prefix
	for _, a := range addresses {
		prefixes = append(prefixes, netip.PrefixFrom(a, a.BitLen()))
	}
	return prefixes
}

// IPv6 returns an error if labs on this machine cannot use IPv6. That depends only on the kernel:
// net.ipv6.conf.all.disable_ipv6 applies to a single network namespace, and a lab enables IPv6 in its own.
func IPv6() error {
	if _, err := os.Stat("/proc/sys/net/ipv6/conf/all/disable_ipv6"); err != nil {
		return errors.New("this kernel has no IPv6 (built without it, or started with ipv6.disable=1)")
	}
	return nil
}

// buildNetwork creates the namespaces of the router and the members, connects them, and sets each member's namespace
// cookie. The members are divided round-robin among up to eight goroutines, which call onMemberDone once per member.
// The lab's netns directory must be mounted.
func (dir labDir) buildNetwork(ctx context.Context, members []member, v6 bool, onMemberDone func()) error {
	err := netns.Create([]string{dir.netnsPath(routerName)}, func(int) error { return setUpRouter(members, v6) })
	if err != nil {
		return err
	}
	router, err := netns.Open(dir.netnsPath(routerName))
	if err != nil {
		return err
	}
	defer router.Close() //nolint:errcheck // the handle's thread exits even if Close fails
	const maxWorkers = 8
	workers := min(2*runtime.NumCPU(), maxWorkers, max(len(members), 1))
	tasks, ctx := errgroup.WithContext(ctx)
	for worker := range workers {
		var memberIndexes []int
		for i := worker; i < len(members); i += workers {
			memberIndexes = append(memberIndexes, i)
		}
		tasks.Go(func() error {
			builder := memberBuilder{router: router, v6: v6}
			if err := router.Do(builder.openRouterNetlink); err != nil {
				return err
			}
			defer builder.routerNetlink.Close()
			paths := make([]string, len(memberIndexes))
			for k, i := range memberIndexes {
				paths[k] = dir.netnsPath(members[i].name)
			}
			return netns.Create(paths, func(k int) error {
				if err := ctx.Err(); err != nil {
					return err
				}
				err := builder.setUpMember(memberIndexes[k], &members[memberIndexes[k]])
				onMemberDone()
				if next := k + 1; next < len(paths) && !members[memberIndexes[next]].isSubnet {
					giveChildrenTheirOwnSocketTable()
				}
				return err
			})
		})
	}
	return tasks.Wait()
}

// giveChildrenTheirOwnSocketTable applies to the namespaces that are created from the calling thread's. Listing the sockets
// of a namespace walks its whole table, so with one shared table, listing all nodes takes time in proportion to nodes times
// connections. The new table has the size of the machine's, from which the kernel derives other limits.
//
// Only speed depends on it: Linux before 6.1 shares the table, and so does the first member of each goroutine.
func giveChildrenTheirOwnSocketTable() {
	if size, err := os.ReadFile("/proc/sys/net/ipv4/tcp_ehash_entries"); err == nil {
		_ = writeSysctl("ipv4/tcp_child_ehash_entries", strings.Trim(string(size), "-\n")) // a shared table has a negative size
	}
}

// writeSysctl sets a sysctl below /proc/sys/net in the calling thread's network namespace. It ignores a setting that
// this kernel lacks.
func writeSysctl(name, value string) error {
	err := os.WriteFile("/proc/sys/net/"+name, []byte(value), 0) //nolint:gosec // the names are constants
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("set net/%s=%s: %w", name, value, err)
	}
	return nil
}

// sysctlSetting holds the name of a sysctl, relative to /proc/sys/net, and its value.
type sysctlSetting struct{ name, value string }

func applySysctls(settings []sysctlSetting) error {
	for _, s := range settings {
		if err := writeSysctl(s.name, s.value); err != nil {
			return err
		}
	}
	return nil
}

// ipv6Sysctls returns the settings that enable IPv6 and lift the limit on its routes. They also keep interfaces from
// sending packets of their own for autoconfiguration, so they must be applied before an interface is created.
func ipv6Sysctls() []sysctlSetting {
	return []sysctlSetting{
		{"ipv6/conf/all/disable_ipv6", "0"},
		{"ipv6/conf/default/disable_ipv6", "0"},
		{"ipv6/conf/default/accept_dad", "0"},
		{"ipv6/conf/default/addr_gen_mode", "1"},
		{"ipv6/conf/default/accept_ra", "0"},
		{"ipv6/route/max_size", "2147483647"},
	}
}

// setUpRouter enables forwarding in the calling thread's namespace, and adds the router's addresses to the loopback
// interface. IPv6 is configured only if withIPv6 is true.
func setUpRouter(members []member, withIPv6 bool) error {
	settings := []sysctlSetting{
		{"ipv4/ip_forward", "1"}, {"ipv4/conf/all/rp_filter", "0"}, {"ipv4/conf/default/rp_filter", "0"},
	}
	if withIPv6 {
		settings = append(settings, ipv6Sysctls()...)
		settings = append(settings,
			sysctlSetting{"ipv6/conf/all/forwarding", "1"},
			sysctlSetting{"ipv6/conf/default/forwarding", "1"})
	}
	if err := applySysctls(settings); err != nil {
		return err
	}
	handle, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer handle.Close()
	if err := handle.LinkSetUp(loopbackLink()); err != nil {
		return fmt.Errorf("lo up: %w", err)
	}
	addresses := []netip.Addr{routerV4()}
	if withIPv6 {
		addresses = append(addresses, routerV6(members))
	}
	return addAddresses(handle, loopbackIndex, addresses)
}

func loopbackLink() netlink.Link {
	return &netlink.GenericLink{LinkAttrs: netlink.LinkAttrs{Index: loopbackIndex}}
}

// memberBuilder sets up the namespaces of members. It is used by one goroutine, on a thread inside the current member's
// namespace.
type memberBuilder struct {
	router        *netns.Handle
	routerNetlink *netlink.Handle // a netlink socket in the router's namespace
	v6            bool
}

func (b *memberBuilder) openRouterNetlink() (err error) {
	b.routerNetlink, err = netlink.NewHandle(unix.NETLINK_ROUTE)
	return err
}

// setUpMember configures the calling thread's namespace as the lab's i-th member, and connects it to the router.
func (b *memberBuilder) setUpMember(i int, m *member) error {
	var err error
	if m.cookie, err = netns.ThreadCookie(); err != nil {
		return err
	}
	// A new namespace inherits rp_filter from the host, so turn it off explicitly.
	settings := []sysctlSetting{{"ipv4/conf/all/rp_filter", "0"}, {"ipv4/conf/default/rp_filter", "0"}}
	if b.v6 {
		settings = append(settings, ipv6Sysctls()...)
	}
	if m.isSubnet {
		// Clients open many connections from few addresses. Allow all unprivileged ports, and the reuse of ports in
		// TIME_WAIT.
		settings = append(settings,
			sysctlSetting{"ipv4/ip_local_port_range", "1024 65535"},
			sysctlSetting{"ipv4/tcp_tw_reuse", "1"})
		if b.v6 {
			settings = append(settings, sysctlSetting{"ipv6/ip_nonlocal_bind", "1"})
		}
	}
	err = applySysctls(settings)
	if err != nil {
		return err
	}
	handle, err := netlink.NewHandle(unix.NETLINK_ROUTE)
	if err != nil {
		return err
	}
	defer handle.Close()
	if err := handle.LinkSetUp(loopbackLink()); err != nil {
		return fmt.Errorf("lo up: %w", err)
	}
	routerIfIndex := firstIndex + 1 + i
	if err := b.connectToRouter(i, routerIfIndex, m); err != nil {
		return fmt.Errorf("link to the router: %w", err)
	}
	if err := addMemberRoutes(handle, m); err != nil {
		return err
	}
	return b.addRouterRoutes(routerIfIndex, m)
}

// connectToRouter links the calling thread's namespace, that of the i-th member, to the router. routerIfIndex is the
// interface index for the router's end.
func (b *memberBuilder) connectToRouter(i, routerIfIndex int, m *member) error {
	if m.link != nil {
		return b.createTUNPair(i, routerIfIndex, m)
	}
	if err := createVethPair(b.router.FD(), routerLinkName(i), routerIfIndex); err != nil {
		return err
	}
	return b.routerNetlink.LinkSetUp(&netlink.GenericLink{LinkAttrs: netlink.LinkAttrs{Index: routerIfIndex}})
}

// addMemberRoutes adds the member's addresses and its default routes. For a subnet, it also makes every address of its
// prefixes local.
func addMemberRoutes(handle *netlink.Handle, m *member) error {
	var addresses []netip.Addr
	families := map[bool]bool{} // the families that the member has: true for IPv6, false for IPv4
	for _, p := range m.prefixes {
		firstOfFamily := !families[p.Addr().Is6()]
		families[p.Addr().Is6()] = true
		if !m.isSubnet {
			addresses = append(addresses, p.Addr())
			continue
		}
		localRoute := &netlink.Route{
			LinkIndex: loopbackIndex,
			Dst:       toIPNet(p),
			Type:      unix.RTN_LOCAL,
			Table:     unix.RT_TABLE_LOCAL,
			Scope:     netlink.SCOPE_HOST,
		}
		if p.Addr().Is6() {
			localRoute.Scope = netlink.SCOPE_UNIVERSE
		}
		if err := handle.RouteAdd(localRoute); err != nil {
			return fmt.Errorf("make %s local: %w", p, err)
		}
		if firstOfFamily {
			addresses = append(addresses, defaultSource(p))
		}
	}
	if err := addAddresses(handle, firstIndex, addresses); err != nil {
		return err
	}
	const toRouter = true
	for v6 := range families {
		gateway := nextHop(v6, toRouter)
		if err := m.addRoute(handle, firstIndex, defaultRoutePrefix(v6), gateway, routerMAC()); err != nil {
			return fmt.Errorf("default route: %w", err)
		}
	}
	return nil
}

// defaultSource returns the source address for programs in a subnet that do not bind one, such as 10.1.0.1 for
// 10.1.0.0/24.
func defaultSource(p netip.Prefix) netip.Addr {
	if p.IsSingleIP() {
		return p.Addr()
	}
	return p.Addr().Next()
}

// addRouterRoutes adds the router's routes to the member's prefixes. routerIfIndex is the interface index of the
// router's end of the link.
func (b *memberBuilder) addRouterRoutes(routerIfIndex int, m *member) error {
	const toRouter = false
	for _, p := range m.prefixes {
		gateway := nextHop(p.Addr().Is6(), toRouter)
		if err := m.addRoute(b.routerNetlink, routerIfIndex, p, gateway, memberMAC()); err != nil {
			return fmt.Errorf("route to %s: %w", p, err)
		}
	}
	return nil
}

// nextHop returns the gateway address of a route from a member to the router, or from the router to a member.
func nextHop(v6, toRouter bool) netip.Addr {
	switch {
	case v6 && toRouter:
		return routerLinkV6()
	case v6:
		return memberLinkV6()
	case toRouter:
		return routerV4()
	}
	return memberV4()
}

// defaultRoutePrefix returns ::/0 if v6 is true, and 0.0.0.0/0 otherwise.
func defaultRoutePrefix(v6 bool) netip.Prefix {
	if v6 {
		return netip.PrefixFrom(netip.IPv6Unspecified(), 0)
	}
	return netip.PrefixFrom(netip.IPv4Unspecified(), 0)
}

// addRoute adds a route to dest through the interface with this index. On a veth it also adds a permanent neighbour
// entry for gateway, so that no ARP or neighbour discovery is needed.
func (m *member) addRoute(
	handle *netlink.Handle, index int, dest netip.Prefix, gateway netip.Addr, mac net.HardwareAddr,
) error {
	if m.link != nil { // a TUN device has no neighbours
		return handle.RouteAdd(&netlink.Route{LinkIndex: index, Dst: toIPNet(dest)})
	}
	neighbour := &netlink.Neigh{
		LinkIndex: index, IP: gateway.AsSlice(), HardwareAddr: mac, State: netlink.NUD_PERMANENT,
	}
	if err := handle.NeighSet(neighbour); err != nil {
		return fmt.Errorf("neighbour %s: %w", gateway, err)
	}
	return handle.RouteAdd(&netlink.Route{
		LinkIndex: index, Dst: toIPNet(dest), Gw: gateway.AsSlice(), Flags: int(netlink.FLAG_ONLINK),
	})
}

// addAddresses adds each address, as a /32 or /128, to the interface with this index. IPv6 addresses skip duplicate
// address detection.
func addAddresses(handle *netlink.Handle, index int, addresses []netip.Addr) error {
	link := &netlink.GenericLink{LinkAttrs: netlink.LinkAttrs{Index: index}}
	for _, a := range addresses {
		address := &netlink.Addr{IPNet: toIPNet(netip.PrefixFrom(a, a.BitLen()))}
		if a.Is6() {
			address.Flags = unix.IFA_F_NODAD
		}
		if err := handle.AddrAdd(link, address); err != nil {
			return fmt.Errorf("add address %s: %w", a, err)
		}
	}
	return nil
}

func toIPNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), p.Addr().BitLen())}
}

// createVethPair creates a veth pair between the calling thread's namespace and the router's. name and index are those
// of the router's end. Only the member's end is brought up. The netlink request is built by hand, because the library's
// call cannot set the interface indexes and the state in the same request.
func createVethPair(routerFD int, name string, index int) error {
	req := nl.NewNetlinkRequest(unix.RTM_NEWLINK, unix.NLM_F_CREATE|unix.NLM_F_EXCL|unix.NLM_F_ACK)
	memberEnd := nl.NewIfInfomsg(unix.AF_UNSPEC)
	memberEnd.Index, memberEnd.Flags, memberEnd.Change = firstIndex, unix.IFF_UP, unix.IFF_UP
	req.AddData(memberEnd)
	req.AddData(nl.NewRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(uplinkName)))
	req.AddData(nl.NewRtAttr(unix.IFLA_ADDRESS, memberMAC()))
	info := nl.NewRtAttr(unix.IFLA_LINKINFO, nil)
	info.AddRtAttr(nl.IFLA_INFO_KIND, nl.NonZeroTerminated("veth"))
	peer := info.AddRtAttr(nl.IFLA_INFO_DATA, nil).AddRtAttr(nl.VETH_INFO_PEER, nil)
	routerEnd := nl.NewIfInfomsgChild(peer, unix.AF_UNSPEC)
	routerEnd.Index = int32(index) // The router's end stays down for now: it cannot be brought up before it has a peer.
	peer.AddRtAttr(unix.IFLA_IFNAME, nl.ZeroTerminated(name))
	peer.AddRtAttr(unix.IFLA_ADDRESS, routerMAC())
	peer.AddRtAttr(unix.IFLA_GROUP, nl.Uint32Attr(linkGroup))
	peer.AddRtAttr(unix.IFLA_NET_NS_FD, nl.Uint32Attr(uint32(routerFD)))
	req.AddData(info)
	_, err := req.Execute(unix.NETLINK_ROUTE, 0)
	return err
}
