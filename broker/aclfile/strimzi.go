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

// clusterLabel is the label that names the Kafka cluster of a KafkaUser.
const clusterLabel = "strimzi.io/cluster"

const adviceSelectCluster = "Keep those of one cluster, for example with `kubectl get kafkausers -n NAMESPACE -l " +
	clusterLabel + "=NAME -o yaml`"

// strimziReader reads the KafkaUser resources of a file, one per document or in a List.
type strimziReader struct{ yamlReader }

type userKey struct{ namespace, cluster, name string }

func (l *loader) readStrimzi(text []byte) {
	s := &strimziReader{yamlReader: yamlReader{loader: l}}
	l.kafkaUsers = &KafkaUsers{}
	s.forEachDocument(text, func(root *yaml.Node) { s.readResource(root, 0) })
	switch {
	case s.set.labels.hasSeveral():
		l.rejectWithAdvice(
			s.set.labels.secondLine, "the KafkaUsers belong to several Kafka clusters: %s (the first user is %s). %s",
			&s.set.labels, s.set.firstUser.relativeTo(l.name), adviceSelectCluster,
		)
	case s.set.namespaces.hasSeveral():
		l.rejectWithAdvice(s.set.namespaces.secondLine,
			"the KafkaUsers are in several namespaces, and a User Operator watches only one: %s (the first user is %s). %s", &s.set.namespaces, s.set.firstUser.relativeTo(l.name), adviceSelectCluster)
	case s.set.firstUnlabelled.line > 0 && len(s.set.labels.names) > 0:
		l.warnings = append(l.warnings,
			fmt.Sprintf("%s: a KafkaUser has no label %s, unlike others: its ACLs are read, but Strimzi ignores it",
				s.set.firstUnlabelled, clusterLabel))
		s.set.firstUnlabelled = location{}
	}
}

// readResource reads one Kubernetes resource, or each item of a List.
func (s *strimziReader) readResource(n *yaml.Node, depth int) {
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
		s.readUser(n.Line, fields)
	case items != nil && (kind == "" || strings.HasSuffix(kind, "List")):
		s.rejectUnknownKeys("List", fields, "apiVersion", "kind", "metadata", "items")
		for _, item := range s.list("items", items) {
			s.readResource(item, depth+1)
		}
		return
	case kind == "":
		s.rejectWithAdvice(n.Line, "not a Strimzi KafkaUser: the document has no kind. %s", adviceDerivedACLs)
	default:
		s.checkOtherKind(n, kind, fields)
	}
	if s.set.Visit != nil {
		s.set.Visit(n)
	}
}

// checkOtherKind handles a resource that is not a KafkaUser. It rejects the file if the resource has or may have ACLs.
// Otherwise it skips the resource, with a warning if it has superUsers or belongs to an unfamiliar API group.
func (s *strimziReader) checkOtherKind(n *yaml.Node, kind string, fields mapping) {
	if s.once("other kinds") {
		s.kafkaUsers.otherResources = append(s.kafkaUsers.otherResources, location{s.name, n.Line})
	}
	lower := strings.ToLower(strings.TrimSpace(kind))
	group, _, hasGroup := strings.Cut(s.text("apiVersion", fields.values["apiVersion"], ""), "/")
	knownGroup := !hasGroup || !strings.Contains(group, ".") || strings.HasSuffix(group, ".k8s.io") ||
		strings.HasSuffix(group, ".strimzi.io")
	kindNamesACLs := strings.HasSuffix(lower, "acl") || strings.Contains(lower, "accesscontrol") ||
		strings.HasPrefix(lower, "kafkaprincipal")
	switch {
	case kind == "CustomResourceDefinition": // Strimzi's CRDs describe ACL fields, but hold no ACLs
	case strings.HasPrefix(lower, "kafkauser"):
		s.rejectWithAdvice(n.Line, "unknown kind %q, whose ACLs would be left out: write KafkaUser", shorten(kind))
	case kindNamesACLs || s.findACLs(n, true) != nil:
		if s.once("kind " + kind) {
			s.rejectWithAdvice(
				n.Line, "the ACLs in resources of kind %q cannot be read (supported: Strimzi's KafkaUser): %s",
				shorten(kind), adviceSaveListing,
			)
		}
	case kind == "Kafka":
		if found := s.find(n, func(key string, value *yaml.Node) bool {
			return key == "superUsers" &&
				len(value.Content) > 0
		}); found != nil && !s.inSet {
			s.warn(found.Line, "superUsers are not ACLs and are not read: set super.users in the broker properties")
		}
	case !knownGroup && s.once("kind "+kind):
		s.warn(n.Line, "resources of kind %q (%q) are left out: only KafkaUser resources are read",
			shorten(kind), shorten(group))
	}
}

// findACLs returns a key below n that holds a list of ACLs, or nil. If embedded is true, it also finds a pattern type
// field, and a KafkaUser inside a string, such as in a ConfigMap.
func (s *strimziReader) findACLs(n *yaml.Node, embedded bool) *yaml.Node {
	return s.find(n, func(key string, value *yaml.Node) bool {
		if value.Kind == yaml.SequenceNode {
			return len(value.Content) > 0 && (strings.EqualFold(key, "acls") || strings.EqualFold(key, "acl"))
		}
		// monitoring configs name the kind too, but have no authorization
		hasUser := strings.Contains(value.Value, "kind: KafkaUser\n") && strings.Contains(value.Value, "authorization")
		return embedded && (columnByName[texttable.Key(key)] == patternColumn || hasUser)
	})
}

// checkFields checks the keys of m against the known names. It rejects an unknown field that could contain ACLs, and
// warns about one with a scalar value.
func (s *strimziReader) checkFields(label string, m mapping, names ...string) {
	nested := mapping{}
	for _, key := range m.keys {
		switch {
		case slices.Contains(names, key.Value):
		case m.values[key.Value].Kind != yaml.ScalarNode:
			nested.keys = append(nested.keys, key)
		case s.once(label + "." + key.Value):
			s.warn(key.Line, "%s: the unknown field %q is ignored", label, shorten(key.Value))
		}
	}
	s.rejectUnknownKeys(label, nested, names...)
}

func (s *strimziReader) readUser(line int, fields mapping) {
	s.checkFields("KafkaUser", fields, "apiVersion", "kind", "metadata", "spec", "status")
	metadata := s.mapping("metadata", fields.values["metadata"])
	key := userKey{
		name:      s.text("metadata: name", metadata.values["name"], ""),
		namespace: s.text("metadata: namespace", metadata.values["namespace"], ""),
		cluster:   s.text(clusterLabel, s.mapping("labels", metadata.values["labels"]).values[clusterLabel], ""),
	}
	if key.name == "" {
		s.reject(line, "KafkaUser: want metadata.name")
		return
	}
	spec := s.mapping("spec", fields.values["spec"])
	s.checkFields("spec", spec, "authentication", "authorization", "quotas", "template")
	for _, n := range []*yaml.Node{fields.values["metadata"], spec.values["authentication"], spec.values["quotas"], spec.values["template"]} {
		if found := s.findACLs(n, false); found != nil {
			s.reject(found.Line, "acls must be under spec.authorization: check the indentation")
		}
	}
	firstEntry := len(s.entries)
	principal := s.principal(key.name, spec.values["authentication"])
	s.readAuthorization(principal, spec.values["authorization"])
	s.kafkaUsers.users = append(s.kafkaUsers.users, &kafkaUser{
		location: location{s.name, line}, userKey: key, hasACLs: len(s.entries) > firstEntry,
		principal: principal, apiVersion: s.text("apiVersion", fields.values["apiVersion"], ""),
		metadata: metadata.without("creationTimestamp", "deletionGracePeriodSeconds",
			"deletionTimestamp", "generation", "managedFields",
			"ownerReferences", "resourceVersion", "selfLink", "uid"),
		spec: spec.without("authorization"), hasAuthorization: !isNull(spec.values["authorization"]),
	})
	s.recordUser(key, definition{location{s.name, line}, slices.Clone(s.entries[firstEntry:])})
}

// recordUser records a user's definition, cluster and namespace in the set. It rejects a second definition with
// different ACLs, because applying it would replace the ACLs of the first.
func (s *strimziReader) recordUser(key userKey, user definition) {
	if first, seen := s.set.users[key]; seen {
		if _, differing := compareEntries(first.entries, user.entries); differing > 0 {
			s.rejectWithAdvice(
				user.line, "the KafkaUser %q is defined twice with different ACLs (also %s): keep one definition",
				shorten(key.name), first.relativeTo(s.name),
			)
		}
	} else {
		s.set.users[key] = user
	}
	if len(user.entries) == 0 {
		return
	}
	s.set.firstUser = cmp.Or(s.set.firstUser, user.location)
	s.set.labels.add(user.line, key.cluster)
	s.set.namespaces.add(user.line, key.namespace)
	if key.cluster == "" && s.set.firstUnlabelled.line == 0 {
		s.set.firstUnlabelled = user.location
	}
}

// principal returns User:CN=name for a user that authenticates with a certificate, and User:name otherwise
// (KafkaUserModel.getUserName).
func (s *strimziReader) principal(name string, authentication *yaml.Node) string {
	if isNull(authentication) {
		return "User:" + name
	}
	switch kind := s.text("authentication: type", s.mapping("authentication", authentication).values["type"], ""); kind {
	case "tls", "tls-external":
		return "User:CN=" + name
	case "scram-sha-512":
	default:
		s.reject(authentication.Line, "authentication: unknown type %q: one of tls, tls-external, scram-sha-512",
			shorten(kind))
	}
	return "User:" + name
}

func (s *strimziReader) readAuthorization(principal string, n *yaml.Node) {
	if isNull(n) {
		return
	}
	fields := s.mapping("authorization", n)
	s.checkFields("authorization", fields, "type", "acls")
	if kind := s.text("authorization: type", fields.values["type"], ""); kind != "simple" {
		s.reject(n.Line, "authorization: unknown type %q: only simple has ACLs", shorten(kind))
		return
	}
	for _, rule := range s.list("acls", fields.values["acls"]) {
		s.readRule(principal, rule)
	}
}

// readRule reads one item of spec.authorization.acls, and adds an ACL for each of its operations.
func (s *strimziReader) readRule(principal string, n *yaml.Node) {
	fields := s.mapping("acl", n)
	s.rejectUnknownKeys("acl", fields, "type", "resource", "host", "operation", "operations")
	if isNull(fields.values["resource"]) {
		s.reject(n.Line, "acl: want a resource")
		return
	}
	resource := s.mapping("resource", fields.values["resource"])
	s.rejectUnknownKeys("resource", resource, "type", "name", "patternType")
	r := rawACL{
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
	if single := fields.values["operation"]; !isNull(single) {
		operations = slices.Concat([]*yaml.Node{single}, operations)
	}
	if len(operations) == 0 {
		s.reject(n.Line, "acl: want operations")
	}
	for _, op := range operations {
		r.operation = s.text("operations", op, "")
		s.addACL(n.Line, r)
	}
}
