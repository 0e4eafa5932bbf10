package connbench

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// WorkerCredentials holds the client settings of a fleet worker's --brokers-config. Anyone who can write to the
// workers' topic can name the brokers. So the credentials are used only with the file's own protocol and mechanism, and
// over TLS only for a broker that the file's trust store accepts.
type WorkerCredentials struct {
	Config *admin.ClientConfig

	mu       sync.Mutex // guards verified
	verified map[pinnedBroker]fleet.TLS
}

// pinnedBroker is a broker with the certificate that a coordinator has seen there.
type pinnedBroker struct {
	name string
	addr netip.AddrPort
	pin  string
}

// Fill is a [fleet.Credentials]. The group's name must be the broker's host:port.
func (w *WorkerCredentials) Fill(ctx context.Context, g *fleet.Group) error {
	own := w.Config.Security
	wanted := strings.TrimSpace(string(g.Protocol) + " " + g.Mechanism)
	if has := strings.TrimSpace(own.Protocol + " " + own.Mechanism); has != wanted {
		return fmt.Errorf("the clients use %s, and this worker's --brokers-config has %s: "+
			"give it the same security.protocol and sasl.mechanism", wanted, has)
	}
	g.Username, g.Password = own.Username, own.Password
	if own.TLS == nil {
		return nil
	}
	if g.OwnCertificate && len(own.TLS.Certificates) == 0 {
		return errors.New("the clients present a certificate, and this worker's --brokers-config has no key store")
	}
	verified, err := w.verify(ctx, g)
	if err != nil {
		return fmt.Errorf("with this worker's --brokers-config: %w", err)
	}
	g.TLS.Pin = verified.Pin
	if g.OwnCertificate {
		g.TLS.Certificate, g.TLS.Key = verified.Certificate, verified.Key
	}
	return nil
}

// verify returns the certificate of the group's broker, and the client key that this broker accepts. It connects only
// once to each broker, until the coordinator sees another certificate there.
func (w *WorkerCredentials) verify(ctx context.Context, g *fleet.Group) (fleet.TLS, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	broker := pinnedBroker{g.Name, g.Target, g.TLS.Pin}
	if known, isKnown := w.verified[broker]; isKnown {
		return known, nil
	}
	ctx, cancel := context.WithTimeout(ctx, w.Config.RequestTimeout)
	defer cancel()
	verified, pin, err := Prepare(ctx, new(net.Dialer).DialContext, g.Name, g.Target, w.Config.Security.TLS)
	if err != nil {
		return verified, err
	}
	verified.Pin = pin
	if w.verified == nil {
		w.verified = map[pinnedBroker]fleet.TLS{}
	}
	w.verified[broker] = verified
	return verified, nil
}

// checkWorkerCredentials returns an error if a fleet worker cannot log in to the targets as this process does.
func (r *run) checkWorkerCredentials() error {
	var source *fleet.SourceSpec
	if len(r.options.Sources) > 0 {
		source = &r.options.Sources[0] // it only tells whether the targets are in a lab
	}
	var groups []fleet.Group
	for i := range r.options.Targets {
		groups = append(groups, r.options.group(&r.options.Targets[i], source, 0))
	}
	return r.workers.CheckCredentials(groups)
}
