package fleet

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// How is the way in which a client closes its connection: [FIN], [RST] or [Vanish].
type How string

const (
	// FIN closes the connection cleanly. A TLS client sends close_notify first.
	FIN How = "fin"
	// RST resets the connection.
	RST How = "rst"
	// Vanish closes the client's socket without sending a FIN or an RST, as if its cable were pulled. It needs
	// CAP_NET_ADMIN.
	Vanish How = "vanish"
)

// prepare sets the socket options that make the following close behave as h specifies. If it returns an error, the
// close sends a FIN.
func (h How) prepare(s *sock) error {
	switch h {
	case RST:
		if err := unix.SetsockoptLinger(s.fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}); err != nil {
			return fmt.Errorf("set SO_LINGER: %w", err)
		}
	case Vanish:
		// Send any delayed ACK first. Otherwise the broker retransmits its last response, and this machine replies with
		// an RST.
		if err := unix.SetsockoptInt(s.fd, unix.IPPROTO_TCP, unix.TCP_QUICKACK, 1); err != nil {
			return fmt.Errorf("set TCP_QUICKACK: %w", err)
		}
		if err := unix.SetsockoptInt(s.fd, unix.IPPROTO_TCP, unix.TCP_REPAIR, 1); err != nil {
			return fmt.Errorf("set TCP_REPAIR: %w", err)
		}
	case FIN:
	}
	return nil
}
