package serverconfig

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/internal/base/yamltext"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

const (
	// masked replaces an expression of a template, which is not valid YAML.
	masked = "__PLACEHOLDER__"
	render = "render the file first, with helm template or kustomize build"
)

var (
	kafkaKind     = regexp.MustCompile(`\bkind["']?:\s*["']?Kafka\b`)
	documentStart = regexp.MustCompile(`(?m)^---`)
	expression    = regexp.MustCompile(`\{\{.*?\}\}|\{%.*?%\}`)
	directive     = regexp.MustCompile(`(?m)^[ \t]*(?:(?:\{\{(?:[^}]|\}[^}])*\}\}|\{%.*%\})[ \t]*)+$`)
	endDirective  = regexp.MustCompile(`\A\s*\{[{%]-?\s*end\w*\s*-?[%}]\}\s*\z`)
	// forbiddenKey matches the keys of spec.kafka.config that the operator ignores, unless allowedKey matches them too.
	forbiddenKey = regexp.MustCompile(`(?i)\A(listeners|host\.name|port|inter\.broker\.listener\.name|(metadata\.)?log\.dir|super\.user|node\.id|` +
		`process\.roles|zookeeper\.(connect|set\.acl|ssl)|(advertised|broker|listener|sasl|ssl|security|password|authorizer|controller)\.)`)
	allowedKey = regexp.MustCompile(`\.(timeout\.ms|interval\.ms|backoff\.max\.ms|max\.receive\.size|reauth\.ms|max\.connections|creation\.rate)\z|` +
		`\Assl\.(cipher\.suites|protocol|enabled\.protocols|secure\.random\.implementation)\z`)
)

// strimzi makes the properties that Strimzi's operator makes of a Kafka resource, without key stores and addresses.
type strimzi struct {
	*File

	name                 string // of the file
	compare              bool
	listeners, protocols []string
	err                  error // the first problem; others often follow from it
}

// parseStrimzi reads a Kafka resource among the documents of a file. It returns nil if there is none.
func parseStrimzi(name, text string, o Options) (*File, error) {
	s := &strimzi{File: &File{Settings: map[string]Setting{}}, name: name, compare: o.Compare}
	resources := map[string]yaml.Node{}
	for _, n := range s.find(text, kafkaKind, "Kafka") {
		key := s.get(*n, "metadata", "name").Value
		if _, taken := resources[key]; taken { // the line tells resources of the same name apart
			key = fmt.Sprintf("%s:%d", key, n.Line)
		}
		resources[key] = *n
	}
	if s.err != nil || len(resources) == 0 {
		return nil, s.err
	}
	s.Services = slices.Sorted(maps.Keys(resources))
	chosen, err := o.choose(name, s.Services)
	if err != nil {
		return nil, err
	}
	s.read(resources[chosen])
	pools := readPools(name, text, resources[chosen])
	var tooLarge []Refusal
	s.resources, tooLarge = strimziResources(pools, resources[chosen])
	s.Service = chosen
	s.brokers = countReplicas(pools, resources[chosen])
	s.fields = strimziFields(pools, text, resources[chosen])
	s.refusals = slices.Concat(s.refusals, strimziHeapRefusals(pools, resources[chosen]), tooLarge)
	return s.File, s.err
}

// parse parses a document that may be a template. A directive below spec is refused: it could add or remove any setting.
func (s *strimzi) parse(document string) (root yaml.Node) {
	spec := strings.Index(document, "spec:")
	for _, at := range directive.FindAllStringIndex(document, -1) {
		if at[0] > spec && !endDirective.MatchString(document[at[0]:at[1]]) {
			s.problem(yaml.Node{Line: strings.Count(document[:at[0]], "\n") + 1}, "the Kafka resource has a template directive: %s", render)
			return root
		}
	}
	document = directive.ReplaceAllStringFunc(document, func(d string) string { return strings.Repeat("\n", strings.Count(d, "\n")) })
	for parsed, err := range yamltext.Documents([]byte(expression.ReplaceAllString(document, masked))) {
		if err == nil {
			return *parsed.Content[0]
		}
		s.err = container.YAMLError(s.name, err)
	}
	return yaml.Node{}
}

// find returns Strimzi's resources of a kind, also those in a List. It parses only the documents that mention matches.
func (s *strimzi) find(text string, mention *regexp.Regexp, kind string) []*yaml.Node {
	var nodes []*yaml.Node
	if !strings.Contains(text, "kafka.strimzi.io/") {
		return nil
	}
	before := 0 // lines
	for _, document := range documentStart.Split(text, -1) {
		if mention.MatchString(document) && strings.Contains(document, "kafka.strimzi.io/") {
			root := s.parse(strings.Repeat("\n", before) + document)
			nodes = append(append(nodes, &root), s.get(root, "items").Content...)
		}
		before += strings.Count(document, "\n")
	}
	return slices.DeleteFunc(nodes, func(n *yaml.Node) bool {
		return s.get(*n, "kind").Value != kind || !strings.HasPrefix(s.get(*n, "apiVersion").Value, "kafka.strimzi.io/")
	})
}

func (s *strimzi) read(resource yaml.Node) {
	kafka := s.get(resource, "spec", "kafka")
	listeners := s.listenersOf(resource)
	if listeners.Kind != yaml.SequenceNode {
		s.err = cmp.Or[error](s.err, &NotBrokerError{File: s.where(resource), Kind: "a patch or a template, as spec.kafka.listeners is not a list", Next: render})
		return
	}
	s.Release = Release{Version: s.get(kafka, "version").Value, Metadata: s.get(kafka, "metadataVersion").Value, Resource: s.get(resource, "metadata", "name").Value}
	if operator := s.get(resource, "spec", "entityOperator", "userOperator"); operator.Kind != 0 {
		s.Release.UserNamespace = cmp.Or(s.get(operator, "watchedNamespace").Value, s.get(resource, "metadata", "namespace").Value)
	}
	s.Release.Source = "the Kafka resource, " + s.where(s.get(kafka, "version"), s.get(kafka, "metadataVersion"))

	// An annotation, in JSON, can turn off TLS and authentication on the operator's own listeners.
	annotation := s.get(resource, "metadata", "annotations", "strimzi.io/internal-cluster-security")
	var internal struct{ Encryption, Authentication struct{ Type string } }
	if yaml.Unmarshal([]byte(annotation.Value), &internal) != nil || anyPlaceholder.MatchString(annotation.Value) {
		s.problem(annotation, "strimzi.io/internal-cluster-security is not a JSON object without placeholders")
	}
	mutualTLS := internal.Authentication.Type != "none"
	for _, l := range [][2]string{{"CONTROLPLANE", "9090"}, {"REPLICATION", "9091"}} {
		if prefix := s.listen(l[0], l[1], internal.Encryption.Type != "none", false); mutualTLS {
			s.set(prefix+keyClientAuth, "required", resource)
		}
	}
	for _, l := range listeners.Content {
		s.listener(*l)
		s.refusals = append(s.refusals, listenerRefusals(s.name, *l)...)
	}
	// The operator writes these last, so they win over a listener's fields.
	s.copy("", s.get(kafka, "config"), func(key string) bool { return forbiddenKey.MatchString(key) && !allowedKey.MatchString(key) })
	s.set(keyControllers, "CONTROLPLANE-9090", resource)
	s.set(keyInterBroker, "REPLICATION-9091", resource)
	s.set(keyListeners, strings.Join(s.listeners, ","), listeners)
	s.set(keyProtocolMap, strings.Join(s.protocols, ","), listeners)
	s.set(keyMechanisms, "", listeners)
	s.authorization(resource, mutualTLS)
	s.digest("strimzi.authorization", s.get(kafka, "authorization"), "type", "superUsers", "authorizerClass")
	s.digest("strimzi.clientsCa", s.get(resource, "spec", "clientsCa"), "validityDays", "renewalDays")
	if operator := s.get(resource, "spec", "entityOperator", "userOperator"); s.compare && operator.Kind != 0 {
		s.set("strimzi.userOperator", "watches "+s.get(operator, "watchedNamespace").Value, operator)
	}
}

// digest sets a key that changes with the fields of a mapping, apart from some. They may hold secrets.
func (s *strimzi) digest(key string, n yaml.Node, except ...string) {
	var fields map[string]any
	err := n.Decode(&fields)
	maps.DeleteFunc(fields, func(field string, _ any) bool { return slices.Contains(except, field) })
	if s.compare && (len(fields) > 0 || err != nil) {
		s.set(key, fmt.Sprintf("%x", sha256.Sum256(fmt.Appendf(nil, "%#v", fields))), n)
	}
}

// isOld reports whether a resource has an API version before v1beta2.
func (s *strimzi) isOld(resource yaml.Node) bool {
	return slices.Contains([]string{"kafka.strimzi.io/v1alpha1", "kafka.strimzi.io/v1beta1"}, s.get(resource, "apiVersion").Value)
}

// listenersOf returns spec.kafka.listeners, which is a list unless the resource is a patch or a template.
func (s *strimzi) listenersOf(resource yaml.Node) yaml.Node {
	listeners := s.get(resource, "spec", "kafka", "listeners")
	if listeners.Kind == yaml.MappingNode && s.isOld(resource) {
		return s.listOf(listeners)
	}
	return listeners
}

// listOf converts the listeners plain, tls and external of an old resource to a list, as the operator does.
func (s *strimzi) listOf(old yaml.Node) yaml.Node {
	list, entries := yaml.Node{Kind: yaml.SequenceNode, Line: old.Line}, s.mapping(old)
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		l, port := s.get(entries[name]), map[string]int{"plain": 9092, "tls": 9093, "external": 9094}[name]
		if port == 0 {
			s.problem(entries[name], "invalid listener %.40q (allowed: plain, tls, external, or a list)", name)
		} else if l.Kind != 0 {
			canTurnOff := name == "external" && slices.Contains([]string{"nodeport", "loadbalancer"}, s.oneOf(l, "type", "nodeport", "loadbalancer", "route", "ingress"))
			item, _ := new(yaml.Node), s.mapping(l)                                                                                        // reports a listener that is no mapping
			_ = item.Encode(map[string]any{"name": name, "port": port, "tls": name != "plain" && (!canTurnOff || s.flag(l, "tls", true))}) // scalars do not fail
			item.Content = append(item.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: "<<"}, &l)
			list.Content = append(list.Content, item)
		}
	}
	return list
}

// listen adds a listener, and returns the prefix of its keys.
func (s *strimzi) listen(name, port string, tls, sasl bool) string {
	name = strings.ToUpper(name) + "-" + port
	protocol := map[bool]string{true: "SASL_"}[sasl] + map[bool]string{false: "PLAINTEXT", true: "SSL"}[tls]
	s.listeners, s.protocols = append(s.listeners, name+"://0.0.0.0:"+port), append(s.protocols, name+":"+protocol)
	return Prefix(name)
}

func (s *strimzi) listener(l yaml.Node) {
	auth := s.get(l, "authentication")
	kind := s.oneOf(auth, "type", "tls", "scram-sha-512", "oauth", "custom")
	sasl := kind == "scram-sha-512" || kind == "oauth" || kind == "custom" && s.flag(auth, "sasl", false)
	prefix := s.listen(s.oneOf(l, "name"), s.oneOf(l, "port"), s.flag(l, "tls", false), sasl)
	s.digest(prefix+"strimzi.authentication", auth, "type", "listenerConfig")
	s.digest(prefix+"strimzi.listener", l, "name", "port", "tls", "authentication", "configuration")
	switch kind {
	case "tls":
		s.set(prefix+keyClientAuth, "required", auth)
	case "scram-sha-512":
		s.set(prefix+keyMechanisms, "SCRAM-SHA-512", auth)
	case "oauth":
		mechanisms := map[bool]string{true: "OAUTHBEARER,"}[s.flag(auth, "enableOauthBearer", true)] + map[bool]string{true: "PLAIN"}[s.flag(auth, "enablePlain", false)]
		s.set(prefix+keyMechanisms, strings.TrimSuffix(mechanisms, ","), auth)
		s.set(keyBuilder, "io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder", auth)
	case "custom":
		s.copy(prefix, s.get(auth, "listenerConfig"), func(key string) bool { return strings.HasPrefix(key, "ssl.keystore.") })
	}
	for field, key := range map[string]string{"maxConnections": "max.connections", "maxConnectionCreationRate": "max.connection.creation.rate"} {
		if n := s.get(l, "configuration", field); n.Value != "" {
			s.setScalar(prefix+key, n)
		}
	}
}

func (s *strimzi) authorization(resource yaml.Node, mutualTLS bool) {
	n := s.get(resource, "spec", "kafka", "authorization")
	class := StandardAuthorizer
	switch s.oneOf(n, "type", "simple", "custom", "keycloak", "opa") {
	case "":
		return
	case "custom":
		class = s.oneOf(n, "authorizerClass")
	case "keycloak":
		class = "io.strimzi.kafka.oauth.server.authorizer.KeycloakAuthorizer"
	case "opa":
		class = "org.openpolicyagent.kafka.OpaAuthorizer"
	}
	s.set(keyAuthorizer, class, n)
	users := []string{"CN=cluster-operator,O=io.strimzi"}
	switch name := s.get(resource, "metadata", "name"); {
	case !mutualTLS:
		users = []string{"ANONYMOUS"}
	case anyPlaceholder.MatchString(name.Value):
		s.warn(s.where(name), "the name is a placeholder, so the super users that the operator names after the cluster are left out")
	default:
		parts := []string{"kafka", "entity-topic-operator", "entity-user-operator", "kafka-exporter", "cruise-control"}
		if s.isOld(resource) {
			parts = slices.Replace(parts, 1, 3, "entity-operator")
		}
		for _, part := range parts {
			users = append(users, fmt.Sprintf("CN=%s-%s,O=io.strimzi", name.Value, part))
		}
	}
	list := s.get(n, "superUsers")
	if list.Kind != yaml.SequenceNode && list.Kind != 0 {
		s.problem(list, "superUsers is not a list; if it is a placeholder, %s", render)
	}
	for _, user := range list.Content {
		if users = append(users, s.get(*user).Value); anyPlaceholder.MatchString(user.Value) {
			list.Line = user.Line
		}
	}
	s.set(keySuperUsers, "User:"+strings.Join(users, ";User:"), list, n)
}

// copy sets the entries of a mapping as properties.
func (s *strimzi) copy(prefix string, n yaml.Node, ignored func(key string) bool) {
	entries := s.mapping(n)
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		switch value := entries[key]; {
		case strings.Contains(key, masked):
			s.problem(value, "a key is a placeholder: %s", render)
		case ignored(key):
			s.warn(s.where(value), "%.100q has no effect: Strimzi does not allow it here", key)
		case s.get(value).Kind == yaml.SequenceNode, s.get(value).Kind == yaml.MappingNode:
			s.problem(value, "%.100q: Strimzi allows only text, a number or a boolean here; write a list as text with commas", key)
		default:
			s.setScalar(prefix+key, value)
		}
	}
}

// get returns the node at a path of keys; the zero node if it is absent or null.
func (s *strimzi) get(n yaml.Node, path ...string) yaml.Node {
	for _, key := range path {
		n = s.mapping(n)[key]
	}
	if n.Alias != nil {
		n = *n.Alias
	}
	if n.ShortTag() == "!!null" {
		return yaml.Node{}
	}
	return n
}

func (s *strimzi) mapping(n yaml.Node) (entries map[string]yaml.Node) {
	if n = s.get(n); n.Kind != 0 && n.Decode(&entries) != nil {
		s.problem(n, "expected a mapping with each key once; if this is a template, %s", render)
	}
	return entries
}

// oneOf returns a required field of n, or "" if n is absent. Without allowed values, it takes any text that is no placeholder.
func (s *strimzi) oneOf(n yaml.Node, key string, allowed ...string) string {
	switch field := s.get(n, key); {
	case n.Kind == 0:
	case field.Value == "":
		s.problem(n, "%s is missing", key)
	case anyPlaceholder.MatchString(field.Value):
		s.problem(field, "%s decides access and is a placeholder: %s", key, render)
	case allowed != nil && !slices.Contains(allowed, field.Value):
		s.problem(field, "invalid %s %.40q (allowed: %s)", key, field.Value, strings.Join(allowed, ", "))
	default:
		return field.Value
	}
	return ""
}

func (s *strimzi) flag(n yaml.Node, key string, value bool) bool {
	if field := s.get(n, key); field.Kind != 0 && field.Decode(&value) != nil {
		s.oneOf(n, key, "true", "false")
		return field.Value == "true"
	}
	return value
}

// where is the place of the first of the nodes that is present.
func (s *strimzi) where(n yaml.Node, others ...yaml.Node) string {
	for i := range others {
		n.Line = cmp.Or(n.Line, others[i].Line)
	}
	return fmt.Sprintf("%s:%d", s.name, n.Line)
}

func (s *strimzi) set(key, value string, n yaml.Node, others ...yaml.Node) {
	setting := Setting{Value: value, Where: s.where(n, others...), Line: n.Line}
	if strings.Contains(value, masked) {
		setting.Value, setting.Unknown = strings.ReplaceAll(value, masked, container.Placeholder), "it is a placeholder of a template"
	}
	s.Settings[key] = setting
}

func (s *strimzi) problem(n yaml.Node, format string, args ...any) {
	s.err = cmp.Or(s.err, fmt.Errorf("%s: %s", s.where(n), fmt.Sprintf(format, args...)))
}
