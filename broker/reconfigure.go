package broker

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/brokerlab/brokerlab/broker/internal/api"
	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/keystore"
	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/internal/quota"
	"github.com/brokerlab/brokerlab/broker/internal/sasl"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// reconfiguration is a prepared change of the broker's listeners and limits. [Broker.prepareReconfiguration] creates it
// from a change of dynamic configs, while the API server holds its lock for config changes. [Broker.listenAll] creates
// one for the listeners at startup. Its creator must arrange for either the commit or the discard method to be called.
type reconfiguration struct {
	broker        *Broker
	nextListeners []*boundListener // all listeners after the change, in order
	addedSockets  []*network.Bound // sockets of the new listeners
	removed       []*boundListener // listeners that the change removes
	resized       map[string]int   // new number of network threads, keyed by listener name
	reloaded      []string         // names of the listeners whose TLS or SASL settings were reloaded, for the log

	limits              quota.Config
	ipOverrides         ipOverrides
	overridesErr        error  // error from resolving the per-IP overrides
	overridesErrMessage string // the message that Kafka logs for overridesErr

	values        dynamicconfig.Values // the effective configs after the change
	valuesChanged bool                 // whether any dynamic config gets a different value
}

// prepareReconfiguration validates a change of dynamic configs and acquires the resources for the change, such as new
// sockets and key stores. It applies nothing yet.
func (b *Broker) prepareReconfiguration(change api.Alteration) (api.Prepared, error) {
	r := &reconfiguration{broker: b, resized: map[string]int{}}
	if err := r.plan(change); err != nil {
		r.discard()
		return api.Prepared{}, err
	}
	return api.Prepared{Commit: r.commit, Discard: r.discard}, nil
}

// isAltered reports whether the change sets or deletes the named dynamic config. A request that sets the config to its
// current value counts too.
func isAltered(change api.Alteration, name string) bool {
	oldValue, wasSet := change.Now[name]
	newValue, isSet := change.Next[name]
	namedInRequest := change.Named[name]
	return wasSet != isSet || oldValue != newValue || namedInRequest
}

// alteredProperties returns the names, without prefixes, of the altered properties that apply to a listener. A property
// applies if its key has this listener's prefix or no listener prefix.
func alteredProperties(change api.Alteration, listener string) map[string]bool {
	names := map[string]bool{}
	for _, keys := range []iter.Seq[string]{maps.Keys(change.Now), maps.Keys(change.Next), maps.Keys(change.Named)} {
		for key := range keys {
			if !isAltered(change, key) {
				continue
			}
			keyWithoutListener := key
			if keyListener, unprefixed, prefixed := kafkaconfig.SplitListener(key); prefixed {
				if !strings.EqualFold(keyListener, listener) {
					continue
				}
				keyWithoutListener = unprefixed
			}
			name, _ := splitMechanism(keyWithoutListener)
			names[name] = true
		}
	}
	return names
}

// plan computes the listeners, limits and effective config values after the change. It reloads the altered settings of
// the listeners that stay, and binds the new listeners. If it fails, the caller must discard the reconfiguration.
func (r *reconfiguration) plan(change api.Alteration) error {
	b := r.broker
	// change.Now and change.Next hold the dynamic configs before and after the change.
	merged := dynamicconfig.Merge(b.cfg.Properties, nil, change.Next)
	current := *b.listeners.Load()
	wanted, err := r.wantedListeners(change, merged, current)
	if err != nil {
		return err
	}
	for i := range wanted {
		listener := &wanted[i]
		index := slices.IndexFunc(current, func(l *boundListener) bool { return l.Name == listener.Name })
		// An existing listener keeps its socket if its address is unchanged. Once the broker serves clients, a changed
		// address is ignored until a restart, as in Kafka. During startup, a listener with a changed address is bound
		// again below.
		exists := index >= 0
		sameAddress := exists && current[index].Host == listener.Host && current[index].Port == listener.Port
		if sameAddress || exists && b.serving.Load() {
			updated, updateErr := r.updateListener(change, merged, current[index])
			if updateErr != nil {
				return updateErr
			}
			r.nextListeners = append(r.nextListeners, updated)
			continue
		}
		// A static listener's loaded settings can be used as they are, unless a dynamic config applies to it.
		allDynamicConfigs := api.Alteration{Next: change.Next} // a change in which every dynamic config is new
		if r.isStaticListener(listener) && len(alteredProperties(allDynamicConfigs, listener.Name)) == 0 {
			err = r.addListener(*listener)
		} else {
			err = r.loadAndAddListener(merged, *listener)
		}
		if err != nil {
			return err
		}
	}
	// An updated listener shares its tls pointer with the listener that it replaces. A current listener whose pointer
	// is not in r.nextListeners is therefore removed.
	for _, l := range current {
		if !slices.ContainsFunc(r.nextListeners, func(n *boundListener) bool { return n.tls == l.tls }) {
			r.removed = append(r.removed, l)
		}
	}
	r.planLimits(change, merged)
	r.values = merged
	r.valuesChanged = !maps.Equal(change.Now, change.Next)
	return nil
}

// planLimits computes the connection limits after the change. A failure to resolve the per-IP overrides does not fail
// the change. The error is stored in r, for [reconfiguration.commit] to log.
func (r *reconfiguration) planLimits(change api.Alteration, merged dynamicconfig.Values) {
	b := r.broker
	r.ipOverrides, r.overridesErr = b.nextIPOverrides(merged)
	r.limits = b.cfg.quotaConfig(merged, r.nextListeners, r.ipOverrides)
	if r.overridesErr != nil {
		r.overridesErrMessage = change.UnappliedMessage(dynamicconfig.PerIPOverrides)
	}
}

// wantedListeners returns the listeners that should exist after the change:
//   - the current listeners, if neither the "listeners" config nor the protocol map is altered;
//   - otherwise the static listeners, if there is no dynamic "listeners" config;
//   - otherwise the listeners of the dynamic config, with only their names, protocols and addresses filled in.
func (r *reconfiguration) wantedListeners(
	change api.Alteration, merged dynamicconfig.Values, current []*boundListener,
) ([]ListenerConfig, error) {
	var wanted []ListenerConfig
	if !isAltered(change, "listeners") && !isAltered(change, "listener.security.protocol.map") {
		for _, l := range current {
			wanted = append(wanted, *l.ListenerConfig)
		}
		return wanted, nil
	}
	if _, hasDynamicListeners := change.Next["listeners"]; !hasDynamicListeners {
		return r.broker.cfg.Listeners, nil
	}
	l := r.newLoader(merged)
	var p properties
	l.decode(&p, scope{})
	controllers := l.controllerListeners(p)
	protocols := l.parseProtocolMap(p.ProtocolMap)
	advertised := l.parseEndpoints("advertised.listeners", p.AdvertisedListeners)
	for _, e := range l.parseEndpoints("listeners", p.Listeners) {
		if slices.Contains(controllers, e.Name) {
			continue
		}
		c := ListenerConfig{
			Name:           e.Name,
			Protocol:       Protocol(protocols[e.Name]),
			Host:           e.Host,
			Port:           e.Port,
			AdvertisedHost: e.Host,
			AdvertisedPort: e.Port,
		}
		if i := slices.IndexFunc(advertised, func(a endpoint) bool { return a.Name == e.Name }); i >= 0 {
			c.AdvertisedHost, c.AdvertisedPort = advertised[i].Host, advertised[i].Port
		}
		wanted = append(wanted, c)
	}
	return wanted, l.singleLineError()
}

// isStaticListener reports whether c has the name, address and thread count of a listener of the static configuration,
// whose TLS and SASL settings are loaded already.
func (r *reconfiguration) isStaticListener(c *ListenerConfig) bool {
	staticListeners := r.broker.cfg.Listeners
	return slices.ContainsFunc(staticListeners, func(static ListenerConfig) bool {
		return static.Name == c.Name && static.Host == c.Host && static.Port == c.Port && static.Threads == c.Threads
	})
}

// newLoader returns a loader for values that do not come from a file.
func (r *reconfiguration) newLoader(values map[string]string) *configLoader {
	l := &configLoader{settings: map[string]setting{}, jaas: r.broker.cfg.jaas}
	for key, value := range values {
		l.settings[key] = setting{value: value}
	}
	return l
}

// singleLineError returns all problems as an error of one line, or nil if there are none.
func (l *configLoader) singleLineError() error {
	if len(l.problems) == 0 {
		return nil
	}
	return errors.New(strings.ReplaceAll(l.joinProblems().Error(), "\n", "; "))
}

// updateListener returns a copy of an existing listener with the altered thread count, SASL settings and TLS settings
// applied. It also records the listener in r.resized and r.reloaded, for the commit.
func (r *reconfiguration) updateListener(
	change api.Alteration, merged dynamicconfig.Values, old *boundListener,
) (*boundListener, error) {
	altered := alteredProperties(change, old.Name)
	config := *old.ListenerConfig
	updated := &boundListener{
		ListenerConfig: &config, bound: old.bound, advertised: old.advertised, tls: old.tls, nextTLS: old.tls.Load(),
	}
	l := r.newLoader(merged)
	var p listenerProperties
	l.decode(&p, scope{listener: old.Name})
	if altered["num.network.threads"] && p.Threads > 0 {
		config.Threads = p.Threads
		r.resized[old.Name] = p.Threads
	}
	isSASLProperty := func(n string) bool { return strings.HasPrefix(n, "sasl.") || n == "connections.max.reauth.ms" }
	isTLSProperty := func(n string) bool { return strings.HasPrefix(n, "ssl.") }
	alteredNames := slices.Collect(maps.Keys(altered))
	if config.Protocol.SASL() && slices.ContainsFunc(alteredNames, isSASLProperty) {
		l.loadSASL(&config, p)
		r.reloaded = append(r.reloaded, old.Name)
	}
	if config.Protocol.TLS() && slices.ContainsFunc(alteredNames, isTLSProperty) {
		if err := r.renewTLS(l, updated); err != nil {
			return nil, err
		}
		r.reloaded = append(r.reloaded, old.Name)
	}
	return updated, l.singleLineError()
}

// renewTLS reloads a listener's key store, trust store and principal mapping rules, and stores the results in the
// listener. The new certificate must keep the subject and alternative names of the old certificate, unless the static
// configuration sets ssl.allow.dn.changes or ssl.allow.san.changes. Dynamic values of these two properties have no
// effect.
func (r *reconfiguration) renewTLS(l *configLoader, listener *boundListener) error {
	const errorPrefix = "Validation of dynamic config update of SSLFactory failed: org.apache.kafka.common."
	var static, effective listenerProperties
	l.decode(&effective, scope{listener: listener.Name})
	config, err := l.reloadTLS(listener.ListenerConfig, effective)
	if err != nil {
		return errors.New(errorPrefix + "errors.InvalidConfigurationException: " + err.Error())
	}
	staticLoader := r.newLoader(r.broker.cfg.Properties)
	staticLoader.decode(&static, scope{listener: listener.Name})
	oldCertificates := listener.nextTLS.Certificates // nextTLS still holds the current configuration
	err = keystore.CheckRenewals(oldCertificates, config.Certificates, static.AllowDNChanges, static.AllowSANChanges)
	if err != nil {
		return errors.New(errorPrefix + "config.ConfigException: " + err.Error())
	}
	rules, err := sasl.ParseRules(effective.MappingRules)
	if err != nil {
		return err
	}
	listener.nextTLS = config
	listener.TLS = config
	listener.Principals = rules
	return nil
}

// reloadTLS loads a listener's key and trust stores for a config change, and returns the listener's new TLS
// configuration. Errors that Kafka reports too have Kafka's wording.
func (l *configLoader) reloadTLS(c *ListenerConfig, p listenerProperties) (*tls.Config, error) {
	switch {
	case p.KeystoreLocation != "" && p.KeystoreType == "PEM" && p.KeystorePassword != "":
		return nil, errors.New("SSL key store password cannot be specified with PEM format, only key password may be specified")
	case p.KeystoreLocation != "" && p.KeystoreType != "PEM" && p.KeystorePassword == "":
		return nil, errors.New("SSL key store is specified, but key store password is not specified.") //nolint:revive,staticcheck // the message is Kafka's, with its capital letter and period
	}
	config := l.loadTLS(c.Name, c.Protocol)
	storeTypes := map[string]string{p.KeystoreLocation: p.KeystoreType, p.TruststoreLocation: p.TruststoreType}
	for _, problem := range l.problems {
		if problem.storeFile != "" {
			return nil, fmt.Errorf("Failed to load %s SSL keystore %w", storeTypes[problem.storeFile], problem.Err) //nolint:staticcheck // the message is Kafka's, with its capital letter
		}
	}
	return config, l.singleLineError()
}

// loadAndAddListener loads a new listener's TLS and SASL settings from the merged static and dynamic configs, and then
// calls addListener.
func (r *reconfiguration) loadAndAddListener(merged dynamicconfig.Values, config ListenerConfig) error {
	l := r.newLoader(merged)
	l.loadSecurity(&config)
	if err := l.singleLineError(); err != nil {
		return err
	}
	return r.addListener(config)
}

// addListener binds a new listener's socket and adds the listener to the reconfiguration. The listener accepts no
// connections before the commit.
func (r *reconfiguration) addListener(config ListenerConfig) error {
	l := &boundListener{ListenerConfig: &config, tls: &atomic.Pointer[tls.Config]{}, nextTLS: config.TLS}
	l.tls.Store(config.TLS)
	socket, err := r.broker.bind(l)
	if err != nil {
		return err
	}
	r.addedSockets = append(r.addedSockets, socket)
	r.nextListeners = append(r.nextListeners, l)
	return nil
}

// discard closes the sockets of the new listeners.
func (r *reconfiguration) discard() {
	for _, socket := range r.addedSockets {
		socket.Discard()
	}
}

// commit applies the change: it removes and starts listeners, installs the new TLS and SASL settings, limits and thread
// counts, and updates the broker's registration. Failures are only logged. The returned function closes the connections
// of the removed listeners and network threads.
func (r *reconfiguration) commit() (finish func()) {
	b := r.broker
	var closers []func()
	for _, l := range r.removed {
		closeConnections, err := b.network.Remove(l.Name)
		if err != nil {
			b.log.Error("cannot remove a listener", slog.String("listener", l.Name), slog.Any("error", err))
			continue
		}
		closers = append(closers, closeConnections)
		b.log.Info("listener removed", slog.String("listener", l.Name), slog.String("address", l.bound.String()))
	}
	for _, l := range r.nextListeners {
		l.tls.Store(l.nextTLS)
	}
	b.listeners.Store(&r.nextListeners)
	if r.overridesErr != nil {
		b.log.Error(r.overridesErrMessage, slog.Any("error", r.overridesErr)) //nolint:sloglint // the message is Kafka's, and contains config names
	}
	b.ipOverrides = r.ipOverrides
	b.connectionQuotas.Configure(r.limits)
	b.applyPushConfigs(r.values, r.valuesChanged)
	b.publishListeners(r.removed)
	for _, name := range slices.Sorted(maps.Keys(r.resized)) {
		closeConnections, err := b.network.Resize(name, r.resized[name])
		if err != nil {
			b.log.Error("num.network.threads is unchanged", slog.String("listener", name), slog.Any("error", err))
		}
		closers = append(closers, closeConnections)
	}
	for _, socket := range r.addedSockets {
		if err := socket.Serve(); err != nil {
			b.log.Error("cannot start a listener", slog.Any("error", err))
		}
	}
	b.reregister()
	for _, name := range r.reloaded {
		b.log.Info("reloaded listener configuration", slog.String("listener", name))
	}
	return func() {
		for _, closeConnections := range closers {
			closeConnections()
		}
		if len(r.removed) > 0 {
			b.publishListeners(nil) // the removed listeners have no connections any more
		}
	}
}

// bind opens a listener's socket and sets l.bound. Kernel counting starts before any client can connect.
func (b *Broker) bind(l *boundListener) (*network.Bound, error) {
	security, err := network.ParseProtocol(string(l.Protocol))
	if err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.Name, err)
	}
	options := network.Listener{
		Name: l.Name, Protocol: security, Host: l.Host, Port: l.Port, IPv4Only: b.cfg.ipv4Only,
		Backlog: b.cfg.Backlog, Threads: l.Threads, MaxFrame: b.cfg.MaxRequestBytes, MaxAuthFrame: l.MaxAuthFrame,
		IdleTimeout: b.cfg.IdleTimeout, FailureDelay: b.cfg.FailedAuthDelay,
	}
	if security.TLS() {
		options.TLS = l.tls.Load
	}
	socket, err := b.network.Bind(options)
	if err != nil {
		return nil, err
	}
	l.bound = socket.Addr()
	return socket, nil
}

// publishListeners passes the current listeners and their settings to the API and SASL servers. It also determines and
// logs the advertised address of each new listener. The removed listeners are published too, because their connections
// are still open and need responses.
func (b *Broker) publishListeners(removed []*boundListener) {
	apiListeners := map[string]api.Listener{}
	mechanisms := map[string][]string{}
	plainUsers := map[string]map[string]string{}
	lifetimes := map[string]map[string]time.Duration{}
	for _, l := range slices.Concat(removed, *b.listeners.Load()) {
		if l.advertised.Port == 0 { // a new listener
			host, port := b.advertisedAddress(context.Background(), l)
			l.advertised = api.Endpoint{Host: host, Port: port}
			advertised := net.JoinHostPort(host, strconv.Itoa(int(port)))
			b.log.Info("listening", slog.String("listener", l.Name), slog.String("protocol", string(l.Protocol)),
				slog.String("address", l.bound.String()), slog.String("advertised", advertised))
		}
		apiListeners[l.Name] = api.Listener{
			Advertised: l.advertised, Protocol: string(l.Protocol), Principals: l.Principals,
		}
		if l.Protocol.SASL() {
			mechanisms[l.Name] = l.Mechanisms
			plainUsers[l.Name] = l.Plain
			lifetimes[l.Name] = l.MaxReauth
		}
	}
	b.api.SetListeners(apiListeners)
	b.sasl.Update(mechanisms, plainUsers, func(listener, mechanism string) time.Duration {
		return lifetimes[listener][mechanism]
	})
}

// isBrokerlabOnlyProperty reports whether the named property is one that brokerlab reads and Kafka does not have. Such
// properties are read only at startup, and cannot be altered.
func isBrokerlabOnlyProperty(name string) bool {
	switch name {
	// These two are missing from Kafka's table of broker configs, but are not brokerlab's own: Kafka's authorizer reads
	// them, and its broker treats them as custom configs.
	case "super.users", "allow.everyone.if.no.acl.found":
		return false
	}
	_, readByBroker := lookupProperty(name)
	_, inKafka := kafkaconfig.Lookup(name)
	return readByBroker && !inKafka || isRemoteClientKey(name)
}
