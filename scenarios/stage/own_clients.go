package stage

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/brokerlab/brokerlab/internal/base/tlsparams"
	"github.com/brokerlab/brokerlab/internal/lab/labclient"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Client returns a franz-go client for a listener. The client connects from addr, which must be an address in the
// subnet with this prefix. It authenticates as the given user, with a password on a SASL listener and with a
// certificate on an SSL listener. Its seed brokers are all brokers of the stage. The client is closed when the spec
// ends. [kgo.DialTimeout] and its default apply as usual. For another library, use [Stage.ClientSettings].
func (s *Stage) Client(prefix, addr, listener, user string, options ...kgo.Opt) *kgo.Client {
	GinkgoHelper()
	protocol := fleet.Protocol(s.listener(listener).Protocol)
	dial := s.Network(prefix).Dialer(netip.MustParseAddr(addr))
	seeds := strings.Split(s.Bootstrap(listener), ",")
	defaults := []kgo.Opt{kgo.SeedBrokers(seeds...)}
	if protocol.SASL() {
		defaults = append(defaults, kgo.SASL(s.login(user)))
		user = Nobody // a SASL client presents no client certificate
	}
	if protocol.TLS() {
		s.checkUser(user)
		var err error
		dial, err = labclient.OverTLS(dial, s.lab, user)
		Expect(err).NotTo(HaveOccurred())
	}
	dialer := &timedDialer{dial: dial}
	defaults = append(defaults, kgo.Dialer(dialer.dialContext), kgo.WithHooks(dialer))
	c, err := kgo.NewClient(append(defaults, options...)...)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(c.Close)
	return c
}

// timedDialer adds a client's [kgo.DialTimeout] to a dialer. franz-go applies that option only to its own.
type timedDialer struct {
	dial    tlsparams.Dial
	timeout time.Duration
}

// OnNewClient implements [kgo.HookNewClient], which runs before the client's first dial.
func (d *timedDialer) OnNewClient(c *kgo.Client) {
	d.timeout, _ = c.OptValue(kgo.DialTimeout).(time.Duration) // the type of that option
}

func (d *timedDialer) dialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return tlsparams.WithTimeout(d.dial, d.timeout)(ctx, network, address)
}

// login returns the SASL mechanism with which a franz-go client logs in as a user.
func (s *Stage) login(user string) sasl.Mechanism {
	GinkgoHelper()
	return labclient.Mechanism(s.scramMechanism(user), user, s.password(user))
}

// ClientSettings returns what any client library needs to connect as [Stage.Client] does: seeds, a dialer, a TLS
// configuration and SASL credentials. An empty addr selects the first address of the subnet.
func (s *Stage) ClientSettings(prefix, addr, listener, user string) *netlab.ClientSettings {
	GinkgoHelper()
	subnet := s.Network(prefix).subnet.Name
	return s.settingsFor(s.listener(listener).Protocol, user, func(labUser string) (*netlab.ClientSettings, error) {
		return s.lab.ClientSettings(subnet, addr, listener, labUser)
	})
}

// LoopbackSettings is like [Stage.ClientSettings], for the port that [Expose] has opened with this security protocol.
// Seeds[0] is then a bootstrap string that works without a dialer, also in another process.
func (s *Stage) LoopbackSettings(protocol, user string) *netlab.ClientSettings {
	GinkgoHelper()
	Expect(s.node.Expose).NotTo(BeEmpty(), "ports on loopback: pass stage.Expose(%q) to stage.New", protocol)
	return s.settingsFor(protocol, user, func(labUser string) (*netlab.ClientSettings, error) {
		return s.lab.LoopbackSettings(protocol, labUser)
	})
}

// settingsFor returns the settings that ofLab gives for a user, with the credentials of [Stage.Scram] if it has any.
func (s *Stage) settingsFor(
	protocol, user string, ofLab func(labUser string) (*netlab.ClientSettings, error),
) *netlab.ClientSettings {
	GinkgoHelper()
	usesSCRAM := fleet.Protocol(strings.ToUpper(protocol)).SASL() && s.scramMechanism(user) != ""
	labUser := user
	if usesSCRAM && s.labUser(user) == nil {
		labUser = Nobody
	}
	s.checkUser(labUser)
	settings, err := ofLab(labUser)
	Expect(err).NotTo(HaveOccurred())
	if usesSCRAM {
		settings.Mechanism = s.scramMechanism(user)
		settings.Username = user
		settings.Password = s.password(user)
	}
	return settings
}
