package netlab

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/rootless"
	"github.com/brokerlab/brokerlab/internal/base/selfstart"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// ErrNoLab is wrapped by the error for a lab that does not exist.
var ErrNoLab = errors.New("no such lab")

// Options configures where labs are stored and how they are built. The zero value selects the defaults of the command
// line.
type Options struct {
	// Root is the directory that contains all labs. Its base name is also the name of their parent cgroup. The default
	// is /run/brokerlab.
	Root string
	// Binary is the program that runs owners, brokers and engines. The default is the running program. It must support
	// the commands `lab owner DIR` (see [Owner]), `broker --properties FILE` and `engine`. A program that is started with
	// one of them and calls [Up] instead exits.
	Binary string
	// NoIPv6, if not empty, builds labs without IPv6, as on a machine that has none. Its text is reported as the
	// reason.
	NoIPv6 string
	// Progress, if not nil, receives progress messages from [Up] and [Down].
	Progress func(string)
	// Temporary ties a lab that [Up] builds to the calling process. When that process exits or is killed, the owner
	// removes the lab, unless [Lab.Keep] was called.
	Temporary bool
	// Creator, if not 0, is the ID of the process that a temporary lab is tied to, in place of the calling process.
	Creator int
	// CachedStarts are the starts of Kafka nodes that use Java's ahead-of-time cache. The default is none.
	CachedStarts CachedStarts
	// KafkaRecording, if not empty, is where the lab's only Kafka node leaves the recording from which that cache is
	// made, when it stops. The node then has the default JVM options, and no agent.
	KafkaRecording string
}

func (o Options) labDir(name string) labDir {
	return labDir(filepath.Join(cmp.Or(o.Root, defaultRoot), name))
}

func (o Options) reportProgress(format string, args ...any) {
	if o.Progress != nil {
		o.Progress(fmt.Sprintf(format, args...))
	}
}

// Privileges returns an error if this process lacks the privileges to build, enter and remove labs, or if the kernel is
// too old for them.
func Privileges() error {
	if err := machine.CheckKernel(); err != nil {
		return err
	}
	missing := rootless.MissingCapabilities()
	switch {
	case rootless.Failure() != nil:
		return rootless.Failure()
	case os.Geteuid() != 0 && !rootless.Inside():
		return errors.New("labs need root to create network namespaces: " + rootless.HowToBeRoot())
	case len(missing) > 0:
		return fmt.Errorf("labs need %s, which this process lacks: start the container with --privileged",
			strings.Join(missing, ", "))
	}
	return nil
}

// Lab is a handle to a lab that this or another process has built. It is safe for concurrent use.
type Lab struct {
	dir     labDir
	state   *labState
	nodes   []*Node
	subnets []*Subnet
	options Options
}

// Up builds the lab and waits until all its nodes are ready. If a lab with the same name is already up, Up only starts
// the nodes that are not running, or returns an error if that lab was built from a different topology. The remains of a
// lab whose owner was killed or whose build failed are removed first. If Up fails or ctx ends, it removes the lab that
// it began to build. Nodes get the configs of [Localize].
func Up(ctx context.Context, lab *topology.Lab, o Options) (*Lab, error) {
	selfstart.Guard()
	if err := Privileges(); err != nil {
		return nil, err
	}
	dir := o.labDir(lab.Name)
	unlock, err := dir.lock(ctx, func() { o.reportProgress("waiting for another up or down of lab %s", lab.Name) })
	if err != nil {
		return nil, err
	}
	result, err := upLocked(ctx, dir, Localize(lab), o)
	removeLockFile := !dir.exists()
	if unlockErr := unlock(removeLockFile); unlockErr != nil {
		return nil, errors.Join(err, unlockErr)
	}
	return result, err
}

// upLocked implements [Up]. The caller holds the lab's lock.
func upLocked(ctx context.Context, dir labDir, lab *topology.Lab, o Options) (*Lab, error) {
	if dir.hasOwner() && !dir.isBeingRemoved(ctx) && dir.waitForOwner(ctx) {
		buildFailed, err := dir.startExisting(ctx, lab, o)
		switch {
		case err == nil:
			return openLab(dir, o)
		case !buildFailed:
			return nil, err
		}
	}
	if dir.exists() {
		o.reportProgress("removing the remains of an earlier lab %s", lab.Name)
		if err := dir.teardown(ctx); err != nil {
			return nil, fmt.Errorf("remove the remains of an earlier lab %s: %w", lab.Name, err)
		}
	}
	err := dir.create(ctx, lab, o)
	if err == nil {
		var built *Lab
		if built, err = openLab(dir, o); err == nil {
			return built, nil
		}
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		err = fmt.Errorf("%w%s", err, dir.logTails())
	}
	cleanupCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 30*time.Second)
	defer cancel()
	return nil, errors.Join(fmt.Errorf("bring up lab %s: %w", lab.Name, err), dir.teardown(cleanupCtx))
}

// waitForOwner waits up to five seconds until the owner responds or has exited, and reports whether it is still alive.
// An owner holds its lock before it listens. The lock can also outlast the socket: a dying process closes its
// descriptors one after another, and a child that it was just starting may hold copies.
func (dir labDir) waitForOwner(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	_ = pollUntil(ctx, func() (bool, error) { // after a timeout, the next request reports the error
		_, err := dir.call(ctx, controlRequest{Op: opStatus}, nil)
		return err == nil || !dir.hasOwner(), nil
	})
	return dir.hasOwner()
}

// logTails returns the last lines of the logs of the owner and the nodes, for the error of a lab that did not come up
// in time.
func (dir labDir) logTails() string {
	var tails strings.Builder
	tails.WriteString(logTail(dir.path("owner.log")))
	nodes, _ := os.ReadDir(dir.path("nodes")) // the directory may not exist yet
	for _, n := range nodes {
		tails.WriteString(logTail(dir.path("nodes", n.Name(), "log")))
	}
	return tails.String()
}

// startExisting implements [Up] for a lab that already has an owner: it checks that the topology is the same, and
// starts the nodes that are not running. buildFailed is true if the owner's build had failed, in which case the caller
// should remove the lab and build it again.
func (dir labDir) startExisting(ctx context.Context, lab *topology.Lab, o Options) (buildFailed bool, err error) {
	state, err := dir.readState()
	if err != nil {
		return false, err
	}
	existing, errExisting := json.Marshal(state.Asked) // the topology that the earlier Up was given
	requested, errRequested := json.Marshal(lab)
	err = errors.Join(errExisting, errRequested)
	if err != nil {
		return false, err
	}
	if !bytes.Equal(existing, requested) {
		return false, fmt.Errorf("lab %s is up, built from another lab file or for another target: take it down first (brokerlab lab down %s)", lab.Name, lab.Name)
	}
	st, err := dir.call(ctx, controlRequest{Op: opUp}, o.Progress)
	if err != nil {
		buildFailed = st != nil && st.State == LabFailed
		return buildFailed, fmt.Errorf("lab %s is up, but not complete: %w", lab.Name, err)
	}
	return false, nil
}

// create creates the lab's directory, starts its owner, and waits until the owner has built the rest. Before that, it
// drops IPv6 from the topology if IPv6 is not available, and locates the release of each Kafka node.
func (dir labDir) create(ctx context.Context, lab *topology.Lab, o Options) error {
	state := &labState{Asked: lab, Lab: lab, Binary: o.Binary, Since: time.Now(), Sources: lab.ClientSources()}
	state.FileLimits = fileLimitsOf(lab)
	state.CachedStarts = o.CachedStarts
	state.KafkaRecording = o.KafkaRecording
	if o.Temporary {
		state.Creator = cmp.Or(o.Creator, os.Getpid())
		state.CreatorNamespace = pidNamespace()
	}
	noIPv6Reason := o.NoIPv6
	if noIPv6Reason == "" {
		if err := IPv6(); err != nil {
			noIPv6Reason = err.Error()
		}
	}
	if noIPv6Reason != "" {
		var err error
		if state.Lab, state.Skipped, err = withoutIPv6(lab, noIPv6Reason); err != nil {
			return err
		}
	}
	var err error
	if state.Lab, err = withKafkaHomes(ctx, state.Lab); err != nil {
		return err
	}
	if state.Binary == "" {
		if state.Binary, err = os.Executable(); err != nil {
			return err
		}
	}
	if state.Cgroup, err = o.newCgroupPath(lab.Name); err != nil {
		return err
	}
	err = os.Mkdir(string(dir), 0o755) //nolint:gosec // other users must be able to reach a lab's client files; the keys in it have stricter modes
	if err != nil {
		return err
	}
	err = dir.appendJournal(journalEntry{journalCgroup, string(state.Cgroup)})
	if err != nil {
		return err
	}
	err = dir.writeState(state)
	if err != nil {
		return err
	}
	ownerExited, err := dir.startOwner(state)
	if err != nil {
		return fmt.Errorf("start the lab's owner: %w", err)
	}
	return dir.waitForLab(ctx, ownerExited, o)
}

// startOwner starts the owner process in its cgroup and in a new session. The returned channel is closed when the
// process exits.
func (dir labDir) startOwner(s *labState) (<-chan struct{}, error) {
	group := s.Cgroup.child(ownerCgroup)
	if err := group.createAll(); err != nil {
		return nil, err
	}
	log, err := os.OpenFile(dir.path("owner.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()                                          //nolint:errcheck // the owner has its own descriptor
	cmd := exec.Command(s.Binary, "lab", "owner", string(dir)) //nolint:gosec,noctx // runs brokerlab itself, which must outlive any context
	cmd.Env = append(os.Environ(), selfstart.Mark(cmd.Args))
	cmd.Dir, cmd.Stdout, cmd.Stderr = "/", log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := group.startOwner(cmd); err != nil {
		return nil, err
	}
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // the exit status is not needed; the owner's log has the cause
		close(exited)
	}()
	return exited, nil
}

// waitForLab waits until the owner responds on its socket, and then until it has built the lab.
func (dir labDir) waitForLab(ctx context.Context, ownerExited <-chan struct{}, o Options) error {
	err := pollUntil(ctx, func() (bool, error) {
		if isClosed(ownerExited) {
			return false, dir.ownerExitError(o)
		}
		// Its owner then never responds: it waits for the lock that this process holds, to remove the lab.
		if o.Temporary && o.Creator != 0 && errors.Is(syscall.Kill(o.Creator, 0), syscall.ESRCH) {
			return false, fmt.Errorf("process %d, which the lab is for, has exited", o.Creator)
		}
		_, err := dir.call(ctx, controlRequest{Op: opStatus}, nil)
		return err == nil, nil // on error, retry: the owner is not listening yet
	})
	if err != nil {
		return err
	}
	_, err = dir.call(ctx, controlRequest{Op: opUp}, o.Progress)
	if errors.Is(err, errNoOwner) {
		return fmt.Errorf("%w%s", err, logTail(dir.path("owner.log")))
	}
	return err
}

// ownerExitError returns the error for an owner process that exited before it responded.
func (dir labDir) ownerExitError(o Options) error {
	cause := ""
	if o.Binary == "" && testing.Testing() {
		cause = ", because it is this test binary: set Options.Binary to the path of brokerlab, or use package labtest"
	}
	return fmt.Errorf("the lab's owner process exited%s%s", cause, logTail(dir.path("owner.log")))
}

// withoutIPv6 returns a copy of the lab without IPv6 addresses and prefixes, and a list of those that it removed,
// except spare addresses. A subnet with only IPv6 prefixes is dropped, and a node with only IPv6 addresses is an error.
func withoutIPv6(lab *topology.Lab, reason string) (*topology.Lab, []Skipped, error) {
	var skipped []Skipped
	result := *lab
	result.Nodes, result.Subnets = nil, nil
	for i := range lab.Nodes {
		n := lab.Nodes[i]
		n.Addresses = nil
		n.Spare = slices.DeleteFunc(slices.Clone(n.Spare), netip.Addr.Is6)
		for _, a := range lab.Nodes[i].Addresses {
			if a.Is6() {
				skipped = append(skipped, Skipped{n.Name, a.String(), reason})
				continue
			}
			n.Addresses = append(n.Addresses, a)
		}
		if len(n.Addresses) == 0 {
			return nil, nil, fmt.Errorf("node %s has only IPv6 addresses: %s", n.Name, reason)
		}
		result.Nodes = append(result.Nodes, n)
	}
	for _, s := range lab.Subnets {
		var prefixes []netip.Prefix
		for _, p := range s.Prefixes {
			if p.Addr().Is6() {
				skipped = append(skipped, Skipped{s.Name, p.String(), reason})
				continue
			}
			prefixes = append(prefixes, p)
		}
		if len(prefixes) > 0 {
			result.Subnets = append(result.Subnets, topology.Subnet{Name: s.Name, Prefixes: prefixes, Link: s.Link})
		}
	}
	return &result, skipped, nil
}

// withKafkaHomes returns a copy of the lab in which each Kafka node's Home is the directory of its release. It returns
// an error if a release is not on this machine, or the node's Java cannot run it.
func withKafkaHomes(ctx context.Context, lab *topology.Lab) (*topology.Lab, error) {
	result := *lab
	result.Nodes = slices.Clone(lab.Nodes)
	for i := range result.Nodes {
		n := &result.Nodes[i]
		if n.Kind != topology.Kafka {
			continue
		}
		kafka, err := findKafkaHome(n)
		if err == nil {
			err = checkJava(ctx, n, kafka)
		}
		if err != nil {
			return nil, fmt.Errorf("node %s: %w", n.Name, err)
		}
		n.Home = kafka.Folder
	}
	return &result, nil
}

// Open returns a handle to an existing lab. It does not check that the lab's owner is alive; [Lab.Inspect] does.
func Open(name string, o Options) (*Lab, error) {
	dir := o.labDir(name)
	if filepath.Base(string(dir)) != name || !dir.exists() {
		return nil, fmt.Errorf("lab %q: %w", name, ErrNoLab)
	}
	return openLab(dir, o)
}

// openLab reads the lab's state.json and returns a handle to the lab.
func openLab(dir labDir, o Options) (*Lab, error) {
	s, err := dir.readState()
	if err != nil {
		return nil, fmt.Errorf("lab %s is not complete: %w", dir.name(), err)
	}
	lab := &Lab{dir: dir, state: s, options: o}
	for i := range s.Lab.Nodes {
		lab.nodes = append(lab.nodes, &Node{
			lab: lab, Node: s.Lab.Nodes[i], lazyNetns: lazyNetns{labDir: dir, name: s.Lab.Nodes[i].Name},
		})
	}
	for _, subnet := range s.Lab.Subnets {
		lab.subnets = append(lab.subnets, &Subnet{
			lab: lab, Subnet: subnet, lazyNetns: &lazyNetns{labDir: dir, name: subnet.Name},
		})
	}
	return lab, nil
}

// List returns the names of all labs, including those of which only remains are left.
func List(o Options) ([]string, error) {
	dirs, err := listLabDirs(cmp.Or(o.Root, defaultRoot))
	if err != nil {
		return nil, fmt.Errorf("list labs: %w", err)
	}
	var names []string
	for _, dir := range dirs {
		names = append(names, dir.name())
	}
	return names, nil
}

// Down kills all processes of the named lab and removes it, whatever state it is in. It returns [ErrNoLab] if the lab
// does not exist.
func Down(ctx context.Context, name string, o Options) error {
	if err := Privileges(); err != nil {
		return err
	}
	dir := o.labDir(name)
	if filepath.Base(string(dir)) != name {
		return fmt.Errorf("lab %q: %w", name, ErrNoLab)
	}
	if _, err := os.Lstat(dir.lockPath()); errors.Is(err, fs.ErrNotExist) && !dir.exists() {
		return fmt.Errorf("lab %s: %w", name, ErrNoLab)
	}
	unlock, err := dir.lock(ctx, func() { o.reportProgress("waiting for another up or down of lab %s", name) })
	if err != nil {
		return err
	}
	// The argument of unlock selects whether the lock file is deleted too.
	if err := dir.teardown(ctx); err != nil {
		return errors.Join(fmt.Errorf("take down lab %s: %w", name, err), unlock(false))
	}
	return unlock(true)
}

// Name returns the lab's name.
func (l *Lab) Name() string { return l.dir.name() }

// Folder returns the lab's directory.
func (l *Lab) Folder() string { return string(l.dir) }

// Topology returns the lab's topology as of the time when this handle was opened, without the parts that [Lab.Skipped]
// lists.
func (l *Lab) Topology() *topology.Lab { return l.state.Lab }

// Skipped returns the addresses and prefixes of the lab file that were left out because IPv6 is not available.
func (l *Lab) Skipped() []Skipped { return l.state.Skipped }

// Down closes this process's namespace handles and removes the lab.
func (l *Lab) Down(ctx context.Context) error {
	return errors.Join(l.Close(), Down(ctx, l.Name(), l.options))
}

// Close closes the namespace handles that this process has opened. The lab stays up, and l remains usable.
func (l *Lab) Close() error {
	var err error
	for _, n := range l.nodes {
		err = errors.Join(err, n.close())
	}
	for _, s := range l.subnets {
		err = errors.Join(err, s.close())
	}
	return err
}

// Leaks is like the function [Leaks], but ignores the cgroups of other labs with the same name.
func (l *Lab) Leaks() ([]string, error) { return l.dir.leaks([]cgroup{l.state.Cgroup}) }

// Inspect returns the lab's current status. It gets the nodes and links from the owner, and the partitions made by
// [Lab.Cut] from the router's routing rules. If the owner does not respond, the state is [LabOwnerless], and the nodes
// and subnets are described from state.json.
func (l *Lab) Inspect(ctx context.Context) (*Status, error) {
	st, err := l.dir.call(ctx, controlRequest{Op: opStatus}, nil)
	if errors.Is(err, errNoOwner) {
		st, err = l.dir.statusFromState(l.state), nil
	}
	if err != nil {
		return st, err
	}
	l.dir.locateNamespaces(st)
	if st.State == LabUp {
		// errNoOwner is ignored, because the lab may be going down.
		if st.Links, err = l.Links(ctx); err != nil && !errors.Is(err, errNoOwner) {
			return st, err
		}
	}
	st.Cuts, err = l.listCuts()
	return st, err
}

// Nodes returns the lab's nodes, in the order of its topology.
func (l *Lab) Nodes() []*Node { return slices.Clone(l.nodes) }

// Subnets returns the lab's subnets, in the order of its topology.
func (l *Lab) Subnets() []*Subnet { return slices.Clone(l.subnets) }

// Node returns the node with this name, or an error if there is none.
func (l *Lab) Node(name string) (*Node, error) {
	for _, n := range l.nodes {
		if n.Name == name {
			return n, nil
		}
	}
	return nil, fmt.Errorf("lab %s has no node %q (there are: %s)",
		l.Name(), name, strings.Join(nodeNames(l.nodes), ", "))
}

func nodeNames(nodes []*Node) []string {
	names := make([]string, len(nodes))
	for i, n := range nodes {
		names[i] = n.Name
	}
	return names
}

// unknownMemberError returns the error for a name that is neither a node nor a subnet. The error lists all nodes and
// the first 20 subnets.
func (l *Lab) unknownMemberError(name string) error {
	return fmt.Errorf("lab %s has no node or subnet %q (there are: %s)",
		l.Name(), name, strings.Join(append(nodeNames(l.nodes), l.firstSubnetNames()...), ", "))
}

// firstSubnetNames returns the [firstNames] of the subnets.
func (l *Lab) firstSubnetNames() []string {
	var names []string
	for _, s := range l.subnets {
		names = append(names, s.Name)
	}
	return firstNames(names)
}

// firstNames returns the first 20 names, followed by "…" if there are more.
func firstNames(names []string) []string {
	const most = 20
	if len(names) <= most {
		return names
	}
	return append(names[:most:most], "…")
}

// Subnet returns the subnet with this name, or an error if there is none.
func (l *Lab) Subnet(name string) (*Subnet, error) {
	for _, s := range l.subnets {
		if s.Name == name {
			return s, nil
		}
	}
	for _, s := range l.state.Skipped {
		if s.Name == name {
			return nil, fmt.Errorf("lab %s was built without subnet %s (%s): %s", l.Name(), name, s.What, s.Why)
		}
	}
	return nil, fmt.Errorf("lab %s has no subnet %q (there are: %s)", l.Name(), name, strings.Join(l.firstSubnetNames(), ", "))
}

// Properties returns the path of a user's client properties file for a listener, such as SASL_SSL or EXPOSED_29192. For
// a PLAINTEXT listener, user is ignored.
func (l *Lab) Properties(listener, user string) string {
	path := l.dir.propertiesPath(listener, anonymousUser)
	if _, err := os.Stat(path); err == nil {
		return path
	}
	return l.dir.propertiesPath(listener, user)
}

// PKCS12Properties is like [Lab.Properties], for the file that uses PKCS12 stores instead of PEM. That file exists only
// for listeners with TLS.
func (l *Lab) PKCS12Properties(listener, user string) string {
	return l.dir.pkcs12PropertiesPath(listener, user)
}

// KernelSocket returns the path of the Unix socket on which the owner serves the kernel's connection counts for the
// lab's brokers. The socket works only if kernel accounting is on.
func (l *Lab) KernelSocket() string { return l.dir.path("kernel.sock") }

// CAFile returns the path of the PEM certificate of the lab's first CA, which signed all certificates that the lab
// started with.
func (l *Lab) CAFile() string { return l.dir.path("tls", "ca.pem") }

// UserPEM returns the path of the PEM file with a user's key and certificate chain.
func (l *Lab) UserPEM(user string) string { return l.dir.path("tls", userPEMName(user)) }

// resolveAddress parses an address such as "10.0.0.1:9092" or "broker1:9092". A node's name resolves to its IPv6
// address if v6 is true, and to its IPv4 address otherwise.
func (l *Lab) resolveAddress(address string, v6 bool) (netip.AddrPort, error) {
	if a, err := netip.ParseAddrPort(address); err == nil {
		return a, nil
	}
	host, portText, hasPort := strings.CutLast(address, ":")
	if !hasPort {
		return netip.AddrPort{}, fmt.Errorf("invalid address %q: want host:port", address)
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return netip.AddrPort{}, fmt.Errorf("invalid address %q: want a port from 0 to 65535", address)
	}
	n, err := l.Node(host)
	if err != nil {
		return netip.AddrPort{}, err
	}
	a := n.Addr(v6)
	if !a.IsValid() {
		return netip.AddrPort{}, fmt.Errorf("node %s has no address in the source's address family", n.Name)
	}
	return netip.AddrPortFrom(a, uint16(port)), nil
}
