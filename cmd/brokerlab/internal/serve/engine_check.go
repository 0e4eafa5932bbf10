//go:build linux

package serve

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
)

// mostNodes is how many nodes an engine has at most.
const mostNodes = 1000

// check has an error for flags that cannot be meant.
func (o *engineOptions) check() error {
	if o.cfg.Nodes < 1 || o.cfg.Nodes > mostNodes {
		return cli.Usage(fmt.Sprintf("invalid --nodes %d (allowed: 1 to %d)", o.cfg.Nodes, mostNodes))
	}
	host, first, err := o.address("--listen", o.cfg.Listen)
	if err != nil {
		return err
	}
	last := first + o.cfg.Nodes
	if last >= 1<<16 {
		return cli.Usage(fmt.Sprintf("--listen %s: the nodes need the next %d ports, which would exceed 65535", o.cfg.Listen, o.cfg.Nodes))
	}
	if o.cfg.Metadata == "" {
		return nil
	}
	other, port, err := o.address("--metadata", o.cfg.Metadata)
	if err == nil && other == host && first != 0 && port >= first && port <= last {
		err = cli.Usage(fmt.Sprintf("--metadata %s: --listen and the nodes already use ports %d to %d", o.cfg.Metadata, first, last))
	}
	return err
}

// address takes host:port of a flag apart. Brokers must be able to connect to it.
func (o *engineOptions) address(flag, text string) (host string, port int, err error) {
	host, name, err := net.SplitHostPort(text)
	if err == nil {
		var number uint64
		number, err = strconv.ParseUint(name, 10, 16)
		port = int(number)
	}
	if err != nil {
		return "", 0, cli.Usage(fmt.Sprintf("%s: invalid address %q (expected host:port, with an IPv6 address in brackets: [::1]:9192)", flag, text))
	}
	if ip, failed := netip.ParseAddr(host); o.cfg.Advertised == "" && (host == "" || failed == nil && ip.IsUnspecified()) {
		return "", 0, cli.Usage(fmt.Sprintf("%s %s: brokers cannot connect to a wildcard address; set --advertised", flag, text))
	}
	return host, port, nil
}
