//go:build linux

package serve

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

// maxEngineNodes is the largest allowed value of --nodes.
const maxEngineNodes = 1000

// validate checks --nodes, --listen and --metadata. It rejects a --metadata port that --listen or the nodes already use
// on the same host.
func (o *engineOptions) validate() error {
	if o.cfg.Nodes < 1 || o.cfg.Nodes > maxEngineNodes {
		return cli.Usage(fmt.Sprintf("invalid --nodes %d (allowed: 1 to %d)", o.cfg.Nodes, maxEngineNodes))
	}
	host, firstPort, err := o.parseAddress("--listen", o.cfg.Listen)
	if err != nil {
		return err
	}
	lastPort := firstPort + o.cfg.Nodes
	if lastPort >= 1<<16 {
		return cli.Usage(fmt.Sprintf("--listen %s: the nodes need the next %d ports, which would exceed 65535", o.cfg.Listen, o.cfg.Nodes))
	}
	if o.cfg.Metadata == "" {
		return nil
	}
	metadataHost, metadataPort, err := o.parseAddress("--metadata", o.cfg.Metadata)
	// With port 0 the kernel chooses the ports, so there is no range to collide with.
	portIsTaken := firstPort != 0 && metadataPort >= firstPort && metadataPort <= lastPort
	if err == nil && metadataHost == host && portIsTaken {
		err = cli.Usage(fmt.Sprintf("--metadata %s: --listen and the nodes already use ports %d to %d", o.cfg.Metadata, firstPort, lastPort))
	}
	return err
}

// parseAddress splits the host:port value of a flag. It rejects a wildcard address unless --advertised is set, because
// brokers must be able to connect to the address.
func (o *engineOptions) parseAddress(flag, text string) (host string, port int, err error) {
	host, portText, err := net.SplitHostPort(text)
	if err == nil {
		var number uint64
		number, err = strconv.ParseUint(portText, 10, 16)
		port = int(number)
	}
	if err != nil {
		return "", 0, cli.Usage(fmt.Sprintf("%s: invalid address %q (expected host:port, with an IPv6 address in brackets: [::1]:9192)", flag, text))
	}
	ip, parseErr := netip.ParseAddr(host)
	isWildcard := host == "" || parseErr == nil && ip.IsUnspecified()
	if isWildcard && o.cfg.Advertised == "" {
		return "", 0, cli.Usage(fmt.Sprintf("%s %s: brokers cannot connect to a wildcard address; set --advertised", flag, text))
	}
	return host, port, nil
}
