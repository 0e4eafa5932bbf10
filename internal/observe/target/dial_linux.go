package target

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
	"github.com/brokerlab/brokerlab/netlab"
)

// labDialTimeout bounds a connect and its TLS handshake. kgo applies its own timeout only to its default dialer.
const labDialTimeout = 10 * time.Second

// labDialer connects to each broker from inside that broker's network namespace. So a cut does not stop it, and it uses up no
// client's per-IP limit. Safe for concurrent use.
type labDialer struct {
	lab    *netlab.Lab
	routes []labRoute
}

func (d *labDialer) options(config *admin.ClientConfig) []kgo.Opt {
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		return d.dial(ctx, address, config.Security.TLS)
	}
	return []kgo.Opt{kgo.DialTLSConfig(nil), admin.Dialer(dial)} // kgo takes only one of the two
}

func (d *labDialer) dial(ctx context.Context, address string, config *tls.Config) (conn net.Conn, err error) {
	i := slices.IndexFunc(d.routes, func(r labRoute) bool { return strings.EqualFold(r.advertised, address) })
	if i < 0 {
		return nil, fmt.Errorf("no broker in the file of lab %s advertises %s", d.lab.Name(), address)
	}
	node, err := d.lab.Node(d.routes[i].node)
	if err != nil {
		return nil, err
	}
	ns, err := node.Netns()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, labDialTimeout)
	defer cancel()
	err = ns.Do(func() (err error) { // with one literal address the socket is created on the calling thread
		conn, err = new(net.Dialer).DialContext(ctx, "tcp", d.routes[i].bound.String())
		return err
	})
	if err != nil || config == nil {
		return conn, err
	}
	secure, err := tlsparams.Handshake(ctx, conn, config, node.Name) // the lab's certificates have no other advertised name
	if err != nil {
		return nil, err
	}
	return secure, nil
}
