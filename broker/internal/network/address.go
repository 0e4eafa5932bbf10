package network

import (
	"net/netip"
	"strconv"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// JavaAddr formats an address like Java's InetAddress.getHostAddress. Kafka uses that form in connection IDs, logs and
// ACL hosts; see [acl.HostText].
func JavaAddr(addr netip.Addr) string { return acl.HostText(addr) }

// connectionID formats an ID like Kafka's ServerConnectionId:
// localHost:localPort-remoteHost:remotePort-processorId-index.
func connectionID(local, remote netip.AddrPort, processor, index int32) string {
	var text [128]byte
	return string(appendConnectionID(text[:0], local, remote, processor, index))
}

// appendConnectionID appends an ID in the format localHost:localPort-remoteHost:remotePort-processorId-index to dst.
func appendConnectionID(dst []byte, local, remote netip.AddrPort, processor, index int32) []byte {
	dst = acl.AppendHostText(dst, local.Addr())
	dst = append(dst, ':')
	dst = strconv.AppendUint(dst, uint64(local.Port()), 10)
	dst = append(dst, '-')
	dst = acl.AppendHostText(dst, remote.Addr())
	dst = append(dst, ':')
	dst = strconv.AppendUint(dst, uint64(remote.Port()), 10)
	dst = append(dst, '-')
	dst = strconv.AppendInt(dst, int64(processor), 10)
	dst = append(dst, '-')
	return strconv.AppendInt(dst, int64(index), 10)
}
