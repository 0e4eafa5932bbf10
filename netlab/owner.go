package netlab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/netns"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Owner is the background process of a lab. It builds the lab and holds everything that must outlive the command
// "brokerlab lab up". [Owner.Run] is its main function.
type Owner struct {
	// Kernel, if not nil, starts counting the connections of the lab's brokers in the kernel. It is called once, before
	// any node starts, unless the lab has no broker. The stop function that it returns is called when the owner shuts
	// down in an orderly way. An error does not fail the lab, and is shown in [Status.Kernel]. The main program
	// supplies this function, so that netlab does not depend on eBPF.
	Kernel func(ctx context.Context, request KernelRequest) (mode string, stop func() error, err error)
	// Log receives the owner's log messages.
	Log *slog.Logger

	dir        labDir
	state      *labState
	router     *netns.Handle
	nodes      []*nodeProcess
	members    []member
	certs      *certManager
	kernelMode string
	// resets a thread's nice value; nil unless the owner has tried to raise its scheduling priority for links
	restorePriority func() error

	mu              sync.Mutex // guards the fields below, and changes to the fields state, nodes and kernelMode
	progress        string
	progressChanged chan struct{} // closed and replaced when progress or buildDone changes
	buildErr        error
	buildDone       bool // the build has finished, and buildErr holds its result
}

// KernelRequest holds the arguments of [Owner.Kernel].
type KernelRequest struct {
	// Listener is the Unix socket that brokers are configured with, as kernel.accounting=lab:PATH. The callee must
	// close it.
	Listener net.Listener
	// Nodes are the lab's brokers. They include Apache Kafka nodes, although those cannot query Listener. Their
	// namespace handles stay open as long as the owner runs.
	Nodes []KernelNode
	// Cgroup is the path of the cgroup that contains every process of the lab.
	Cgroup string
	Log    *slog.Logger
	// Sources is the result of [topology.Lab.ClientSources] for the lab.
	Sources int
}

// KernelNode identifies a broker's listening sockets by network namespace and ports.
type KernelNode struct {
	Name        string
	Kind        string // topology.Broker or topology.Kafka
	Netns       *netns.Handle
	NetnsCookie uint64
	Ports       []uint16
}

// Run builds the lab in the directory that [Up] has prepared, and serves control requests until ctx ends. It then kills
// the nodes and returns. If the lab is temporary and has not been kept, Run also ends when the process that created the
// lab exits, and removes the lab.
func (o *Owner) Run(ctx context.Context, dir string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	o.dir = labDir(dir)
	o.progressChanged = make(chan struct{})
	lock, err := o.dir.lockAsOwner()
	if err != nil {
		return err
	}
	defer lock.Close() //nolint:errcheck // the lock is released when the process exits anyway
	if o.state, err = o.dir.readState(); err != nil {
		return err
	}
	o.members = labMembers(o.state.Lab)
	if hasLinks(o.state.Lab) {
		if o.restorePriority, err = raisePriority(); err != nil {
			o.Log.Warn("cannot raise the scheduling priority: links will be slower on a busy machine",
				slog.Any("error", err))
		}
	}
	var config net.ListenConfig
	control, err := config.Listen(ctx, "unix", o.dir.path("owner.sock"))
	if err != nil {
		return err
	}
	if err := os.Chmod(o.dir.path("owner.sock"), 0o600); err != nil {
		return err
	}
	var tasks sync.WaitGroup
	abandoned := false
	tasks.Go(func() {
		if abandoned = o.waitUntilAbandoned(ctx); abandoned {
			cancel()
		}
	})
	context.AfterFunc(ctx, func() { _ = control.Close() })
	tasks.Go(func() {
		stopCounting, err := o.build(ctx, &tasks)
		if err != nil {
			o.Log.Error("build lab", slog.Any("error", err))
		}
		o.mu.Lock()
		o.buildDone = true
		o.buildErr = err
		o.notifyWaiters()
		o.mu.Unlock()
		<-ctx.Done()
		o.shutDown(context.WithoutCancel(ctx), stopCounting)
	})
	o.serve(ctx, control, &tasks)
	tasks.Wait()
	if abandoned {
		return o.removeLab(ctx)
	}
	return nil
}

// shutDown kills the nodes, closes the links and stops kernel accounting. stopCounting may be nil.
func (o *Owner) shutDown(ctx context.Context, stopCounting func() error) {
	for _, p := range o.nodes {
		if err := errors.Join(p.cgroupPath.kill(ctx), p.ns.Close()); err != nil {
			o.Log.Warn("end node", slog.String("node", p.node.Name), slog.Any("error", err))
		}
	}
	if err := o.closeLinks(); err != nil {
		o.Log.Warn("close links", slog.Any("error", err))
	}
	if stopCounting != nil {
		if err := stopCounting(); err != nil {
			o.Log.Warn("stop counting", slog.Any("error", err))
		}
	}
}

// setProgress publishes a progress message to the requests that are waiting for the build.
func (o *Owner) setProgress(format string, args ...any) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.progress = fmt.Sprintf(format, args...)
	o.notifyWaiters()
}

// notifyWaiters wakes all callers of [Owner.waitForBuild]. The caller holds mu.
func (o *Owner) notifyWaiters() {
	close(o.progressChanged)
	o.progressChanged = make(chan struct{})
}

// build creates the network and the lab's files, starts kernel accounting and the nodes, and starts forwarding the
// exposed ports. If kernel accounting has started, stopCounting is set even when err is not nil.
func (o *Owner) build(ctx context.Context, tasks *sync.WaitGroup) (stopCounting func() error, err error) {
	lab := o.state.Lab
	ports, err := listenOnExposedPorts(ctx, lab) // Do this first, because a port in use is the most likely failure.
	if err != nil {
		return nil, err
	}
	err = o.mountNetnsDir()
	if err != nil {
		return nil, err
	}
	var created atomic.Int64
	o.setProgress("namespaces: 0 of %d", len(o.members))
	err = o.dir.buildNetwork(ctx, o.members, o.hasIPv6(), func() {
		o.setProgress("namespaces: %d of %d", created.Add(1), len(o.members))
	})
	if err != nil {
		return nil, err
	}
	if o.router, err = netns.Open(o.dir.netnsPath(routerName)); err != nil {
		return nil, err
	}
	err = o.router.Do(func() error { return restrictEngineAccess(lab, o.members) })
	if err != nil {
		return nil, err
	}
	o.setProgress("certificates and properties")
	o.certs, err = o.dir.writeLabFiles(lab)
	if err != nil {
		return nil, fmt.Errorf("write certificates and properties: %w", err)
	}
	handles, err := o.openNodeNamespaces()
	if err != nil {
		return nil, err
	}
	kernelSocket, stopCounting := o.startKernelAccounting(ctx, handles)
	nodes := make([]*nodeProcess, len(lab.Nodes))
	for i := range lab.Nodes {
		if nodes[i], err = o.prepareNode(&lab.Nodes[i], handles[i], kernelSocket); err != nil {
			return stopCounting, err
		}
	}
	o.mu.Lock()
	o.nodes = nodes
	o.mu.Unlock()
	if err := o.startNodes(ctx); err != nil {
		return stopCounting, err
	}
	for _, p := range ports {
		forwarder := portForwarder{listener: p.listener, router: o.router, target: p.target, log: o.Log}
		tasks.Go(func() { forwarder.serve(ctx) })
	}
	return stopCounting, nil
}

// exposedPort is a listener on the host, with the node address that its connections are forwarded to.
type exposedPort struct {
	listener net.Listener
	target   netip.AddrPort
}

// listenOnExposedPorts opens a listener on the host for each exposed port. Its target is the node's IPv4 address or, if
// the node has none, its IPv6 address.
func listenOnExposedPorts(ctx context.Context, lab *topology.Lab) ([]exposedPort, error) {
	var ports []exposedPort
	for i := range lab.Nodes {
		n := &lab.Nodes[i]
		for _, e := range n.Expose {
			target := n.Addr(false) // IPv4
			if !target.IsValid() {
				target = n.Addr(true) // IPv6
			}
			listener, err := listenOnHost(ctx, e.Port)
			if err != nil {
				return nil, fmt.Errorf("node %s: %w", n.Name, err)
			}
			ports = append(ports, exposedPort{listener, netip.AddrPortFrom(target, e.Port)})
		}
	}
	return ports, nil
}

// mountNetnsDir mounts a private tmpfs on the directory for the lab's namespaces. A single unmount then removes them
// all, and they do not propagate to other mount namespaces.
func (o *Owner) mountNetnsDir() error {
	path := o.dir.path("netns")
	if err := o.dir.appendJournal(journalEntry{journalMount, path}); err != nil {
		return err
	}
	if err := os.MkdirAll(path, 0o700); err != nil {
		return err
	}
	if err := unix.Mount("brokerlab", path, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, "mode=700"); err != nil {
		return fmt.Errorf("mount %s: %w", path, err)
	}
	if err := unix.Mount("", path, "", unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make %s private: %w", path, err)
	}
	return nil
}

// hasIPv6 reports whether any node or subnet has an IPv6 address.
func (o *Owner) hasIPv6() bool {
	for i := range o.members {
		for _, p := range o.members[i].prefixes {
			if p.Addr().Is6() {
				return true
			}
		}
	}
	return false
}

// openNodeNamespaces opens the network namespace of each node, in the order of the lab's nodes.
func (o *Owner) openNodeNamespaces() ([]*netns.Handle, error) {
	handles := make([]*netns.Handle, len(o.state.Lab.Nodes))
	for i := range handles {
		var err error
		if handles[i], err = netns.Open(o.dir.netnsPath(o.state.Lab.Nodes[i].Name)); err != nil {
			return nil, err
		}
	}
	return handles, nil
}

// prepareNode writes a node's files and returns its process, which is not started yet.
func (o *Owner) prepareNode(n *topology.Node, ns *netns.Handle, kernelSocket string) (*nodeProcess, error) {
	kind, err := lookupKind(n.Kind)
	if err != nil {
		return nil, err
	}
	err = kind.prepare(o.dir, o.state, n, kernelSocket)
	if err != nil {
		return nil, fmt.Errorf("prepare node %s: %w", n.Name, err)
	}
	p := &nodeProcess{
		labDir:     o.dir,
		node:       n,
		ns:         ns,
		mountView:  o.dir.mountView(o.state.Lab, n.Name),
		cgroupPath: o.state.Cgroup.child(n.Name),
		state:      StateNew,
	}
	p.restorePriority = o.restorePriority
	p.kernelSocket = kernelSocket
	p.fileLimits = o.state.FileLimits[n.Name]
	p.cachedStarts = o.state.CachedStarts
	if p.program, err = kind.command(o.dir, o.state, n); err != nil {
		return nil, fmt.Errorf("prepare node %s: %w", n.Name, err)
	}
	return p, nil
}

// startKernelAccounting calls [Owner.Kernel], and returns the path of the socket for brokers, or "" if accounting is
// off. A failure does not stop the lab: its reason is recorded for [Status.Kernel].
func (o *Owner) startKernelAccounting(ctx context.Context, handles []*netns.Handle) (socket string, stop func() error) {
	var nodes []KernelNode
	for i := range o.state.Lab.Nodes {
		if n := &o.state.Lab.Nodes[i]; n.Serves() { // a broker or a Kafka node
			nodes = append(nodes, KernelNode{n.Name, n.Kind, handles[i], o.members[i].cookie, n.Ports})
		}
	}
	mode := "off: this program does not count in the kernel"
	var err error
	switch {
	case len(nodes) == 0:
		mode = "off: the lab has no broker"
	case o.Kernel != nil:
		socket = o.dir.path("kernel.sock")
		o.setProgress("counting in the kernel")
		var config net.ListenConfig
		var listener net.Listener
		if listener, err = config.Listen(ctx, "unix", socket); err == nil {
			mode, stop, err = o.Kernel(ctx, KernelRequest{
				Listener: listener, Nodes: nodes, Cgroup: string(o.state.Cgroup), Log: o.Log, Sources: o.state.Sources,
			})
		}
	}
	if err != nil {
		mode = "off: " + err.Error()
		socket = ""
		o.Log.Warn("count in the kernel", slog.Any("error", err))
	}
	o.mu.Lock()
	o.kernelMode = mode
	o.mu.Unlock()
	return socket, stop
}

// startNodes starts the nodes that are not running, and waits until all are ready. Brokers with a remote engine start
// last, once all other nodes are ready.
func (o *Owner) startNodes(ctx context.Context) error {
	o.mu.Lock()
	nodes := o.nodes
	o.mu.Unlock()
	var firstToStart, proxies []*nodeProcess
	for _, p := range nodes {
		if p.node.Fronts() { // a broker with a remote engine
			proxies = append(proxies, p)
		} else {
			firstToStart = append(firstToStart, p)
		}
	}
	if err := o.startAll(ctx, firstToStart); err != nil {
		return err
	}
	return o.startAll(ctx, proxies)
}

// startAll first starts each of the nodes that is not running, and then waits until all are ready, so that their
// startups overlap. Kafka nodes also format their storage side by side.
func (o *Owner) startAll(ctx context.Context, nodes []*nodeProcess) error {
	var kafkas errgroup.Group
	for _, p := range nodes {
		o.setProgress("starting %s", p.node.Name)
		if p.node.Kind == topology.Kafka {
			kafkas.Go(func() error { return p.start(ctx) })
		} else if err := p.start(ctx); err != nil {
			return errors.Join(err, kafkas.Wait())
		}
	}
	if err := kafkas.Wait(); err != nil {
		return err
	}
	for _, p := range nodes {
		if err := p.waitUntilReady(ctx, func(text string) { o.setProgress("%s", text) }); err != nil {
			return err
		}
	}
	return nil
}

// serve accepts connections on the control socket, and handles each in its own goroutine. If Accept fails, it stops
// accepting. In either case it returns only when ctx has ended.
func (o *Owner) serve(ctx context.Context, control net.Listener, tasks *sync.WaitGroup) {
	for {
		conn, err := control.Accept()
		if err != nil {
			if ctx.Err() == nil {
				o.Log.Error("accept on the owner's socket", slog.Any("error", err))
			}
			<-ctx.Done()
			return
		}
		tasks.Go(func() {
			defer conn.Close() //nolint:errcheck // the response has been sent, or the client is gone
			o.handleConn(ctx, conn)
		})
	}
}

// handleConn reads one request from conn, executes it, and writes the progress messages and the final response.
func (o *Owner) handleConn(ctx context.Context, conn net.Conn) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var req controlRequest
	decoder := json.NewDecoder(conn)
	if err := decoder.Decode(&req); err != nil {
		return
	}
	// The client sends nothing more, so this read returns only when the connection closes. The request is then
	// cancelled.
	go func() {
		var ignored json.RawMessage
		_ = decoder.Decode(&ignored)
		cancel()
	}()
	encoder := json.NewEncoder(conn)
	err := o.handleRequest(ctx, req, func(progress string) {
		_ = encoder.Encode(controlResponse{Progress: progress}) //nolint:errchkjson // fails only if the client has left
	})
	resp := controlResponse{Done: true}
	if req.Op != opLink {
		resp.Status = o.status()
	} else if err == nil {
		resp.Status = &Status{}
		resp.Status.Links, err = o.changeLinks(req)
	}
	if err != nil {
		resp.Error = err.Error()
		resp.Cause = causeOf(err)
	}
	_ = encoder.Encode(resp) //nolint:errchkjson // the client may have disconnected
}

// handleRequest executes a request, except that it leaves the work of opStatus and opLink to [Owner.handleConn]. Every
// operation except opStatus first waits until the lab is built.
func (o *Owner) handleRequest(ctx context.Context, req controlRequest, progress func(string)) error {
	if req.Op == opStatus {
		return nil
	}
	if err := o.waitForBuild(ctx, progress); err != nil {
		return err
	}
	switch req.Op {
	case opUp:
		return o.startNodes(ctx)
	case opTLS:
		return o.certs.applyChange(ctx, &req.TLS)
	case opLink: // handleConn applies the change when it builds the response
		return nil
	}
	i := slices.IndexFunc(o.nodes, func(p *nodeProcess) bool { return p.node.Name == req.Node })
	if i < 0 {
		return fmt.Errorf("lab %s has no node %q", o.dir.name(), req.Node)
	}
	return o.handleNodeRequest(ctx, i, req)
}

// handleNodeRequest applies the request's operation to the i-th node.
func (o *Owner) handleNodeRequest(ctx context.Context, i int, req controlRequest) error {
	process := o.nodes[i]
	switch req.Op {
	case opStop:
		return process.stop(ctx)
	case opKill:
		return process.kill(ctx)
	case opMove:
		return o.moveNode(i, req.Addresses)
	case opPause, opResume:
		process.opMu.Lock()
		defer process.opMu.Unlock()
		return process.setFrozen(ctx, req.Op == opPause)
	case opRestart:
		if err := checkRestart(ctx, process.node, req); err != nil { // Validate the request before stopping the node.
			return err
		}
		if err := process.stop(ctx); err != nil {
			return err
		}
		if req.Kafka != nil || len(req.Config) > 0 {
			if err := o.reconfigureNode(process, req); err != nil {
				return err
			}
		}
	case opStart:
	default:
		return fmt.Errorf("the lab's owner process does not support the operation %q", req.Op)
	}
	if err := process.start(ctx); err != nil {
		return err
	}
	return process.waitUntilReady(ctx, func(string) {})
}

// checkRestart returns an error if the node cannot restart with the configs or the Kafka release in req.
func checkRestart(ctx context.Context, n *topology.Node, req controlRequest) error {
	switch {
	case len(req.Config) > 0 && !n.Serves(): // neither a broker nor a Kafka node
		return fmt.Errorf("node %s is of kind %s, which has no configs", n.Name, n.Kind)
	case req.Kafka == nil:
		return nil
	case n.Kind != topology.Kafka:
		return fmt.Errorf("node %s is of kind %s: only a node of kind %s can change its version",
			n.Name, n.Kind, topology.Kafka)
	}
	return checkJava(ctx, n, *req.Kafka)
}

// reconfigureNode gives a stopped node the static configs and the Kafka release in req. It also saves them in
// state.json, for processes that open the lab later.
func (o *Owner) reconfigureNode(p *nodeProcess, req controlRequest) error {
	p.opMu.Lock()
	defer p.opMu.Unlock()
	updatedNode := *p.node
	updatedNode.Config = maps.Clone(updatedNode.Config)
	maps.Copy(updatedNode.Config, req.Config)
	if req.Kafka != nil {
		kafka, err := kafkahome.At(req.Kafka.Folder)
		if err != nil {
			return err
		}
		updatedNode.Version, updatedNode.Home = kafka.Version, kafka.Folder
	}
	kind, err := lookupKind(updatedNode.Kind)
	if err == nil && len(req.Config) > 0 {
		err = kind.prepare(o.dir, o.state, &updatedNode, p.kernelSocket)
	}
	if err != nil {
		return err
	}
	newProgram, err := kind.command(o.dir, o.state, &updatedNode)
	if err != nil {
		return err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	p.program = newProgram
	p.node.Version = updatedNode.Version
	p.node.Home = updatedNode.Home
	p.node.Config = updatedNode.Config
	return o.dir.writeState(o.state)
}

// waitForBuild waits until the build has finished, and returns its error. In the meantime it calls the progress
// function with the latest progress message.
func (o *Owner) waitForBuild(ctx context.Context, progress func(string)) error {
	for {
		o.mu.Lock()
		built := o.buildDone
		err := o.buildErr
		message := o.progress
		changed := o.progressChanged
		o.mu.Unlock()
		if built {
			return err
		}
		if message != "" {
			progress(message)
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// status returns the current status of the lab and its nodes.
func (o *Owner) status() *Status {
	o.mu.Lock()
	defer o.mu.Unlock()
	st := o.dir.statusFromState(o.state)
	st.OwnerPID = os.Getpid()
	st.Kernel = o.kernelMode
	st.State = LabBuilding
	if o.buildDone {
		st.State = LabUp
		if o.buildErr != nil {
			st.State, st.Error = LabFailed, o.buildErr.Error()
		}
		for i := range o.members { // o.members lists the nodes first, then the subnets.
			if i < len(st.Nodes) {
				st.Nodes[i].NetnsCookie = o.members[i].cookie
			} else {
				st.Subnets[i-len(st.Nodes)].NetnsCookie = o.members[i].cookie
			}
		}
	}
	for i, p := range o.nodes {
		p.mu.Lock()
		n := &st.Nodes[i]
		n.State = p.state
		n.Reason = p.exitReason
		n.Since = p.lastChange
		n.LogStart = p.logStart
		if p.cmd != nil && p.exited != nil && !isClosed(p.exited) {
			n.PID = p.cmd.Process.Pid
			n.AOTCache = kafkahome.UsesAOTCache(p.cmd.Args)
		}
		p.mu.Unlock()
	}
	return st
}
