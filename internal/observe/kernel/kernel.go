// Package kernel detects which kernel features this process can use with its privileges.
//
// Each [Feature] is probed by using it, for example by loading and attaching BPF programs, or by creating a socket or a
// namespace. The kernel version is never checked, because distributions backport features and containers remove them. A
// feature that does not work yields an [*Error] that states what is missing, what it is needed for, and how to get it.
//
// Each feature can be forced off with a [Set], so that the fallbacks can be tested on a kernel that has the feature.
package kernel

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/rootless"
)

// Feature names an optional kernel feature. [ParseSet] accepts these names.
type Feature string

// These are the features that can be probed.
const (
	BTF         Feature = "btf"        // the kernel provides its BTF type information
	BPF         Feature = "bpf"        // BPF maps and programs can be created
	Cgroup2     Feature = "cgroup2"    // the whole cgroup2 hierarchy is mounted
	Accounting  Feature = "accounting" // connections can be counted exactly: all programs load and attach
	Seeding     Feature = "seeding"    // connections that existed before counting began can be counted
	Listing     Feature = "listing"    // counted connections can be listed
	SockDiag    Feature = "sock_diag"  // the socket table can be read
	Namespaces  Feature = "namespaces" // network namespaces can be created
	Repair      Feature = "repair"     // TCP_REPAIR works, so a client can vanish without FIN or RST
	Descriptors Feature = "files"      // the descriptor limit allows many connections in one process
)

// featureInfo describes a feature: its purpose, how to get it, how to probe it, and the capabilities that it requires.
type featureInfo struct {
	feature      Feature
	purpose      string
	remedy       string
	probe        func(context.Context) error
	capabilities []capability
}

const (
	getPrivileges = "run as root, or give the binary its capabilities: setcap cap_bpf,cap_perfmon,cap_net_admin+ep"
	getHierarchy  = "mount its root: mount -t cgroup2 none /sys/fs/cgroup; in a container, use the host's cgroup namespace: --cgroupns=host"
)

// featureTable returns all features. Each comes after the features that it depends on.
func featureTable() []featureInfo {
	bpf := []capability{capBPF, capPerfmon, capNetAdmin}
	return []featureInfo{
		{
			SockDiag, "connection counts as lower bounds, without privileges",
			"use a kernel with CONFIG_INET_DIAG (modprobe tcp_diag)", probeSockDiag, nil,
		},
		{
			BTF, "loading the BPF programs on this kernel",
			"use a kernel with CONFIG_DEBUG_INFO_BTF, as those of current distributions are", probeBTF, nil,
		},
		{BPF, "counting connections in the kernel", getPrivileges, probeBPF, bpf},
		{
			Cgroup2, "seeing the sockets of all processes and network namespaces",
			getHierarchy, probeCgroup2, nil,
		},
		{Accounting, "exact counts, separate TLS counts, and checking that a limit held", getPrivileges, probeAccounting, bpf},
		{
			Seeding, "exact counts of connections that were open before counting began (not needed for brokers and labs)",
			"run as root on Linux 6.12 or later", probeSeeding, bpf,
		},
		{Listing, "listing connections with their bytes and round-trip times", getPrivileges, probeListing, bpf},
		{
			Namespaces, "labs, on Linux 5.14 or later",
			"run as root (CAP_SYS_ADMIN), on a kernel with CONFIG_NET_NS", probeNamespaces,
			[]capability{capSysAdmin},
		},
		{Repair, "clients that disappear without FIN or RST", "run as root (CAP_NET_ADMIN)", probeRepair, []capability{capNetAdmin}},
		{
			Descriptors, "thousands of connections in one process",
			fmt.Sprintf("raise the limit of open files to %d: ulimit -n, or LimitNOFILE= of the service", minDescriptors), probeDescriptors, nil,
		},
	}
}

// Features returns all features.
func Features() []Feature {
	var names []Feature
	for _, info := range featureTable() {
		names = append(names, info.feature)
	}
	return names
}

// Error reports that a feature does not work.
type Error struct {
	Feature Feature
	Purpose string // what the feature is needed for
	Remedy  string // how to get the feature; "" if it was forced off
	Err     error  // the cause
}

func (e *Error) Error() string {
	text := fmt.Sprintf("%s: %v", e.Feature, e.Err)
	if e.Remedy != "" {
		text += " (" + e.Remedy + ")"
	}
	return text
}

func (e *Error) Unwrap() error { return e.Err }

// ErrForcedOff is the cause of an [*Error] for a feature that a [Set] disables.
var ErrForcedOff = errors.New("forced off")

// Explain wraps err, which occurred while f was used, in an [*Error]. It returns nil if err is nil.
func Explain(f Feature, err error) error {
	if err == nil {
		return nil
	}
	for _, info := range featureTable() {
		if info.feature == f {
			return info.explain(err)
		}
	}
	return &Error{Feature: f, Err: err}
}

// errUserNamespace is why eBPF fails in a user namespace: the kernel checks the capabilities that a process has outside it.
var errUserNamespace = errors.New("eBPF is not available in a user namespace")

// NeedsRoot reports whether err says that a feature does not work because this process is not the host's root. Root
// can lack a capability too, as in a container, and sudo does not help there.
func NeedsRoot(err error) bool {
	_, lacksCapability := errors.AsType[*privilegeError](err)
	return lacksCapability && os.Geteuid() != 0 || errors.Is(err, errUserNamespace)
}

// explain wraps an error that occurred while the feature was used in an [*Error], with the likely cause and a remedy.
func (info featureInfo) explain(err error) *Error {
	e := &Error{Feature: info.feature, Purpose: info.purpose, Remedy: info.remedy, Err: wrapPrivilegeError(err, info.capabilities...)}
	needsNetnsCookie := slices.Contains([]Feature{Accounting, Seeding, Listing, Namespaces}, info.feature)
	switch {
	case needsNetnsCookie && machine.CheckKernel() != nil:
		e.Err = machine.ErrOldKernel
		e.Remedy = machine.OldKernelRemedy
	case slices.Contains(info.capabilities, capBPF) && rootless.InUserNamespace():
		e.Err = errUserNamespace
		e.Remedy = "run with sudo on the host"
		if os.Geteuid() == 0 && rootless.Inside() {
			e.Remedy = "run as the host's root, with its capabilities and a mounted cgroup v2; start a container with --privileged"
		}
	case info.feature == Namespaces && errors.Is(err, syscall.ENOSPC):
		e.Remedy = machine.MoreNamespaces
	case errors.Is(err, ErrPartialHierarchy):
		e.Remedy = getHierarchy
	}
	return e
}

// Set holds the features that are forced off. The zero value is empty.
type Set map[Feature]bool

// EnvOff is the environment variable that forces features off. Its value has the format of [ParseSet].
const EnvOff = "BROKERLAB_KERNEL_OFF"

// ParseSet parses a comma-separated list of feature names.
func ParseSet(s string) (Set, error) {
	set := Set{}
	for name := range strings.SplitSeq(s, ",") {
		name = strings.TrimSpace(name)
		if name == "" {
			continue
		}
		if !slices.Contains(Features(), Feature(name)) {
			return nil, fmt.Errorf("unknown kernel feature %q: want one of %s", name, joinFeatures(Features()))
		}
		set[Feature(name)] = true
	}
	return set, nil
}

func joinFeatures(features []Feature) string {
	names := make([]string, 0, len(features))
	for _, f := range features {
		names = append(names, string(f))
	}
	return strings.Join(names, ", ")
}

// FromEnv parses the environment variable [EnvOff].
func FromEnv() (Set, error) {
	set, err := ParseSet(os.Getenv(EnvOff))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", EnvOff, err)
	}
	return set, nil
}

// dependencies returns the features that f depends on, directly or indirectly.
func dependencies(f Feature) []Feature {
	switch f {
	case Accounting:
		return []Feature{BTF, BPF, Cgroup2}
	case Seeding, Listing:
		return []Feature{Accounting, BTF, BPF, Cgroup2}
	default:
		return nil
	}
}

// Has reports whether f, or a feature that f depends on, is forced off.
func (s Set) Has(f Feature) bool {
	return s[f] || slices.ContainsFunc(dependencies(f), func(dependency Feature) bool { return s[dependency] })
}

// Check returns an [*Error] if f, or a feature that f depends on, is forced off.
func (s Set) Check(f Feature) error {
	if !s.Has(f) {
		return nil
	}
	return &Error{Feature: f, Err: ErrForcedOff}
}

// String returns the sorted feature names, separated by commas.
func (s Set) String() string { return joinFeatures(slices.Sorted(maps.Keys(s))) }

// Status is the result of probing one feature.
type Status struct {
	Feature Feature
	Purpose string
	Err     error // nil if the feature works
	Remedy  string
}

// Probe probes every feature, which takes well under a second. A feature that is forced off is not probed, and gets
// [ErrForcedOff].
func Probe(ctx context.Context, off Set) []Status {
	var statuses []Status
	for _, info := range featureTable() {
		s := Status{Feature: info.feature, Purpose: info.purpose}
		switch {
		case off.Has(info.feature):
			s.Err = ErrForcedOff
			s.Remedy = "unset " + EnvOff
		default:
			if err := info.probe(ctx); err != nil {
				explained := info.explain(err)
				s.Err = explained.Err
				s.Remedy = explained.Remedy
			}
		}
		statuses = append(statuses, s)
	}
	return statuses
}

// Require returns nil if f works and is not forced off. Otherwise it returns an [*Error].
func Require(ctx context.Context, f Feature, off Set) error {
	if err := off.Check(f); err != nil {
		return err
	}
	for _, info := range featureTable() {
		if info.feature == f {
			return Explain(f, info.probe(ctx))
		}
	}
	return &Error{Feature: f, Err: errors.ErrUnsupported}
}

// wrapPrivilegeError returns an error that names the required capabilities that this process lacks, because the kernel
// and the libraries report missing privileges with many different messages. If no capability is missing, it returns err
// unchanged.
func wrapPrivilegeError(err error, required ...capability) error {
	if err == nil {
		return nil
	}
	missing := missingCapabilities(required)
	if len(missing) == 0 {
		return err
	}
	return &privilegeError{missing, err}
}

type privilegeError struct {
	missing []string
	err     error
}

func (e *privilegeError) Error() string { return "this process lacks " + strings.Join(e.missing, ", ") }

func (e *privilegeError) Unwrap() error { return e.err }
