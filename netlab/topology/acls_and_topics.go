package topology

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// Limits of topics, ACLs and expectations in a lab file.
const (
	maxPartitions = 1000
	maxTextField  = 4096 // the maximum length in bytes of a value such as a principal, host or resource name
)

// clusterResourceName is the fixed name of Kafka's CLUSTER resource.
const clusterResourceName = "kafka-cluster"

// operationsByResourceType returns the operations that apply to each resource type, as in Kafka's AclEntry.
func operationsByResourceType() map[string][]string {
	return map[string][]string{
		"TOPIC": {
			"READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "DESCRIBE_CONFIGS", "ALTER_CONFIGS",
		},
		"GROUP": {"READ", "DELETE", "DESCRIBE", "DESCRIBE_CONFIGS", "ALTER_CONFIGS"},
		"CLUSTER": {
			"CREATE", "ALTER", "DESCRIBE", "CLUSTER_ACTION", "DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE",
		},
		"TRANSACTIONAL_ID": {"WRITE", "DESCRIBE", "TWO_PHASE_COMMIT"},
		"DELEGATION_TOKEN": {"DESCRIBE"},
		"USER":             {"CREATE_TOKENS", "DESCRIBE_TOKENS"},
	}
}

func resourceTypes() []string { return slices.Sorted(maps.Keys(operationsByResourceType())) }

// allOperations returns the operations of all resource types, and ALL, sorted.
func allOperations() []string {
	names := []string{"ALL"}
	for _, operations := range operationsByResourceType() {
		names = append(names, operations...)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// matchEnum returns the one of validValues that equals text, ignoring case, underscores and hyphens.
func matchEnum(text string, validValues []string) (string, bool) {
	stripSeparators := func(s string) string { return strings.ReplaceAll(strings.ReplaceAll(s, "_", ""), "-", "") }
	text = stripSeparators(text)
	for _, k := range validValues {
		if strings.EqualFold(text, stripSeparators(k)) {
			return k, true
		}
	}
	return "", false
}

// resolveTopics validates the entries under the "topics" key, and returns the topics sorted by name. A topic has one
// partition by default.
func (r *resolver) resolveTopics(f *File) []Topic {
	var topics []Topic
	partitions := 0
	for _, name := range naturalKeys(f.Topics) {
		path, t := "topics."+name, f.Topics[name]
		if kafkaconfig.CheckTopicName(name) != "" {
			r.errorAt(path, "topic %.300q: want at most %d letters, digits and . _ -", name, kafkaconfig.MaxTopicName)
		}
		if t.Partitions < 0 || t.Partitions > maxPartitions {
			r.errorAt(path+".partitions", "partitions is %d: want 1 to %d", t.Partitions, maxPartitions)
		} else {
			partitions += max(t.Partitions, 1)
		}
		if t.CleanupPolicy != "" && t.CleanupPolicy != "delete" {
			r.errorAt(path+".cleanup-policy", "cleanup-policy is %.40q: want delete, or no key", t.CleanupPolicy)
		}
		topics = append(topics, Topic{Name: name, Partitions: max(t.Partitions, 1), CleanupPolicy: t.CleanupPolicy})
	}
	if partitions > maxTotalPartitions {
		r.errorAt("topics", "the topics have %d partitions: want at most %d in all", partitions, maxTotalPartitions)
	}
	return topics
}

// itemPositions returns the positions of the n items of the list at key.
func (r *resolver) itemPositions(key string, n int) []Position {
	var positions []Position
	for i := range n {
		positions = append(positions, r.position(fmt.Sprintf("%s[%d]", key, i)))
	}
	return positions
}

// resolveACLs validates the list of ACLs at key, such as "acls". The defaults are the host *, ALLOW and LITERAL.
func (r *resolver) resolveACLs(key string, fileACLs []FileACL) []ACL {
	var acls []ACL
	for i := range fileACLs {
		path, fileACL := fmt.Sprintf("%s[%d]", key, i), &fileACLs[i]
		acl := ACL{Principal: fileACL.Principal, Host: fileACL.Host, Permission: "ALLOW", Pattern: "LITERAL"}
		r.checkPrincipal(path, fileACL.Principal)
		if fileACL.Host == "" {
			acl.Host = "*"
		}
		r.checkLength(path+".host", "host", fileACL.Host)
		acl.Resource = r.parseResource(path, fileACL.Resource)
		acl.Operation = r.requireEnum(path, "operation", fileACL.Operation, allOperations())
		if fileACL.Permission != "" {
			acl.Permission = r.requireEnum(path, "permission", fileACL.Permission, []string{"ALLOW", "DENY"})
		}
		if fileACL.Pattern != "" {
			acl.Pattern = r.requireEnum(path, "pattern", fileACL.Pattern, []string{"LITERAL", "PREFIXED"})
		}
		acls = append(acls, acl)
	}
	return acls
}

// resolveExpectations resolves the entries under the "expect" key, followed by those of the file that "expect-file"
// names.
func (r *resolver) resolveExpectations(f *File, lab *Lab) []Expectation {
	var expectations []Expectation
	for i := range f.Expect {
		path := fmt.Sprintf("expect[%d]", i)
		expectation := r.resolveExpectation(path, &f.Expect[i], f, lab)
		expectation.Line = r.positions[path].line
		expectations = append(expectations, expectation)
	}
	file := r.resolveSideFile("expect-file", f.ExpectFile)
	readJSONLines(r, "expect-file", file, maxExpectLines, func(lineResolver *resolver, line int, e *FileExpectation) {
		expectation := lineResolver.resolveExpectation("", e, f, lab)
		expectation.File, expectation.Line = file, line
		expectations = append(expectations, expectation)
	})
	return expectations
}

// resolveExpectation validates e, the expected authorization decisions at path, against the ACLs of f and the subnets
// and listeners of lab.
func (r *resolver) resolveExpectation(path string, e *FileExpectation, f *File, lab *Lab) Expectation {
	r.checkPrincipal(path, e.Principal)
	expectation := Expectation{Principal: e.Principal, Resource: r.parseResource(path, e.Resource)}
	expectation.From = r.parseClientAddress(path, e.From, lab)
	expectation.Listener = r.resolveListenerName(path, e.Listener, lab)
	expectation.Operations = r.resolveExpectedOperations(path, f, e, expectation.Resource.Type)
	return expectation
}

// parseClientAddress parses the "from" key of an expectation, and checks that the address is in one of the lab's
// subnets.
func (r *resolver) parseClientAddress(path, text string, lab *Lab) netip.Addr {
	if text == "" {
		r.errorAt(path, "from is missing: want the client's address")
		return netip.Addr{}
	}
	a, err := netip.ParseAddr(text)
	if err != nil || a.Zone() != "" {
		r.errorAt(path+".from", "invalid IP address %q", text)
		return netip.Addr{}
	}
	for i := range lab.Subnets {
		if slices.ContainsFunc(lab.Subnets[i].Prefixes, func(p netip.Prefix) bool { return p.Contains(a) }) {
			return a
		}
	}
	r.errorAt(path+".from", "%s is in no subnet of the lab", text)
	return a
}

// resolveListenerName checks that some broker has a listener with this name, ignoring case, and returns the name as
// that broker spells it. It accepts an empty name.
func (r *resolver) resolveListenerName(path, name string, lab *Lab) string {
	if name == "" {
		return ""
	}
	var listenerNames []string
	for i := range lab.Nodes {
		for _, l := range lab.Nodes[i].Listeners {
			if strings.EqualFold(l.Name, name) {
				return l.Name
			}
			listenerNames = append(listenerNames, l.Name)
		}
	}
	r.errorAt(path+".listener", "no broker has a listener %q%s", name, suggest(name, listenerNames))
	return name
}

// resolveExpectedOperations resolves the "operations" key of an expectation, sorted by key. Each value is "allow" or
// "deny", optionally followed by the number of the ACL that should decide. Invalid entries are reported and left out.
func (r *resolver) resolveExpectedOperations(
	path string, f *File, e *FileExpectation, resourceType string,
) []ExpectedOperation {
	if len(e.Operations) == 0 {
		r.errorAt(path, "operations is missing: want allow or deny for each operation, such as {READ: allow}")
	}
	validOperations, knownType := operationsByResourceType()[resourceType]
	if !knownType {
		validOperations = allOperations()
	}
	var operations []ExpectedOperation
	for _, name := range slices.Sorted(maps.Keys(e.Operations)) {
		keyPath, text := path+".operations."+name, string(e.Operations[name])
		operation, ok := matchEnum(name, validOperations)
		if !ok {
			r.errorAt(keyPath, "%s has no operation %q%s",
				resourceType, name, suggest(strings.ToUpper(name), validOperations))
			continue
		}
		if slices.ContainsFunc(operations, func(o ExpectedOperation) bool { return o.Operation == operation }) {
			r.errorAt(keyPath, "the operation %s is repeated as %q: keep one", operation, name)
			continue
		}
		verdict, number, hasNumber := strings.Cut(strings.TrimSpace(text), " ")
		expected := ExpectedOperation{Operation: operation, Allow: strings.EqualFold(verdict, "allow")}
		if !expected.Allow && !strings.EqualFold(verdict, "deny") {
			r.errorAt(keyPath,
				"%.100q: want allow or deny, optionally with the number of the deciding ACL, such as allow 2", text)
			continue
		}
		if hasNumber {
			n, err := strconv.Atoi(strings.TrimSpace(number))
			if err != nil || n < 1 {
				r.errorAt(keyPath, "%.100q: %q is not the number of an ACL", text, number)
				continue
			}
			if n > len(f.ACLs) && f.ACLFile == "" {
				r.errorAt(keyPath, "%.100q: the last ACL is %d", text, len(f.ACLs))
				continue
			}
			expected.Rule = n
		}
		operations = append(operations, expected)
	}
	return operations
}

// checkPrincipal reports a principal that does not have the form TYPE:NAME.
func (r *resolver) checkPrincipal(path, text string) {
	switch kind, _, ok := strings.Cut(text, ":"); {
	case text == "":
		r.errorAt(path, "principal is missing: want TYPE:NAME, such as User:alice")
	case !ok || kind == "":
		r.errorAt(path+".principal", "principal %.100q: want TYPE:NAME, such as User:alice", text)
	}
	r.checkLength(path+".principal", "principal", text)
}

// checkLength reports a problem at path if text, the value of key, is longer than maxTextField bytes.
func (r *resolver) checkLength(path, key, text string) {
	if len(text) > maxTextField {
		r.errorAt(path, "%s has %d bytes: at most %d are allowed", key, len(text), maxTextField)
	}
}

// requireEnum returns the one of validValues that text, the value of a required key, matches. If the value is missing
// or unknown, it reports a problem and returns "".
func (r *resolver) requireEnum(path, key, text string, validValues []string) string {
	if text == "" {
		r.errorAt(path, "%s is missing: want one of %s", key, strings.Join(validValues, ", "))
		return ""
	}
	value, ok := matchEnum(text, validValues)
	if !ok {
		r.errorAt(path+"."+key, "unknown %s %.100q%s", key, text, suggest(strings.ToUpper(text), validValues))
	}
	return value
}

// parseResource parses a resource written as TYPE:NAME, or as "Cluster" without a name.
func (r *resolver) parseResource(path, text string) Resource {
	if text == "" {
		r.errorAt(path, "resource is missing: want TYPE:NAME, such as Topic:orders")
		return Resource{}
	}
	path += ".resource"
	typeText, name, hasName := strings.Cut(text, ":")
	resourceType, ok := matchEnum(typeText, resourceTypes())
	switch {
	case !ok:
		r.errorAt(path, "unknown resource type %.100q%s", typeText, suggest(strings.ToUpper(typeText), resourceTypes()))
	case resourceType == "CLUSTER" && !hasName:
		name = clusterResourceName
	case resourceType == "CLUSTER" && name != clusterResourceName && name != "*":
		r.errorAt(path, "the only name of the cluster is %s: write Cluster alone", clusterResourceName)
	case name == "":
		r.errorAt(path, "resource %q has no name: want TYPE:NAME, such as Topic:orders", text)
	}
	r.checkLength(path, "resource", text)
	return Resource{resourceType, name}
}
