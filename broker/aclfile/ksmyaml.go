package aclfile

import (
	"bufio"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// ksmSection is the key under which a user's resources of a type are listed; empty if the format lacks the type.
func ksmSection(t acl.ResourceType) string {
	if !slices.Contains(commonTypes(), t) {
		return ""
	}
	return strings.ToLower(t.String()) + "s"
}

// ksmYAML reads the YAML file of kafka-security-manager as its YamlAclParser does: users, sections, resources, permissions.
func (p *reading) ksmYAML(text []byte) {
	y := &yamlReader{reading: p}
	y.documents(text, func(root *yaml.Node) {
		if !p.once("document") {
			p.problem(root.Line, "a second YAML document: kafka-security-manager reads only one")
			return
		}
		file := y.mapping("the file", root)
		y.only("the file", file, "users")
		users := y.mapping("users", file.values["users"])
		for _, name := range users.keys {
			y.ksmUser(name.Value, users.values[name.Value])
		}
	})
}

func (y *yamlReader) ksmUser(name string, n *yaml.Node) {
	what := "user " + strconv.Quote(shorten(name))
	sections := y.mapping(what, n)
	y.only(what, sections, "topics", "groups", "transactional_ids", "clusters")
	for _, t := range commonTypes() {
		resources := y.mapping(ksmSection(t), sections.values[ksmSection(t)])
		for _, key := range resources.keys {
			r := row{principal: "User:" + name, resourceType: t.String(), name: strings.TrimSpace(key.Value), patternType: "LITERAL"}
			if prefix, ok := strings.CutSuffix(r.name, "*"); ok && prefix != "" {
				r.name, r.patternType = prefix, "PREFIXED"
			}
			if t == acl.Cluster && r.name == acl.AnyName { // the same decisions, under the only name that Kafka's API accepts
				r.name = acl.ClusterName
			}
			for _, item := range y.list(strconv.Quote(shorten(key.Value)), resources.values[key.Value]) {
				y.ksmPermission(item.Line, r, y.text("permission", item, ""))
			}
		}
	}
}

// ksmPermission adds the ACLs that one list item stands for.
func (p *reading) ksmPermission(line int, r row, text string) {
	r.permission, r.host = "ALLOW", acl.AnyHost
	allow := func(operations ...string) {
		for _, op := range operations {
			r.operation = op
			p.add(line, r)
		}
	}
	topic := r.resourceType == acl.Topic.String()
	switch parts := strings.Split(text, ","); {
	case len(parts) == 3:
		r.operation, r.permission, r.host = parts[0], parts[1], parts[2]
		p.add(line, r)
	case len(parts) != 1:
		p.problem(line, "invalid permission %q: want an operation, or operation,permission,host (example: Read,Deny,10.0.0.1)", shorten(text))
	case topic && strings.EqualFold(text, "Consume"):
		allow("READ", "DESCRIBE")
	case topic && strings.EqualFold(text, "Produce"):
		allow("WRITE", "DESCRIBE", "CREATE")
		if p.once("produce " + r.principal) {
			r.resourceType, r.name, r.patternType = acl.Cluster.String(), acl.ClusterName, "LITERAL"
			allow("CREATE")
		}
		if p.once("produce") {
			p.warn(line, "Produce also allows CREATE on the cluster: kafka-security-manager names that resource *, and it is read as %s", acl.ClusterName)
		}
	default:
		allow(text)
	}
}

// longestYAMLKey is the longest key, quotes included, that YAML parsers accept before a colon.
const longestYAMLKey = 1024

func unkeptByKSMYAML(b acl.Binding) string {
	switch {
	case !strings.HasPrefix(b.Principal, "User:"):
		return "its principals are of type User"
	case ksmSection(b.Type) == "":
		return "it has no resource type " + b.Type.String()
	case b.Kind == acl.Literal && b.Name != acl.AnyName && strings.HasSuffix(b.Name, "*"):
		return "a name that ends with * is a prefix there"
	case b.Name != strings.TrimSpace(b.Name):
		return "it removes spaces around a name"
	case strings.Contains(b.Host, ","):
		return "a host cannot contain a comma there"
	case max(len(strconv.Quote(b.Name)), len(strconv.Quote(b.Principal))) >= longestYAMLKey:
		return "its name is too long for a YAML key"
	}
	return ""
}

func writeKSMYAML(w io.Writer, rules []acl.Binding) error {
	out := bufio.NewWriter(w)
	users, ofUser := grouped(rules, func(b acl.Binding) string { return b.Principal })
	if len(users) == 0 {
		fmt.Fprintln(out, "users: {}")
	} else {
		fmt.Fprintln(out, "users:")
	}
	for _, user := range users {
		fmt.Fprintf(out, "  %q:\n", strings.TrimPrefix(user, "User:"))
		types, ofType := grouped(ofUser[user], func(b acl.Binding) acl.ResourceType { return b.Type })
		for _, t := range types {
			fmt.Fprintf(out, "    %s:\n", ksmSection(t))
			patterns, ofPattern := grouped(ofType[t], func(b acl.Binding) acl.Pattern { return b.Pattern })
			for _, pattern := range patterns {
				name := pattern.Name
				if pattern.Kind == acl.Prefixed {
					name += "*"
				}
				fmt.Fprintf(out, "      %q:\n", name)
				for _, b := range ofPattern[pattern] {
					fmt.Fprintf(out, "        - %q\n", camel(b.Operation.String())+","+camel(b.Permission.String())+","+b.Host)
				}
			}
		}
	}
	return out.Flush()
}
