package connbench

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// WorkerCredentials holds the client settings of a fleet worker's --brokers-config. Anyone who can write to the
// workers' topic can name the brokers. So the credentials are used only with the file's own protocol and mechanism, only
// in the cluster of its bootstrap.servers, and over TLS only for a broker that its trust store accepts.
type WorkerCredentials struct {
	Config *admin.ClientConfig

	mu       sync.Mutex // guards the following
	verified map[pinnedBroker]fleet.TLS
	brokers  []string // host:port of each broker that the cluster of bootstrap.servers last advertised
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
	if g.OwnCertificate && own.TLS != nil && len(own.TLS.Certificates) == 0 {
		return errors.New("the clients present a certificate, and this worker's --brokers-config has no key store")
	}
	if err := w.checkCluster(ctx, g); err != nil {
		return err
	}
	g.Username, g.Password = own.Username, own.Password
	if own.TLS == nil {
		return nil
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

// checkCluster refuses a group whose broker the credentials may not be for. Without bootstrap.servers, only a trust
// store of the file's own tells its brokers from other hosts.
func (w *WorkerCredentials) checkCluster(ctx context.Context, g *fleet.Group) error {
	seeds := w.Config.Bootstrap
	if len(seeds) == 0 {
		if w.Config.Security.Password == "" || hasOwnTrust(w.Config.Security.TLS) {
			return nil
		}
		return fmt.Errorf("this worker's --brokers-config has neither bootstrap.servers nor TLS with a trust store, so any "+
			"host could get its password: if that login is for %s, add bootstrap.servers=%[1]s", g.Name)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, w.Config.RequestTimeout)
	defer cancel()
	if resolvesTo(ctx, seeds, g.Target) || resolvesTo(ctx, w.brokers, g.Target) {
		return nil
	}
	brokers, err := w.listBrokers(ctx)
	if err != nil {
		return fmt.Errorf("list the brokers of bootstrap.servers in this worker's --brokers-config: %w", err)
	}
	w.brokers = brokers
	if resolvesTo(ctx, brokers, g.Target) {
		return nil
	}
	return fmt.Errorf("this worker's --brokers-config is for the cluster of %s, which has no broker at %s: "+
		"if its login is for that address too, add it to bootstrap.servers", strings.Join(seeds, ","), g.Target)
}

// hasOwnTrust reports whether a client accepts only the CAs of its own trust store, and not every public one.
func hasOwnTrust(config *tls.Config) bool {
	if config == nil || config.RootCAs == nil {
		return false
	}
	return !config.InsecureSkipVerify || config.VerifyConnection != nil
}

// resolvesTo reports whether one of the names (host:port) has this address, as the worker resolves them.
func resolvesTo(ctx context.Context, names []string, address netip.AddrPort) bool {
	return slices.ContainsFunc(names, func(name string) bool {
		addresses, _ := Addresses(ctx, name) // an unknown name has none
		return slices.Contains(addresses, address)
	})
}

// listBrokers returns the host:port of each broker in the cluster of bootstrap.servers.
func (w *WorkerCredentials) listBrokers(ctx context.Context) ([]string, error) {
	client, err := kgo.NewClient(append(slices.Clip(w.Config.Options), kgo.SeedBrokers(w.Config.Bootstrap...))...)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	metadata, err := kadm.NewClient(client).BrokerMetadata(ctx)
	var names []string
	for _, b := range metadata.Brokers {
		names = append(names, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
	}
	return names, err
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
