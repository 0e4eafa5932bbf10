package broker

import (
	"context"
	"errors"
	"net/netip"
	"time"
)

// KernelSource counts the broker's sockets in the kernel, independently of the broker's own bookkeeping, so that the
// counts can expose a mistake in that bookkeeping. The program that runs the broker supplies the source with
// [WithKernel]. Package [github.com/brokerlab/brokerlab/kernelcount] provides the source that the brokerlab command
// uses.
//
// All methods must be safe for concurrent use. None is called after Close.
type KernelSource interface {
	// Watch starts counting connections to the given ports, in the network namespace of the calling process. The broker
	// calls it for each socket between bind(2) and listen(2), so that no connection is missed. The ports of all calls
	// are totalled in [KernelReport.Group].
	Watch(ports []uint16) error
	// Report returns the kernel's counts for the watched ports.
	Report(ctx context.Context) (KernelReport, error)
	// Sockets lists the established server sockets of one watched port.
	Sockets(ctx context.Context, port uint16) ([]KernelSocket, error)
	// Close stops counting and releases the source's resources.
	Close() error
}

// KernelListenerSource is a [KernelSource] that can distinguish listeners on the same port by their addresses. The
// broker calls WatchListener instead of Watch.
type KernelListenerSource interface {
	KernelSource
	// WatchListener is like Watch, for the one listener that is bound to the given address and port.
	WatchListener(bound netip.AddrPort) error
}

// errNoKernelSource is returned by [New] if kernel.accounting is require and no option supplies a [KernelSource].
var errNoKernelSource = errors.New("kernel.accounting=require, but the broker has no kernel source: pass kernelcount.Option " +
	"(github.com/brokerlab/brokerlab/kernelcount) to broker.New")

// watchListener makes the kernel source, if there is one, count a listener's connections. It is called before the
// listener's socket starts listening.
func (b *Broker) watchListener(bound netip.AddrPort) error {
	switch source := b.kernel.(type) {
	case nil:
		return nil
	case KernelListenerSource:
		return source.WatchListener(kernelAddr(bound))
	default:
		return source.Watch([]uint16{bound.Port()})
	}
}

// kernelAddr converts a listener's address to the form that a [KernelPort] uses: without IPv4 mapping and without a
// zone.
func kernelAddr(bound netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(bound.Addr().Unmap().WithZone(""), bound.Port())
}

// The values of [KernelReport.Mode], which name the way in which connections are counted.
const (
	// KernelModeFull means that eBPF programs see every state change and the first bytes of each connection.
	KernelModeFull = "full"
	// KernelModeSockDiag means that the kernel's socket table is polled, which misses connections that open and close
	// between two polls.
	KernelModeSockDiag = "sock_diag"
	// KernelModeOff means that connections are not counted.
	KernelModeOff = "off"
)

// The values of [KernelReport.Exactness], which rate the accuracy of the counts. Kernel counts are always shown with
// this rating.
const (
	KernelExact       = "exact"
	KernelLowerBound  = "lower bound"
	KernelUnavailable = "unavailable"
)

// KernelReport is a snapshot of the kernel's counts of a broker's connections.
type KernelReport struct {
	Mode      string            `json:"mode"`      // "full", "sock_diag" or "off"
	Exactness string            `json:"exactness"` // "exact", "lower bound" or "unavailable"
	Why       string            `json:"why"`       // why the counts are not exact; "" if they are
	Ports     []KernelPort      `json:"ports"`     // sorted by port, then by address
	Group     KernelGauge       `json:"group"`     // totals of all ports
	Lost      map[string]uint64 `json:"lost"`      // number of missed events per cause; empty if none were missed
}

// KernelPort holds the kernel's counts for one listener, or for a whole port. Counters start when the port is first
// watched.
type KernelPort struct {
	Port     uint16 `json:"port"`
	Listener string `json:"listener"` // the listener's name; "" for a port of another program
	// Address is the address that the listener is bound to. It is the zero Addr if the counts cover the whole port.
	Address netip.Addr `json:"address,omitzero"`
	// Listening is the current number of listening sockets.
	Listening int `json:"listening,omitempty"`

	// Established is the current number of established server sockets. The next four fields divide them by the protocol
	// that their first payload bytes indicate.
	Established int64 `json:"established"`
	TLS         int64 `json:"tls"`
	Plaintext   int64 `json:"plaintext"`
	Undecided   int64 `json:"undecided"` // no payload has arrived yet
	// the first bytes were not seen, for example because the socket is older than the counting
	Unknown int64 `json:"unknown"`

	Opened uint64 `json:"opened"`
	Closed uint64 `json:"closed"`
	Seeded uint64 `json:"seeded"` // connections that existed before counting began; not included in Opened

	BytesIn  uint64 `json:"bytesIn"`
	BytesOut uint64 `json:"bytesOut"`

	// Served is the number of sockets that have sent payload to their client and have not begun to close. ServedTLS
	// counts those that use TLS. The Max fields are their high-water marks, and ServedTotal counts all sockets that
	// were ever served.
	Served       int64  `json:"served"`
	ServedMax    int64  `json:"servedMax"`
	ServedTLS    int64  `json:"servedTls"`
	ServedTLSMax int64  `json:"servedTlsMax"`
	ServedTotal  uint64 `json:"servedTotal"`

	AcceptQueue int64 `json:"acceptQueue"` // established connections that the program has not accepted yet
	// Closing is the number of sockets in Established that the program has closed, but that TCP has not ended yet.
	Closing   int64 `json:"closing"`
	Backlog   int64 `json:"backlog"`   // capacity of the accept queue
	Overflows int64 `json:"overflows"` // upper bound of the connection attempts that found the accept queue full

	Sources []KernelSourceCount `json:"sources"`
}

// KernelGauge holds the kernel's counts for a group of ports. The fields have the same meaning as in [KernelPort]. A
// group's high-water marks are tracked separately, because they cannot be computed from those of its ports.
type KernelGauge struct {
	Established  int64  `json:"established"`
	TLS          int64  `json:"tls"`
	Plaintext    int64  `json:"plaintext"`
	Undecided    int64  `json:"undecided"`
	Unknown      int64  `json:"unknown"`
	Opened       uint64 `json:"opened"`
	Closed       uint64 `json:"closed"`
	Served       int64  `json:"served"`
	ServedMax    int64  `json:"servedMax"`
	ServedTLS    int64  `json:"servedTls"`
	ServedTLSMax int64  `json:"servedTlsMax"`
	ServedTotal  uint64 `json:"servedTotal"`
}

// KernelSourceCount is the number of established connections from one client address.
type KernelSourceCount struct {
	Addr  netip.Addr `json:"addr"`
	Count int64      `json:"count"`
}

// KernelSocket is the kernel's view of one server socket. Cookie is the kernel's ID of the socket (SO_COOKIE), and is
// used to match it with the broker's connection.
type KernelSocket struct {
	Cookie    uint64         `json:"cookie"`
	Remote    netip.AddrPort `json:"remote"`
	BytesIn   uint64         `json:"bytesIn"`
	BytesOut  uint64         `json:"bytesOut"`
	RTTMicros uint32         `json:"rttMicros"` // smoothed round-trip time; 0 when not measured
	State     string         `json:"state"`     // as ss(8) prints it: ESTAB, CLOSE-WAIT …
	// Protocol is detected from the first payload bytes: "tls", "plaintext", "undecided" or "unknown".
	Protocol string    `json:"protocol"`
	Since    time.Time `json:"since,omitzero"` // when the socket was established; zero if that was not observed
}
