// Package netlab builds network labs from Linux namespaces and keeps them running. A lab has client subnets, a router,
// and nodes that run Kafka brokers or any other program.
//
// # Lifecycle
//
// [Up] takes a resolved [topology.Lab], locks its name and starts the lab's [Owner]. The owner is a background process
// that holds everything that must outlive the command: brokers, forwarded ports, kernel counters and logs. It builds
// the network, writes certificates and properties files, starts the nodes, and reports when every listener is open. Any
// process can then [Open] the lab by name, to dial from an address of a [Subnet] or to restart a [Node]. [Down] kills
// every process in the lab's cgroup and removes everything that the lab's journal records. It works even if the owner,
// an Up or an earlier Down was killed partway.
//
// # Network
//
// Every node and every subnet is a network namespace with one point-to-point link to the router, which is another
// namespace. The host's namespace gets no interfaces or routes, and its settings do not change. All addresses of a
// subnet's CIDR ranges are local to it, so a client can bind any of them as its source. Neighbour entries are static,
// so there is no ARP, neighbour discovery or duplicate address detection. The next hops to the router are 169.254.0.1
// and fe80::1. A subnet with a [topology.Link] has two TUN devices in place of the veth pair, and the owner forwards
// packets between them with delay and loss.
//
// # Files and processes
//
// A lab's directory is /run/brokerlab/NAME. It contains:
//
//   - journal and state.json, which record what was built
//   - netns/NAME for each namespace, which works with nsenter --net=PATH but is not listed by ip netns
//   - nodes/NODE, with the node's server.properties, log and data
//   - tls and properties, with certificates and client configs
//   - owner.sock, the owner's control socket
//
// The lab's processes are in the cgroup brokerlab/NAME.ID, where ID is random. For an ordinary user, the brokerlab
// command creates a user namespace in which /run is private and cgroups are emulated.
package netlab
