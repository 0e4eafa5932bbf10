package aclfile

import (
	"bytes"
	"encoding/json"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// kafkaACL is the attributes of a kafka_acl resource of the provider Mongey/kafka.
type kafkaACL struct {
	Host       string `json:"acl_host"`
	Operation  string `json:"acl_operation"`
	Permission string `json:"acl_permission_type"`
	Principal  string `json:"acl_principal"`
	ID         string `json:"id"`
	Name       string `json:"resource_name"`
	Pattern    string `json:"resource_pattern_type_filter"`
	Type       string `json:"resource_type"`
}

// confluentACL is the attributes of a confluent_kafka_acl resource of the provider confluentinc/confluent.
type confluentACL struct {
	Type       string `json:"resource_type"`
	Name       string `json:"resource_name"`
	Pattern    string `json:"pattern_type"`
	Principal  string `json:"principal"`
	Host       string `json:"host"`
	Operation  string `json:"operation"`
	Permission string `json:"permission"`
	ID         string `json:"id"` // the cluster's ID, a slash, and the ACL
	Cluster    []struct {
		ID string `json:"id"`
	} `json:"kafka_cluster"`
}

const pullState = "save the state with `terraform state pull > acls.tfstate` and use that file"

// stateReader reads the ACL resources of a Terraform state.
type stateReader struct {
	*reading

	lines     lines
	providers origins
	shown     bool // the output of terraform show -json, which has a resource for each instance
}

func (p *reading) terraform(text []byte) {
	s := &stateReader{reading: p, lines: lines{text: text}}
	version, seen := "", false
	s.syntax(members(text, 0, func(key string, part []byte, start int) {
		switch key {
		case "version":
			version = string(part)
		case "resources":
			seen = true
			s.syntax(elements(part, start, s.resource))
		case "values": // terraform show -json
			s.shown = true
			s.member(part, start, "root_module", func(module []byte, start int) { s.module(module, start, 0) })
		}
	}))
	switch {
	case len(p.problems) > 0:
	case !s.shown && (version != "4" || !seen):
		p.refuse(1, "not a Terraform state of version 4 with a list of resources (version is %q): %s, or %s", shorten(version), pullState, listInstead)
	case s.set.stateClusters.several():
		p.refuse(s.set.stateClusters.line, "the state has ACLs of several Kafka clusters: %s. Keep the resources of one cluster in a copy of the state", &s.set.stateClusters)
	case s.providers.several():
		p.warn(s.providers.line, "the ACLs of several providers are read as those of one cluster: %s", &s.providers)
	}
}

// module reads a module of terraform show -json and its child modules.
func (s *stateReader) module(module []byte, start, depth int) {
	const deepest = 32
	if depth > deepest {
		s.refuse(s.lines.of(start), "modules are nested more than %d deep: %s", deepest, pullState)
		return
	}
	s.syntax(members(module, start, func(key string, part []byte, start int) {
		switch key {
		case "resources":
			s.syntax(elements(part, start, s.resource))
		case "child_modules":
			s.syntax(elements(part, start, func(child []byte, start int) { s.module(child, start, depth+1) }))
		case "address":
		default:
			s.refuse(s.lines.of(start), "a module has the unknown field %q: %s", shorten(key), pullState)
		}
	}))
}

func (s *stateReader) syntax(err *syntaxError) {
	if err != nil {
		s.problem(s.lines.of(err.at), "%v", err)
	}
}

func (s *stateReader) resource(resource []byte, start int) {
	if s.stopped() {
		return
	}
	line := s.lines.of(start)
	var kind struct {
		Type     string `json:"type"`
		Mode     string `json:"mode"`
		Provider string `json:"provider"`
	}
	if err := json.Unmarshal(resource, &kind); err != nil {
		s.problem(line, "%v", err)
		return
	}
	switch {
	case kind.Mode == "data":
	case kind.Type == "kafka_acl":
		s.providers.add(line, kind.Provider)
		s.instances(resource, start, s.kafkaACL)
	case kind.Type == "confluent_kafka_acl":
		s.providers.add(line, kind.Provider)
		s.instances(resource, start, s.confluentACL)
	default:
		s.otherResource(line, kind.Type, resource)
	}
}

// otherResource refuses or reports resources that give permissions in Kafka in a way that is not read.
func (s *stateReader) otherResource(line int, kind string, resource []byte) {
	has := func(words ...string) bool {
		return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(strings.ToLower(kind), word) })
	}
	ofKafka := has("kafka", "confluent", "redpanda", "msk") && !has("schema_registry")
	switch {
	case kind == "":
		s.problem(line, "a resource has no type")
	case ofKafka && has("_acl"), has("manifest") && bytes.Contains(resource, []byte("KafkaUser")):
		if s.once(kind) {
			s.refuse(line, "the ACLs in %q resources cannot be read (supported: kafka_acl, confluent_kafka_acl): %s", shorten(kind), listInstead)
		}
	case ofKafka && (has("role_binding") || bytes.Contains(resource, []byte(`"permission`))):
		if s.once(kind) {
			s.omit(line, "%q resources are left out: they are not Kafka ACLs, but may give more permissions", shorten(kind))
		}
	}
}

// instances calls read with the attributes of each instance of a resource.
func (s *stateReader) instances(resource []byte, start int, read func(line int, attributes []byte)) {
	if s.shown {
		s.member(resource, start, "values", func(attributes []byte, start int) { read(s.lines.of(start), attributes) })
		return
	}
	s.member(resource, start, "instances", func(list []byte, start int) {
		s.syntax(elements(list, start, func(instance []byte, start int) {
			s.member(instance, start, "attributes", func(attributes []byte, start int) { read(s.lines.of(start), attributes) })
		}))
	})
}

// member calls f with a member that an object must have.
func (s *stateReader) member(object []byte, start int, name string, f func([]byte, int)) {
	if s.stopped() {
		return
	}
	line, found := s.lines.of(start), false
	s.syntax(members(object, start, func(key string, part []byte, start int) {
		if key == name {
			found = true
			f(part, start)
		}
	}))
	if !found {
		s.refuse(line, "a resource or module has no %q: run `terraform refresh` and pull the state again", name)
	}
}

func (s *stateReader) confluentACL(line int, attributes []byte) {
	var a confluentACL
	if err := json.Unmarshal(attributes, &a); err != nil {
		s.problem(line, "%v", err)
		return
	}
	if len(a.Cluster) > 0 {
		s.set.stateClusters.add(line, a.Cluster[0].ID)
	} else if cluster, _, ok := strings.Cut(a.ID, "/"); ok {
		s.set.stateClusters.add(line, cluster)
	}
	s.add(line, row{a.Type, a.Name, a.Pattern, a.Principal, a.Host, a.Operation, a.Permission})
}

func (s *stateReader) kafkaACL(line int, attributes []byte) {
	var a kafkaACL
	if err := json.Unmarshal(attributes, &a); err != nil {
		s.problem(line, "%v", err)
		return
	}
	r := row{a.Type, a.Name, a.Pattern, a.Principal, a.Host, a.Operation, a.Permission}
	if r.principal == "" && r.name == "" { // imported and not yet refreshed
		var ok bool
		if r, ok = parseID(a.ID); !ok {
			s.problem(line, "has no attributes, and its id %q does not name one ACL", shorten(a.ID))
			return
		}
	}
	if r.patternType == "" {
		r.patternType = "Literal" // the provider's default
	}
	s.add(line, r)
}

// parseID reads principal|host|operation|permission|type|name|pattern. A principal and a name may have pipes too, so it is
// the place of three words that tells; where two places would do, it is nothing.
func parseID(id string) (row, bool) {
	words := strings.Split(id, "|")
	var found []row
	for i := 1; i+5 < len(words); i++ {
		r := row{
			principal: strings.Join(words[:i], "|"), host: words[i], operation: words[i+1], permission: words[i+2],
			resourceType: words[i+3], name: strings.Join(words[i+4:len(words)-1], "|"), patternType: words[len(words)-1],
		}
		if _, problems := r.binding(); problems == nil {
			found = append(found, r)
		}
		if len(found) > 1 || i > 1000 {
			return row{}, false
		}
	}
	if len(found) == 0 {
		return row{}, false
	}
	return found[0], true
}

func tfType(t acl.ResourceType) string {
	if t == acl.TransactionalID {
		return "TransactionalID"
	}
	return camel(t.String())
}

// unkeptByTerraform knows the words of the provider.
func unkeptByTerraform(b acl.Binding) string {
	switch {
	case !slices.Contains(commonTypes(), b.Type) && b.Type != acl.DelegationToken:
		return "the provider has no resource type " + b.Type.String()
	case b.Operation > acl.IdempotentWrite:
		return "the provider has no operation " + b.Operation.String()
	}
	return ""
}

func writeTerraform(w io.Writer, rules []acl.Binding) error {
	type instance struct {
		SchemaVersion int      `json:"schema_version"`
		Attributes    kafkaACL `json:"attributes"`
	}
	type resource struct {
		Mode      string     `json:"mode"`
		Type      string     `json:"type"`
		Name      string     `json:"name"`
		Provider  string     `json:"provider"`
		Instances []instance `json:"instances"`
	}
	all := make([]resource, 0, len(rules))
	for i, b := range rules {
		a := kafkaACL{
			Host: b.Host, Operation: camel(b.Operation.String()), Permission: camel(b.Permission.String()), Principal: b.Principal,
			Name: b.Name, Pattern: camel(b.Kind.String()), Type: tfType(b.Type),
		}
		a.ID = strings.Join([]string{a.Principal, a.Host, a.Operation, a.Permission, a.Type, a.Name, a.Pattern}, "|")
		all = append(all, resource{"managed", "kafka_acl", "rule_" + strconv.Itoa(i+1), `provider["registry.terraform.io/mongey/kafka"]`, []instance{{1, a}}})
	}
	return encode(w, map[string]any{"version": 4, "terraform_version": "1.5.0", "serial": 1, "lineage": "", "outputs": map[string]any{}, "resources": all}, "  ")
}
