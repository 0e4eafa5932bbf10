// Package stage sets up and tears down the environment of a Ginkgo spec. A [Stage] is a lab with a real broker process
// and client subnets. It opens fleets of clients from those subnets, and offers three views of the connections: the
// clients', the broker's and the kernel's.
//
//	s := stage.New(ctx, stage.Broker("connections.max.idle.ms=2000"), stage.Subnet("10.1.0.0/24"))
//	f := s.Fleet(ctx, s.Group("10.1.0.0/24", "SSL", "alice", 100))
//	Expect(s.Connections(ctx)).To(HaveLen(100))
//	Expect(s.Reconcile(ctx)).To(stage.BeExplained())
//
// [New] starts the lab, or skips the spec if this machine cannot run labs. It also connects an admin client from a
// separate subnet. [Stage.Connections] and [Stage.Describe] omit these admin connections, but the kernel's counts
// include them. While the spec runs, the broker's and the kernel's counts are sampled for the report.
//
// When the spec ends, passed or not, its fleets are closed and the lab is removed (but see [KeepVariable]). The spec
// fails if it leaked processes, namespaces, cgroups, links, goroutines or file descriptors (but see [AllowLeaks]).
//
// [Stage.ClientSettings] connects a client of any library. For tests without Ginkgo, and to run without root, see
// package [github.com/brokerlab/brokerlab/scenarios/labtest].
//
// Most functions of this package return no error. They fail the current spec when something goes wrong.
//
// Only the names that the manual shows are stable. The others serve the built-in suites, and can change in any release.
package stage
