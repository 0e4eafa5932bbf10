package api

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/engine"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// Properties holds the static configs and the hooks that the server needs to describe and alter broker configs.
type Properties struct {
	// Static holds every property as it was given at startup.
	Static map[string]string
	// InterBroker is the name of the inter-broker listener.
	InterBroker string
	// Fixed reports whether a config is read-only. It is called only for names that Kafka does not define.
	Fixed func(name string) bool
	// AppliedByProxy reports whether a proxy applies a config itself. It is called only if the engine is Apache Kafka.
	AppliedByProxy func(name string) bool
	// Prepare makes the checks that need the broker's other components, and acquires the resources for a change: it
	// binds the ports of new listeners and loads key stores. If it is nil, changes are not applied to those components.
	Prepare func(Alteration) (Prepared, error)
}

// Alteration is a change of the dynamic configs. Now and Next hold the values before and after it, with per-broker
// values overriding cluster-wide ones.
type Alteration struct {
	Now, Next map[string]string
	// Named holds the configs that the change names, even if their values stay the same. That matters for a key store,
	// whose file may have changed under the same path.
	Named map[string]bool

	stored *brokerConfigs // the new configs by level; nil when only the key stores are reloaded
}

// UnappliedMessage returns the message that Kafka logs when a stored config cannot be applied. The message states
// whether the named config is per-broker or cluster-wide, and lists all configs of that kind. For a reload of key
// stores, the message gives only the name.
func (a Alteration) UnappliedMessage(name string) string {
	if a.stored == nil {
		return "Configs could not be applied: [" + name + "]"
	}
	if _, isPerBroker := a.stored.perBroker[name]; isPerBroker {
		return fmt.Sprintf("Per-broker configs of %s could not be applied: %s",
			a.stored.node, dynamicconfig.JavaSet(slices.Collect(maps.Keys(a.stored.perBroker))))
	}
	return "Cluster default configs could not be applied: " +
		dynamicconfig.JavaSet(slices.Collect(maps.Keys(a.stored.clusterWide)))
}

// Prepared is a validated config change that is not applied yet. It holds what the change needs, such as new sockets
// and key stores. Exactly one of Commit and Discard must be called.
type Prepared struct {
	// Commit applies the change. It returns a function that closes the connections which the change no longer allows.
	// If a client requested the change, the returned function is called after the response.
	Commit func() (finish func())
	// Discard releases the acquired resources.
	Discard func()
}

// brokerConfigs is a snapshot of a broker's static and dynamic configs.
type brokerConfigs struct {
	node        string // the broker's node ID
	static      map[string]string
	perBroker   map[string]string // dynamic configs of this broker
	clusterWide map[string]string // dynamic defaults for all brokers
}

// brokerConfigs returns the static configs, and the dynamic configs of the current metadata image.
func (s *Server) brokerConfigs() *brokerConfigs {
	image := s.opts.Metadata.Image()
	node := strconv.Itoa(int(s.opts.NodeID))
	return &brokerConfigs{
		node:        node,
		static:      s.static,
		perBroker:   image.Configs(metadata.Resource{Type: metadata.ResourceBroker, Name: node}),
		clusterWide: image.Configs(metadata.Resource{Type: metadata.ResourceBroker}),
	}
}

func (b *brokerConfigs) levels() dynamicconfig.Levels {
	return dynamicconfig.Levels{Static: b.static, ClusterWide: b.clusterWide, PerBroker: b.perBroker}
}

// describe returns the DescribeConfigs entries for a broker resource, sorted by name. These are the configs of this
// broker or, if the resource name is empty, the dynamic cluster-wide defaults. If r lists config names, only those are
// returned.
func (b *brokerConfigs) describe(
	r *kmsg.DescribeConfigsRequestResource, withSynonyms, withDocumentation bool,
) []kmsg.DescribeConfigsResponseResourceConfig {
	names := map[string]bool{}
	addNames := func(m map[string]string) {
		for name := range m {
			names[name] = true
		}
	}
	addNames(b.clusterWide)
	if r.ResourceName != "" {
		addNames(b.perBroker)
		addNames(b.static)
		for c := range kafkaconfig.All() {
			if !c.Internal && !c.OnlyDynamic {
				names[c.Name] = true
			}
		}
	}
	if len(r.ConfigNames) > 0 {
		for name := range names {
			if !slices.Contains(r.ConfigNames, name) {
				delete(names, name)
			}
		}
	}
	out := make([]kmsg.DescribeConfigsResponseResourceConfig, 0, len(names))
	for _, name := range slices.Sorted(maps.Keys(names)) {
		out = append(out, b.describeConfig(name, r.ResourceName != "", withSynonyms, withDocumentation))
	}
	return out
}

// describeConfig returns the DescribeConfigs entry of one config. perBroker is false if the cluster-wide defaults are
// described. An unknown config is reported as sensitive and read-only.
func (b *brokerConfigs) describeConfig(
	name string, perBroker, withSynonyms, withDocumentation bool,
) kmsg.DescribeConfigsResponseResourceConfig {
	definition, isKnown := kafkaconfig.Resolve(name)
	listener, baseName, prefixed := kafkaconfig.SplitListener(name)
	if !isKnown && prefixed {
		definition.Listener = listener
		// Kafka does not define this config per listener. It is stored, but no listener uses it.
		definition.Config, isKnown = kafkaconfig.Lookup(baseName)
	}
	out := kmsg.NewDescribeConfigsResponseResourceConfig()
	out.Name = name
	out.IsSensitive = !isKnown || definition.Sensitive()
	sources := b.levels().Synonyms(name, out.IsSensitive)
	if !perBroker {
		sources = slices.DeleteFunc(sources, func(s kmsg.DescribeConfigsResponseResourceConfigConfigSynonym) bool {
			return s.Source != kmsg.ConfigSourceDynamicDefaultBrokerConfig
		})
	}
	out.Source = kmsg.ConfigSourceDefaultConfig
	if len(sources) > 0 {
		out.Source, out.Value = sources[0].Source, sources[0].Value
	}
	if perBroker && isKnown && definition.Listener == "" && !out.IsSensitive {
		out.Value = b.effectiveValue(definition.Config)
	}
	out.IsDefault = out.Source == kmsg.ConfigSourceDefaultConfig
	_, knownByFullName := kafkaconfig.Lookup(name)
	out.ReadOnly = !knownByFullName || definition.Mode == kafkaconfig.ReadOnly
	if withSynonyms {
		out.ConfigSynonyms = sources
	}
	if isKnown {
		out.ConfigType = dynamicconfig.ConfigType(definition.Type)
	}
	// Kafka looks up documentation by the full name, so a prefixed config has none.
	if withDocumentation && isKnown && definition.Listener == "" {
		out.Documentation = &definition.Doc
	}
	return out
}

// effectiveValue returns a config's value in the canonical form in which Kafka describes it. If the config is not set,
// it returns the default, which may be nil. An override in one unit also hides the values in other units. For example,
// log.retention.hours shows its default if log.retention.ms is set dynamically.
func (b *brokerConfigs) effectiveValue(c kafkaconfig.Config) *string {
	value, given := b.allValues()[c.Name]
	if !given {
		return c.Default
	}
	value = c.Canonical(value)
	return &value
}

// dynamicValues returns the dynamic configs, with per-broker values overriding cluster-wide ones.
func (b *brokerConfigs) dynamicValues() map[string]string {
	return dynamicconfig.Merge(nil, b.clusterWide, b.perBroker)
}

// allValues returns every config that is set, with dynamic values overriding static ones.
func (b *brokerConfigs) allValues() dynamicconfig.Values { return b.levels().Merged() }

// Config returns the effective value of a broker config. Dynamic values override static ones, and Kafka's default
// applies if there is neither. If listener (upper case) is not "", a value with that listener's prefix takes
// precedence.
func (s *Server) Config(listener, name string) string {
	if listener == "" {
		return s.brokerConfigs().allValues().Get(name)
	}
	return s.brokerConfigs().allValues().GetForListener(listener, name)
}

// prepare validates the change from current to next and acquires the resources that it needs. namedConfigs becomes
// [Alteration.Named]. Nothing is applied until Commit is called, which resizes the worker pool and passes the configs
// to the engine and to the broker's other components.
func (s *Server) prepare(current, next *brokerConfigs, namedConfigs map[string]bool) (Prepared, error) {
	change := dynamicconfig.Change{
		Now: s.ownValues(current), Next: s.ownValues(next), InterBroker: s.opts.Properties.InterBroker,
	}
	if err := change.Check(); err != nil {
		return Prepared{}, invalidRequest("%s", err)
	}
	err := engine.CheckBrokerConfigs(engine.FilterSupportedConfigs(change.Next))
	if err != nil {
		return Prepared{}, invalidRequest("%s", dynamicconfig.Inapplicable("engine: "+err.Error()))
	}
	doNothing := func() {}
	components := Prepared{Commit: func() func() { return doNothing }, Discard: doNothing}
	if s.opts.Properties.Prepare != nil {
		components, err = s.opts.Properties.Prepare(Alteration{
			Now: current.dynamicValues(), Next: next.dynamicValues(), Named: namedConfigs, stored: next,
		})
		if err != nil {
			return Prepared{}, invalidRequest("%s", dynamicconfig.Inapplicable(err.Error()))
		}
	}
	workers := int(change.Next.Int(ioThreadsConfig))
	return Prepared{
		Commit: func() func() {
			if change.Now.Int(ioThreadsConfig) != change.Next.Int(ioThreadsConfig) {
				s.pool.resize(max(workers, 1))
			}
			s.sendConfigsToEngine(next)
			return components.Commit()
		},
		Discard: components.Discard,
	}, nil
}

// ReloadStores reloads the key store and trust store of a listener (upper case), as if their configs had been set
// again.
func (s *Server) ReloadStores(listener string) error {
	if s.opts.Properties.Prepare == nil {
		return nil
	}
	s.configMu.Lock()
	defer s.configMu.Unlock()
	dynamic := s.brokerConfigs().dynamicValues()
	named := map[string]bool{dynamicconfig.Prefix(listener) + "ssl.keystore.location": true}
	prepared, err := s.opts.Properties.Prepare(Alteration{Now: dynamic, Next: dynamic, Named: named})
	if err != nil {
		return err
	}
	finish := prepared.Commit()
	finish()
	return nil
}

const ioThreadsConfig = "num.io.threads"

// sendConfigsToEngine passes the dynamic configs to the engine. If a remote engine is unavailable, it schedules another
// attempt in a second, through [Server.applyLatestConfigs]. Other errors are only logged. The caller must hold
// configMu.
func (s *Server) sendConfigsToEngine(b *brokerConfigs) {
	err := s.opts.Engine.SetDynamicConfigs(s.ctx, engine.DynamicConfigs{
		ClusterWide: b.clusterWide, PerBroker: b.perBroker,
	})
	s.engineConfigsStale = errors.Is(err, link.ErrUnavailable)
	switch {
	case s.engineConfigsStale:
		time.AfterFunc(time.Second, s.NotifyMetadataChanged)
	case err != nil && s.ctx.Err() == nil:
		s.opts.Log.Error("the engine keeps its previous configs", slog.Any("error", err))
	}
}

// applyStoredConfigs applies the dynamic configs from the metadata log at startup, before any request is served.
// Configs that can no longer be applied are logged and skipped.
func (s *Server) applyStoredConfigs() {
	stored := s.brokerConfigs()
	s.appliedConfigs = stored
	s.sendConfigsToEngine(stored)
	dynamic := stored.dynamicValues()
	workers := dynamicconfig.Values(dynamic).Int(ioThreadsConfig)
	// The broker that stored a cluster-wide count has not checked it if that broker has a count of its own.
	if err := dynamicconfig.CheckThreadLimit(ioThreadsConfig, dynamic[ioThreadsConfig]); err != nil {
		s.logSkippedConfigs([]string{ioThreadsConfig}, err)
	} else if dynamic[ioThreadsConfig] != "" && workers > 0 {
		s.pool.resize(int(workers))
	}
	if s.opts.Properties.Prepare == nil {
		return
	}
	// Apply one group at a time, so that a group that fails does not hold back the others.
	applied := map[string]string{}
	for _, group := range groupConfigNames(dynamic) {
		next := maps.Clone(applied)
		for _, name := range group {
			next[name] = dynamic[name]
		}
		prepared, err := s.opts.Properties.Prepare(Alteration{Now: applied, Next: next, stored: stored})
		if err != nil {
			s.logSkippedConfigs(group, err)
			continue
		}
		finish := prepared.Commit()
		finish()
		applied = next
	}
}

func (s *Server) logSkippedConfigs(names []string, err error) {
	s.opts.Log.Error("cannot apply dynamic configs; using the properties file",
		slog.Any("configs", names), slog.Any("error", err))
}

// groupConfigNames splits configs into groups that must be applied together. The order is: the prefixed configs of each
// listener, the configs without a prefix, and last the configs that define which listeners exist.
func groupConfigNames(configs map[string]string) [][]string {
	byListener := map[string][]string{}
	var general, listenerSet []string
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		listener, _, prefixed := kafkaconfig.SplitListener(name)
		switch {
		case prefixed:
			byListener[listener] = append(byListener[listener], name)
		case name == "listeners" || name == "listener.security.protocol.map":
			listenerSet = append(listenerSet, name)
		default:
			general = append(general, name)
		}
	}
	var groups [][]string
	for _, listener := range slices.Sorted(maps.Keys(byListener)) {
		groups = append(groups, byListener[listener])
	}
	groups = append(groups, general, listenerSet)
	return slices.DeleteFunc(groups, func(g []string) bool { return len(g) == 0 })
}
