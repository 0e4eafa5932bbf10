package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/engine"
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// alterRequest holds the changes of one AlterConfigs or IncrementalAlterConfigs request, and their results.
type alterRequest struct {
	call         *call
	validateOnly bool
	replace      bool // if set, the request replaces all dynamic configs of each resource, as AlterConfigs does
	resources    []resourceChange
	// afterResponse holds functions that run after the response is sent. Each closes the connections that a config
	// change no longer allows.
	afterResponse []func()
}

// resourceChange holds the requested changes to one resource. code and message are its result.
type resourceChange struct {
	kind    kmsg.ConfigResourceType
	name    string
	configs []configChange
	code    int16
	message *string
}

type configChange struct {
	name  string
	op    kmsg.IncrementalAlterConfigOp
	value *string
}

// setError sets the resource's result to err, with a formatted message.
func (r *resourceChange) setError(err *kerr.Error, format string, args ...any) {
	r.code, r.message = err.Code, nonEmpty(fmt.Sprintf(format, args...))
}

// setStoreError sets the result for a change that could not be written to the metadata log.
func (r *resourceChange) setStoreError(err error) {
	code := kerr.UnknownServerError
	if errors.Is(err, context.DeadlineExceeded) {
		code = kerr.RequestTimedOut
	}
	r.setError(code, "%s", code.Description)
}

// run alters the resources that the broker manages, forwards the rest to the engine, and sends the response.
// buildEngineRequest builds the engine's request from the resources at the given indexes. readResult reads the result
// for the i-th of those resources from the engine's response. buildResponse builds the client's response from all
// results.
func (a *alterRequest) run(
	buildEngineRequest func(indexes []int) kmsg.Request,
	readResult func(engineResp kmsg.Response, i int) (code int16, message *string),
	buildResponse func() kmsg.Response,
) {
	indexes := a.alterLocalResources()
	if len(indexes) == 0 {
		a.respond(buildResponse())
		return
	}
	a.call.sendToEngine(buildEngineRequest(indexes), func(engineResp kmsg.Response) {
		for i, index := range indexes {
			a.resources[index].code, a.resources[index].message = readResult(engineResp, i)
		}
		a.respond(buildResponse())
	})
}

// respond sends resp and then closes the connections that the config change no longer allows. The response goes first
// because the caller's own connection may be among them.
func (a *alterRequest) respond(resp kmsg.Response) {
	a.call.respond(resp)
	for _, finish := range a.afterResponse {
		a.call.applyingConfigs = true
		finish()
		a.call.applyingConfigs = false
	}
}

// pickByIndex returns the resources at the given indexes.
func pickByIndex[R any](resources []R, indexes []int) []R {
	picked := make([]R, len(indexes))
	for i, index := range indexes {
		picked[i] = resources[index]
	}
	return picked
}

// alterLocalResources validates and authorizes every resource, and alters all except those that can be forwarded to the
// engine. It returns the indexes of the resources to forward.
func (a *alterRequest) alterLocalResources() []int {
	var forwarded []int
	occurrences := map[resourceKey]int{}
	for i := range a.resources {
		occurrences[a.resources[i].key()]++
	}
	for i := range a.resources {
		r := &a.resources[i]
		a.precheck(r, occurrences[r.key()])
		if r.code != 0 {
			continue
		}
		// The errors of precheck are returned even to an unauthorized client. All later checks need authorization.
		kind, name := aclResourceForConfigs(r.kind, r.name)
		if !a.call.isAuthorized(acl.AlterConfigs, kind, name) {
			r.code = authorizationError(kind).Code
			if r.kind != kmsg.ConfigResourceTypeBroker && r.kind != kmsg.ConfigResourceTypeBrokerLogger {
				// Kafka's controller authorizes these resource types and sends a message. For broker and logger
				// resources, Kafka's broker denies the request without one.
				r.message = nonEmpty(authorizationMessage(kind))
			}
			continue
		}
		if a.call.server.isForwardedUnchecked(r.kind) {
			forwarded = append(forwarded, i)
			continue
		}
		switch r.kind {
		case kmsg.ConfigResourceTypeGroupConfig:
			forwarded = a.forwardGroup(forwarded, i)
		case kmsg.ConfigResourceTypeTopic:
			forwarded = a.forwardTopic(forwarded, i)
		case kmsg.ConfigResourceTypeClientMetrics:
			a.alterSubscription(r)
		case kmsg.ConfigResourceTypeBroker:
			a.alterBroker(r)
		case kmsg.ConfigResourceTypeBrokerLogger:
			a.alterLogger(r)
		default: // precheck has refused other types
		}
	}
	return forwarded
}

// forwardGroup is like [alterRequest.forwardTopic], for a group in brokerlab's engine. A value outside the broker's
// bounds gets an error instead, and a replacement of all configs is sent separately.
func (a *alterRequest) forwardGroup(forwarded []int, index int) []int {
	r := &a.resources[index]
	if errMsg := a.call.server.brokerConfigs().validateGroupConfigs(r.configs); errMsg != "" && r.name != "" {
		r.setError(kerr.InvalidConfig, "%s", errMsg)
		return forwarded
	}
	if a.replace {
		a.call.replaceGroupConfigs(r, a.validateOnly)
		return forwarded
	}
	return append(forwarded, index)
}

// forwardTopic appends a topic's index to the list of resources to forward to the engine, and returns the list.
// A hidden topic gets an error instead.
func (a *alterRequest) forwardTopic(forwarded []int, index int) []int {
	r := &a.resources[index]
	if a.call.server.isHiddenResource(r.kind, r.name) {
		r.setError(kerr.UnknownTopicOrPartition, "The topic '%s' does not exist.", r.name)
		return forwarded
	}
	return append(forwarded, index)
}

// resourceKey identifies a config resource.
type resourceKey struct {
	kind kmsg.ConfigResourceType
	name string
}

func (r *resourceChange) key() resourceKey { return resourceKey{r.kind, r.name} }

// precheck runs the checks that Kafka makes before authorization, and sets any error in r. occurrences is how often the
// request names the resource.
func (a *alterRequest) precheck(r *resourceChange, occurrences int) {
	if occurrences > 1 {
		r.setError(kerr.InvalidRequest, "Each resource must appear at most once.")
		return
	}
	seenNames := map[string]bool{}
	for _, config := range r.configs {
		if seenNames[config.name] {
			r.setError(kerr.InvalidRequest, "Error due to duplicate config keys")
			return
		}
		seenNames[config.name] = true
	}
	var nullKeys []string
	for _, config := range r.configs {
		if config.value == nil && config.op != kmsg.IncrementalAlterConfigOpDelete {
			nullKeys = append(nullKeys, config.name)
		}
	}
	if len(nullKeys) > 0 {
		r.setError(kerr.InvalidRequest, "Null value not supported for : %s", strings.Join(nullKeys, ", "))
		return
	}
	switch r.kind {
	case kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeGroupConfig, kmsg.ConfigResourceTypeClientMetrics,
		kmsg.ConfigResourceTypeBroker:
	case kmsg.ConfigResourceTypeBrokerLogger:
		if a.replace { // AlterConfigs does not support loggers
			r.setError(kerr.InvalidRequest, "Unknown resource type %d", int8(r.kind))
		}
	default:
		r.setError(kerr.InvalidRequest, "Unknown resource type %d", int8(r.kind))
	}
}

// aclResourceForConfigs returns the ACL resource that controls access to the configs of a resource.
func aclResourceForConfigs(kind kmsg.ConfigResourceType, name string) (acl.ResourceType, string) {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		return acl.Topic, name
	case kmsg.ConfigResourceTypeGroupConfig:
		return acl.Group, name
	default:
		return acl.Cluster, acl.ClusterName
	}
}

// validateNodeID returns an error message if name is not this broker's node ID, and "" otherwise. noun is "Broker" or
// "Node", and begins Kafka's message for a name that is not an integer. format is the message for a different ID, and
// takes the expected and the received ID.
func (c *call) validateNodeID(noun, name, format string) string {
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		return noun + " id must be an integer, but it is: " + name
	}
	if id != int64(c.server.opts.NodeID) {
		return fmt.Sprintf(format, c.server.opts.NodeID, name)
	}
	return ""
}

// alterLogger refuses any change to a broker logger, because brokerlab has none.
func (a *alterRequest) alterLogger(r *resourceChange) {
	const wrongIDFormat = "Unexpected node id. Expected %d, but received %s"
	if errMsg := a.call.validateNodeID("Node", r.name, wrongIDFormat); errMsg != "" {
		r.setError(kerr.InvalidRequest, "%s", errMsg)
		return
	}
	// Only the first config is reported.
	if len(r.configs) > 0 {
		r.setError(kerr.InvalidConfig, "Logger %s does not exist!", r.configs[0].name)
	}
}

// alterBroker validates, stores and applies a change to this broker's configs or to the cluster-wide defaults. It sets
// any error in r.
func (a *alterRequest) alterBroker(r *resourceChange) {
	c := a.call
	if r.name != "" {
		const wrongIDFormat = "Unexpected broker id, expected %d, but received %s"
		if errMsg := c.validateNodeID("Node", r.name, wrongIDFormat); errMsg != "" {
			r.setError(kerr.InvalidRequest, "%s", errMsg)
			return
		}
	}
	err := a.applyBrokerChange(r)
	var refused *configError
	switch {
	case errors.As(err, &refused):
		r.setError(refused.err, "%s", refused.message)
	case err != nil:
		c.server.opts.Log.Error("altering broker configs failed", slog.Any("error", err))
		r.setStoreError(err)
	case !a.validateOnly:
		c.logAltered(r)
	}
}

// logAltered logs the altered configs, and warns about those that have no effect in brokerlab.
func (c *call) logAltered(r *resourceChange) {
	var names, ineffective []string
	for _, config := range r.configs {
		names = append(names, config.name)
		isDeleted := config.op == kmsg.IncrementalAlterConfigOpDelete
		if !isDeleted && !configHasEffect(config.name) {
			ineffective = append(ineffective, config.name)
		}
	}
	c.server.opts.Log.Info("altered broker configs", slog.String("broker", r.name), slog.Any("configs", names),
		slog.String("principal", formatPrincipal(c.conn.Identity())))
	if len(ineffective) > 0 {
		c.server.opts.Log.Warn("configs are stored and described, but have no effect in brokerlab",
			slog.Any("configs", ineffective))
	}
}

// configHasEffect reports whether brokerlab applies a dynamic config, rather than only storing it.
func configHasEffect(name string) bool {
	definition, ok := kafkaconfig.Resolve(name)
	switch {
	case !ok:
		return false
	case definition.Security:
		return true
	case slices.Contains(engine.SupportedConfigNames(), definition.Name) && definition.Listener == "":
		return true
	}
	switch definition.Name {
	case dynamicconfig.MaxConnections, dynamicconfig.ConnectionRate, dynamicconfig.MaxPerIP,
		dynamicconfig.PerIPOverrides, dynamicconfig.MaxSSL,
		"client.config.max.bytes", ioThreadsConfig, "num.network.threads", "listeners",
		"listener.security.protocol.map", "ssl.client.auth", "ssl.enabled.protocols", "ssl.cipher.suites",
		"ssl.principal.mapping.rules", "sasl.enabled.mechanisms", "sasl.jaas.config", "connections.max.reauth.ms":
		return true
	}
	return false
}

// applyBrokerChange validates a change of broker configs, appends it to the metadata log and applies it. It first
// catches up with the log and applies any changes that were made through other brokers. It holds configMu, so changes
// run one at a time. With validateOnly, it stops after validation.
func (a *alterRequest) applyBrokerChange(r *resourceChange) error {
	s := a.call.server
	if err := s.opts.Metadata.CatchUp(a.call.ctx); err != nil {
		return err
	}
	s.configMu.Lock()
	defer s.configMu.Unlock()
	return s.opts.Metadata.UpdateConfigs(a.call.ctx, func(write func([]metadata.Record) error) error {
		return a.attemptBrokerChange(r, write)
	})
}

// attemptBrokerChange makes one attempt of [metadata.Store.UpdateConfigs]. The caller must hold configMu.
func (a *alterRequest) attemptBrokerChange(r *resourceChange, write func([]metadata.Record) error) error {
	s := a.call.server
	a.call.applyingConfigs = true
	s.applyLatestConfigs()
	a.call.applyingConfigs = false
	current := s.brokerConfigs()
	if err := s.validateForProxy(r, current); err != nil {
		return err
	}
	records, next, err := current.planChange(r, a.replace, s.opts.Properties.Fixed)
	if err != nil {
		return err
	}
	namedConfigs := make(map[string]bool, len(r.configs))
	for _, config := range r.configs {
		namedConfigs[config.name] = true
	}
	prepared, err := s.prepare(current, next, namedConfigs)
	if err != nil {
		return err
	}
	err = cmp.Or(s.validateMinISRChange(r, records), s.validateForSharedEngine(current, next))
	if err != nil || a.validateOnly {
		prepared.Discard()
		return err
	}
	if err := write(records); err != nil {
		prepared.Discard()
		return err
	}
	a.call.applyingConfigs = true
	a.afterResponse = append(a.afterResponse, prepared.Commit())
	s.appliedConfigs = next
	a.call.applyingConfigs = false
	return nil
}

// validateForSharedEngine refuses a new or changed per-broker value for a config that the engine uses, if several
// brokers can share the engine (see [Server.hasSharedEngine]). Such an engine stores all partitions under one set of
// defaults.
func (s *Server) validateForSharedEngine(current, next *brokerConfigs) error {
	if !s.hasSharedEngine() {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(next.perBroker)) {
		oldValue, wasSet := current.perBroker[name]
		changed := !wasSet || oldValue != next.perBroker[name]
		if changed && engine.UsesConfig(name) {
			return invalidRequest("Cannot set %s for one broker: brokerlab engine has one value for all brokers. Set it as a cluster-wide default.", name)
		}
	}
	return nil
}

// validateMinISRChange makes the checks of Kafka's controller on min.insync.replicas, which come after all other
// checks. While eligible leader replicas (ELR) are enabled, the config cannot be altered for one broker, even to the
// same value, and its cluster-wide value cannot be removed.
func (s *Server) validateMinISRChange(r *resourceChange, records []metadata.Record) error {
	if s.isLeftToKafka(minInsyncReplicas) || s.opts.Metadata.Image().Feature(eligibleLeaderReplicas) < 1 {
		return nil
	}
	namesMinISR := slices.ContainsFunc(r.configs, func(c configChange) bool { return c.name == minInsyncReplicas })
	hasDeleteOperation := slices.ContainsFunc(r.configs, func(c configChange) bool {
		return c.name == minInsyncReplicas && c.op == kmsg.IncrementalAlterConfigOpDelete
	})
	// AlterConfigs removes a config by omitting it, which shows only in the records.
	removesMinISR := hasDeleteOperation || slices.ContainsFunc(records, func(record metadata.Record) bool {
		set, ok := record.(metadata.SetConfig)
		return ok && set.Name == minInsyncReplicas && set.Value == nil
	})
	switch {
	case r.name != "" && (namesMinISR || removesMinISR):
		return &configError{
			kerr.InvalidConfig, "Broker-level min.insync.replicas cannot be altered while ELR is enabled.",
		}
	case r.name == "" && removesMinISR:
		return &configError{
			kerr.InvalidConfig, "Cluster-level min.insync.replicas cannot be removed while ELR is enabled.",
		}
	}
	return nil
}

// configError is a refused config change, with Kafka's error and message.
type configError struct {
	err     *kerr.Error
	message string
}

func (e *configError) Error() string { return e.message }

// invalidRequest returns a [configError] with INVALID_REQUEST and a formatted message.
func invalidRequest(format string, args ...any) error {
	return &configError{kerr.InvalidRequest, fmt.Sprintf(format, args...)}
}

// planChange validates the operations and config names of a change. It returns the metadata records for the change and
// the configs that result from it. If replace is set, dynamic configs that the change does not name are removed.
// isReadOnly is [Properties.Fixed] and may be nil.
func (b *brokerConfigs) planChange(
	r *resourceChange, replace bool, isReadOnly func(string) bool,
) (records []metadata.Record, next *brokerConfigs, err error) {
	resource := metadata.Resource{Type: metadata.ResourceBroker, Name: b.node}
	oldValues := b.perBroker
	if r.name == "" { // the cluster-wide defaults
		resource.Name = ""
		oldValues = b.clusterWide
	}
	newValues := map[string]string{}
	if !replace {
		maps.Copy(newValues, oldValues)
	}
	for i := range r.configs {
		if op := r.configs[i].op; op < kmsg.IncrementalAlterConfigOpSet || op > kmsg.IncrementalAlterConfigOpSubtract {
			return nil, nil, invalidRequest("Unknown operations type %d", int8(op))
		}
	}
	for i := range r.configs {
		c := &r.configs[i]
		value, keep, err := c.apply(oldValues)
		if err != nil {
			return nil, nil, err
		}
		if keep {
			newValues[c.name] = value
		} else {
			delete(newValues, c.name)
		}
	}
	if isReadOnly == nil {
		isReadOnly = func(string) bool { return false }
	}
	if err := dynamicconfig.CheckNames(newValues, r.name != "", isReadOnly); err != nil {
		return nil, nil, invalidRequest("%s", err)
	}
	updated := *b
	if r.name == "" {
		updated.clusterWide = newValues
	} else {
		updated.perBroker = newValues
	}
	return diffConfigs(resource, oldValues, newValues), &updated, nil
}

// diffConfigs returns the metadata records that change a resource's configs from oldValues to newValues, sorted by
// config name.
func diffConfigs(resource metadata.Resource, oldValues, newValues map[string]string) (records []metadata.Record) {
	names := maps.Clone(newValues)
	if names == nil {
		names = map[string]string{}
	}
	maps.Copy(names, oldValues)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		oldValue, wasSet := oldValues[name]
		value, isSet := newValues[name]
		switch {
		case !isSet:
			records = append(records, metadata.SetConfig{Resource: resource, Name: name})
		case !wasSet || oldValue != value:
			records = append(records, metadata.SetConfig{Resource: resource, Name: name, Value: &value})
		}
	}
	return records
}

// apply returns the config's value after the change, given the resource's current values. keep is false if the change
// deletes the config. APPEND and SUBTRACT return an error unless the config is a known list.
func (c *configChange) apply(oldValues map[string]string) (value string, keep bool, err error) {
	if c.op == kmsg.IncrementalAlterConfigOpDelete {
		return "", false, nil
	}
	if c.op == kmsg.IncrementalAlterConfigOpSet {
		return *c.value, true, nil
	}
	verb := "append"
	if c.op == kmsg.IncrementalAlterConfigOpSubtract {
		verb = "subtract"
	}
	definition, ok := kafkaconfig.Lookup(c.name)
	switch {
	case !ok:
		return "", false, &configError{kerr.InvalidConfig, "Unknown config name: " + c.name}
	case definition.Type != kafkaconfig.List:
		return "", false, &configError{
			kerr.InvalidConfig, fmt.Sprintf("Config value %s is not allowed for config key: %s", verb, c.name),
		}
	}
	current, has := oldValues[c.name]
	if !has && definition.Default != nil {
		current = *definition.Default
	}
	value, fits := dynamicconfig.ApplyListOperation(current, c.op, *c.value)
	if !fits {
		return "", false, &configError{kerr.InvalidConfig, dynamicconfig.ValueTooLongMessage}
	}
	return value, true, nil
}
