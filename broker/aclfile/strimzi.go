package aclfile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/texttable"
)

// clusterLabel names the Kafka cluster of a KafkaUser.
const clusterLabel = "strimzi.io/cluster"

const selectOne = "Keep those of one cluster, for example with `kubectl get kafkausers -n NAMESPACE -l " + clusterLabel + "=NAME -o yaml`"

// strimziReader reads the KafkaUser resources of a file, one per document or in a List.
type strimziReader struct{ yamlReader }

type userKey struct{ namespace, cluster, name string }

func (p *reading) strimzi(text []byte) {
	s := &strimziReader{yamlReader: yamlReader{reading: p}}
	p.kafkaUsers = &KafkaUsers{}
	s.documents(text, func(root *yaml.Node) { s.resource(root, 0) })
	switch {
	case s.set.labels.several():
		p.refuse(s.set.labels.line, "the KafkaUsers belong to several Kafka clusters: %s (the first user is %s). %s", &s.set.labels, s.set.first.from(p.name), selectOne)
	case s.set.namespaces.several():
		p.refuse(s.set.namespaces.line, "the KafkaUsers are in several namespaces, and a User Operator watches only one: %s (the first user is %s). %s", &s.set.namespaces, s.set.first.from(p.name), selectOne)
	case s.set.unlabelled.line > 0 && len(s.set.labels.names) > 0:
		p.warnings = append(p.warnings, fmt.Sprintf("%s: a KafkaUser has no label %s, unlike others: its ACLs are read, but Strimzi ignores it", s.set.unlabelled, clusterLabel))
		s.set.unlabelled = place{}
	}
}

func (s *strimziReader) resource(n *yaml.Node, depth int) {
	if n = s.visit(n); isNull(n) {
		return
	}
	var fields mapping
	if n.Kind == yaml.MappingNode && depth <= maxYAMLDepth {
		fields = s.mapping("resource", n)
	}
	kind := s.text("kind", fields.values["kind"], "")
	switch items := fields.values["items"]; {
	case kind == "KafkaUser":
		s.user(n.Line, fields)
	case items != nil && (kind == "" || strings.HasSuffix(kind, "List")):
		s.only("List", fields, "apiVersion", "kind", "metadata", "items")
		for _, item := range s.list("items", items) {
			s.resource(item, depth+1)
		}
		return
	case kind == "":
		s.refuse(n.Line, "not a Strimzi KafkaUser: the document has no kind. %s", derivedACLs)
	default:
		s.otherKind(n, kind, fields)
	}
	if s.set.Visit != nil {
		s.set.Visit(n)
	}
}

// otherKind skips a resource that is not a KafkaUser, unless it has ACLs or might have.
func (s *strimziReader) otherKind(n *yaml.Node, kind string, fields mapping) {
	if s.once("other kinds") {
		s.kafkaUsers.others = append(s.kafkaUsers.others, place{s.name, n.Line})
	}
	lower := strings.ToLower(strings.TrimSpace(kind))
	group, _, grouped := strings.Cut(s.text("apiVersion", fields.values["apiVersion"], ""), "/")
	known := !grouped || !strings.Contains(group, ".") || strings.HasSuffix(group, ".k8s.io") || strings.HasSuffix(group, ".strimzi.io")
	named := strings.HasSuffix(lower, "acl") || strings.Contains(lower, "accesscontrol") || strings.HasPrefix(lower, "kafkaprincipal")
	switch {
	case kind == "CustomResourceDefinition": // Strimzi's own describe ACLs
	case strings.HasPrefix(lower, "kafkauser"):
		s.refuse(n.Line, "unknown kind %q, whose ACLs would be left out: write KafkaUser", shorten(kind))
	case named || s.findACLs(n, true) != nil:
		if s.once("kind " + kind) {
			s.refuse(n.Line, "the ACLs in resources of kind %q cannot be read (supported: Strimzi's KafkaUser): %s", shorten(kind), listInstead)
		}
	case kind == "Kafka":
		if at := s.find(n, func(key string, value *yaml.Node) bool { return key == "superUsers" && len(value.Content) > 0 }); at != nil && !s.inSet {
			s.warn(at.Line, "superUsers are not ACLs and are not read: set super.users in the broker properties")
		}
	case !known && s.once("kind "+kind):
		s.warn(n.Line, "resources of kind %q (%q) are left out: only KafkaUser resources are read", shorten(kind), shorten(group))
	}
}

// findACLs returns a key below n that holds ACLs. With embedded, a pattern type counts too, as do KafkaUsers inside of the
// strings of a ConfigMap.
func (s *strimziReader) findACLs(n *yaml.Node, embedded bool) *yaml.Node {
	return s.find(n, func(key string, value *yaml.Node) bool {
		if value.Kind == yaml.SequenceNode {
			return len(value.Content) > 0 && (strings.EqualFold(key, "acls") || strings.EqualFold(key, "acl"))
		}
		hasUser := strings.Contains(value.Value, "kind: KafkaUser\n") && strings.Contains(value.Value, "authorization") // monitoring only names the kind
		return embedded && (columnOf[texttable.Key(key)] == patternColumn || hasUser)
	})
}

// expect refuses unknown fields that could contain ACLs, and warns of unknown fields with a plain value.
func (s *strimziReader) expect(what string, m mapping, names ...string) {
	nested := mapping{}
	for _, key := range m.keys {
		switch {
		case slices.Contains(names, key.Value):
		case m.values[key.Value].Kind != yaml.ScalarNode:
			nested.keys = append(nested.keys, key)
		case s.once(what + "." + key.Value):
			s.warn(key.Line, "%s: the unknown field %q is ignored", what, shorten(key.Value))
		}
	}
	s.only(what, nested, names...)
}

func (s *strimziReader) user(line int, fields mapping) {
	s.expect("KafkaUser", fields, "apiVersion", "kind", "metadata", "spec", "status")
	metadata := s.mapping("metadata", fields.values["metadata"])
	key := userKey{
		name:      s.text("metadata: name", metadata.values["name"], ""),
		namespace: s.text("metadata: namespace", metadata.values["namespace"], ""),
		cluster:   s.text(clusterLabel, s.mapping("labels", metadata.values["labels"]).values[clusterLabel], ""),
	}
	if key.name == "" {
		s.problem(line, "KafkaUser: want metadata.name")
		return
	}
	spec := s.mapping("spec", fields.values["spec"])
	s.expect("spec", spec, "authentication", "authorization", "quotas", "template")
	for _, n := range []*yaml.Node{fields.values["metadata"], spec.values["authentication"], spec.values["quotas"], spec.values["template"]} {
		if at := s.findACLs(n, false); at != nil {
			s.problem(at.Line, "acls must be under spec.authorization: check the indentation")
		}
	}
	from := len(s.entries)
	principal := s.principal(key.name, spec.values["authentication"])
	s.authorization(principal, spec.values["authorization"])
	s.kafkaUsers.users = append(s.kafkaUsers.users, &keptUser{
		place: place{s.name, line}, userKey: key, hasACLs: len(s.entries) > from,
		principal: principal, apiVersion: s.text("apiVersion", fields.values["apiVersion"], ""),
		metadata: metadata.without("creationTimestamp", "deletionGracePeriodSeconds", "deletionTimestamp", "generation", "managedFields",
			"ownerReferences", "resourceVersion", "selfLink", "uid"),
		spec: spec.without("authorization"), authorization: !isNull(spec.values["authorization"]),
	})
	s.record(key, definition{place{s.name, line}, slices.Clone(s.entries[from:])})
}

// record notes the cluster of a user, and refuses a second definition: applying it replaces the ACLs of the first.
func (s *strimziReader) record(key userKey, user definition) {
	if first, twice := s.set.users[key]; twice {
		if _, differing := compareEntries(first.entries, user.entries); differing > 0 {
			s.refuse(user.line, "the KafkaUser %q is defined twice with different ACLs (also %s): keep one definition", shorten(key.name), first.from(s.name))
		}
	} else {
		s.set.users[key] = user
	}
	if len(user.entries) == 0 {
		return
	}
	s.set.first = cmp.Or(s.set.first, user.place)
	s.set.labels.add(user.line, key.cluster)
	s.set.namespaces.add(user.line, key.namespace)
	if key.cluster == "" && s.set.unlabelled.line == 0 {
		s.set.unlabelled = user.place
	}
}

// principal is User:CN=name for a user with certificates, else User:name (KafkaUserModel.getUserName).
func (s *strimziReader) principal(name string, authentication *yaml.Node) string {
	if isNull(authentication) {
		return "User:" + name
	}
	switch kind := s.text("authentication: type", s.mapping("authentication", authentication).values["type"], ""); kind {
	case "tls", "tls-external":
		return "User:CN=" + name
	case "scram-sha-512":
	default:
		s.problem(authentication.Line, "authentication: unknown type %q: one of tls, tls-external, scram-sha-512", shorten(kind))
	}
	return "User:" + name
}

func (s *strimziReader) authorization(principal string, n *yaml.Node) {
	if isNull(n) {
		return
	}
	fields := s.mapping("authorization", n)
	s.expect("authorization", fields, "type", "acls")
	if kind := s.text("authorization: type", fields.values["type"], ""); kind != "simple" {
		s.problem(n.Line, "authorization: unknown type %q: only simple has ACLs", shorten(kind))
		return
	}
	for _, rule := range s.list("acls", fields.values["acls"]) {
		s.rule(principal, rule)
	}
}

func (s *strimziReader) rule(principal string, n *yaml.Node) {
	fields := s.mapping("acl", n)
	s.only("acl", fields, "type", "resource", "host", "operation", "operations")
	if isNull(fields.values["resource"]) {
		s.problem(n.Line, "acl: want a resource")
		return
	}
	resource := s.mapping("resource", fields.values["resource"])
	s.only("resource", resource, "type", "name", "patternType")
	r := row{
		principal:    principal,
		host:         s.text("acl: host", fields.values["host"], acl.AnyHost),
		permission:   s.text("acl: type", fields.values["type"], "allow"),
		resourceType: s.text("resource: type", resource.values["type"], ""),
		name:         s.text("resource: name", resource.values["name"], ""),
		patternType:  s.text("resource: patternType", resource.values["patternType"], "literal"),
	}
	if strings.EqualFold(r.resourceType, "cluster") { // Strimzi ignores the name and pattern type of a cluster
		r.name, r.patternType = acl.ClusterName, "literal"
	}
	if r.patternType == "prefix" {
		r.patternType = "prefixed"
	}
	operations := s.list("operations", fields.values["operations"])
	if one := fields.values["operation"]; !isNull(one) {
		operations = slices.Concat([]*yaml.Node{one}, operations)
	}
	if len(operations) == 0 {
		s.problem(n.Line, "acl: want operations")
	}
	for _, op := range operations {
		r.operation = s.text("operations", op, "")
		s.add(n.Line, r)
	}
}
