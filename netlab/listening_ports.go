package netlab

import (
	"encoding/binary"
	"fmt"
	"os"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/internal/base/netns"
)

// listeningPorts returns the TCP ports that have a listening socket in a namespace. It queries sock_diag instead of
// connecting, because a probe would be counted as a client's connection.
func listeningPorts(ns *netns.Handle) (map[uint16]bool, error) {
	ports := map[uint16]bool{}
	for _, family := range []uint8{unix.AF_INET, unix.AF_INET6} {
		var dump [][]byte
		err := ns.Do(func() (err error) {
			req := nl.NewNetlinkRequest(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP)
			req.AddData(diagRequest{family})
			dump, err = req.Execute(unix.NETLINK_SOCK_DIAG, 0)
			return err
		})
		if err != nil {
			if family == unix.AF_INET6 && os.IsNotExist(err) {
				continue // the kernel has no IPv6
			}
			return nil, fmt.Errorf("list listeners: %w", err)
		}
		for _, msg := range dump {
			// struct inet_diag_msg begins with four bytes (family, state, timer, retrans), followed by the source port.
			if len(msg) >= 6 {
				ports[binary.BigEndian.Uint16(msg[4:])] = true
			}
		}
	}
	return ports, nil
}

// diagRequest is a struct inet_diag_req_v2 that selects the TCP sockets in state LISTEN.
type diagRequest struct{ family uint8 }

// Len returns the size of struct inet_diag_req_v2 in bytes.
func (diagRequest) Len() int { return 56 }

// Serialize returns the request in the kernel's binary layout.
func (d diagRequest) Serialize() []byte {
	b := make([]byte, d.Len())
	b[0] = d.family                                      // sdiag_family
	b[1] = unix.IPPROTO_TCP                              // sdiag_protocol
	const stateListen = 10                               // TCP_LISTEN
	binary.NativeEndian.PutUint32(b[4:], 1<<stateListen) // idiag_states, with one bit per TCP state
	return b
}
