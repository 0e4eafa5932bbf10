package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/inetaddress"
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
	"github.com/brokerlab/brokerlab/broker/internal/quota"
)

// loadLimits reads the quota window and resolves the per-IP overrides; an offline loader only parses them. The other
// limits are read when they are applied, because dynamic configs can override them.
func (c *Config) loadLimits(l *configLoader, p properties) {
	c.Window = quota.Window{Samples: p.QuotaWindowNum, Size: time.Duration(p.QuotaWindowSize) * time.Second}
	values := dynamicconfig.Values(c.Properties)
	if checkKafkaValue(dynamicconfig.MaxPerIP, values.Get(dynamicconfig.MaxPerIP)) != nil {
		return // decode has reported the invalid max.connections.per.ip already
	}
	var err error
	if l.offline {
		_, err = values.PerIP()
	} else {
		c.PerIPOverrides, err = resolvePerIPOverrides(context.Background(), values, func(text string) {
			l.warn(dynamicconfig.PerIPOverrides, "%s", text)
		})
	}
	if _, isInvalid := errors.AsType[*dynamicconfig.RefusedError](err); isInvalid {
		err = fmt.Errorf("%w (each entry is one address, a colon and a count, with IPv6 not in brackets: "+
			"10.1.0.7:20,fd00::7:20)", err)
	}
	if err != nil {
		l.addProblem(dynamicconfig.PerIPOverrides, "%w", err)
	}
}

// resolvePerIPOverrides parses max.connections.per.ip.overrides and returns the limit of each address. A host name
// stands for one of its addresses only. If all hosts resolve, the warn function is called for each host that has
// further addresses which no override covers.
//
// The error for a host that does not resolve wraps [inetaddress.ErrUnknownHost]; other errors have Kafka's wording.
func resolvePerIPOverrides(
	ctx context.Context, values dynamicconfig.Values, warn func(string),
) (map[netip.Addr]int, error) {
	overrides, err := values.PerIP()
	if err != nil {
		return nil, err
	}
	const lookupTimeout = 20 * time.Second // for all lookups together
	lookupCtx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	byAddress := make(map[netip.Addr]int, len(overrides))
	var lookupErrs []error
	chosenAddrs := make([]netip.Addr, len(overrides))  // per override, the address that gets the limit
	otherAddrs := make([][]netip.Addr, len(overrides)) // per override, the host's further addresses
	for i, override := range overrides {
		chosenAddrs[i], otherAddrs[i], err = inetaddress.ResolveAll(lookupCtx, override.Host)
		if err != nil {
			lookupErrs = append(lookupErrs, err)
			continue
		}
		byAddress[chosenAddrs[i]] = max(override.Count, 0)
	}
	if len(lookupErrs) > 0 {
		return byAddress, errors.Join(lookupErrs...)
	}
	for i, override := range overrides {
		uncovered := slices.DeleteFunc(otherAddrs[i], func(a netip.Addr) bool {
			_, covered := byAddress[a]
			return covered
		})
		if len(uncovered) > 0 {
			warn(inetaddress.LeftOut(override.Host, chosenAddrs[i], uncovered))
		}
	}
	return byAddress, nil
}

// ipOverrides holds a value of max.connections.per.ip.overrides and the limits that it resolved to. Broker.ipOverrides
// is the value that was applied last, and is guarded by the API server's lock for config changes.
type ipOverrides struct {
	// the config's value; kept even if a lookup failed, so that later config changes do not repeat the lookups
	text      string
	addresses map[netip.Addr]int
}

// protectedListener returns the name of the inter-broker listener, which is exempt from broker-wide limits if there are
// other listeners. As in Kafka, the default is PLAINTEXT. If no listener has the returned name, none is exempt.
func (c *Config) protectedListener() string {
	return strings.ToUpper(cmp.Or(c.Properties["inter.broker.listener.name"],
		c.Properties["security.inter.broker.protocol"], string(Plaintext)))
}

// quotaConfig builds the connection limits of the broker and its listeners from the effective config values. Any
// listener without a limit of its own, even the inter-broker listener, gets the broker-wide value as its limit.
func (c *Config) quotaConfig(
	values dynamicconfig.Values, listeners []*boundListener, overrides ipOverrides,
) quota.Config {
	config := quota.Config{
		MaxConnections:    int(values.Int(dynamicconfig.MaxConnections)),
		MaxSSLConnections: int(values.Int(dynamicconfig.MaxSSL)),
		MaxPerIP:          int(values.Int(dynamicconfig.MaxPerIP)),
		CreationRate:      int(values.Int(dynamicconfig.ConnectionRate)),
		PerIP:             overrides.addresses, Listeners: make(map[string]quota.ListenerConfig, len(listeners)),
		InterBroker: c.protectedListener(),
	}
	for _, l := range listeners {
		config.Listeners[l.Name] = quota.ListenerConfig{
			MaxConnections: int(values.IntForListener(l.Name, dynamicconfig.MaxConnections)),
			CreationRate:   int(values.IntForListener(l.Name, dynamicconfig.ConnectionRate)),
		}
	}
	return config
}

// nextIPOverrides returns the per-IP overrides that the given config values specify. It looks up host names only if the
// config's text has changed. If the new overrides cannot be resolved, it returns the error together with the previous
// limits, which stay in effect as in Kafka.
func (b *Broker) nextIPOverrides(values dynamicconfig.Values) (ipOverrides, error) {
	next := ipOverrides{text: values.Get(dynamicconfig.PerIPOverrides), addresses: b.ipOverrides.addresses}
	if next.text == b.ipOverrides.text {
		return next, nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() { // cancels the DNS lookups at shutdown
		select {
		case <-b.stop:
			cancel()
		case <-ctx.Done():
		}
	}()
	addresses, err := resolvePerIPOverrides(ctx, values, func(text string) {
		b.log.Warn("configuration", slog.String("warning", dynamicconfig.PerIPOverrides+": "+text))
	})
	if err == nil {
		next.addresses = addresses
	}
	return next, err
}

// applyIPRates applies an image's connection_creation_rate of the default IP entity and of the changed addresses.
func (b *Broker) applyIPRates(image *metadata.Image, changed []metadata.Entity) {
	defaultRate := quota.Unlimited
	if rate, isSet := image.Quota(metadata.Entity{{Type: metadata.EntityIP}})[metadata.ConnectionCreationRate]; isSet {
		defaultRate = int(rate)
	}
	rates := map[netip.Addr]int{}
	var removed []netip.Addr
	for _, entity := range changed {
		if entity[0].Type != metadata.EntityIP || entity[0].Name == nil {
			continue
		}
		// An address has one stored name, because names are resolved and normalized before a quota is stored.
		addr, isAddress := inetaddress.Parse(*entity[0].Name)
		if !isAddress {
			continue
		}
		if rate, isSet := image.Quota(entity)[metadata.ConnectionCreationRate]; isSet {
			rates[addr] = int(rate)
		} else {
			removed = append(removed, addr)
		}
	}
	b.connectionQuotas.SetIPRates(defaultRate, rates, removed...)
}
