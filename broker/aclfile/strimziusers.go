package aclfile

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// KafkaUsers holds what Strimzi files have besides ACLs. Strimzi removes whatever an applied KafkaUser lacks, such as its
// credentials and quotas, so [Export] writes these fields back. The zero value is empty.
type KafkaUsers struct {
	users  []*keptUser
	others []place // where each file has its first resource of another kind
}

type place struct {
	file string
	line int
}

func (p place) String() string { return fmt.Sprint(p.file, ":", p.line) }

// Add appends the users of another file. other may be nil.
func (k *KafkaUsers) Add(other *KafkaUsers) {
	if other != nil {
		k.users, k.others = append(k.users, other.users...), append(k.others, other.others...)
	}
}

// CheckReplace returns an error if an export in a format would lose more than layout by replacing files. replaced is given the
// names with which the files were loaded.
func (k *KafkaUsers) CheckReplace(to Format, replaced func(file string) bool) error {
	for _, at := range k.others {
		if replaced(at.file) {
			return fmt.Errorf("%s: resources other than KafkaUsers would be lost", at)
		}
	}
	_, lost := k.split()
	if to != Strimzi {
		lost = slices.DeleteFunc(slices.Clone(k.users), (*keptUser).hasOnlyNameAndACLs)
	}
	for _, u := range slices.CompactFunc(lost, func(a, b *keptUser) bool { return a.place.file == b.place.file }) {
		if replaced(u.place.file) {
			return fmt.Errorf("%s: the metadata, authentication and quotas of the KafkaUser %q would be lost", u.place, shorten(u.name))
		}
	}
	return nil
}

// originsOf returns the clusters and namespaces of users.
func originsOf(users []*keptUser) (clusters, namespaces origins) {
	for _, u := range users {
		clusters.add(0, u.cluster)
		namespaces.add(0, u.namespace)
	}
	return clusters, namespaces
}

// split separates the users that are written from those without ACLs that belong to another cluster or namespace.
func (k *KafkaUsers) split() (written, foreign []*keptUser) {
	clusters, namespaces := originsOf(k.users)
	ownClusters, ownNamespaces := originsOf(slices.DeleteFunc(slices.Clone(k.users), func(u *keptUser) bool { return !u.hasACLs }))
	outside := func(name string, all, own origins) bool {
		return name != "" && all.several() && !slices.Contains(own.names, name)
	}
	for _, u := range k.users {
		if !u.hasACLs && (outside(u.cluster, clusters, ownClusters) || outside(u.namespace, namespaces, ownNamespaces)) {
			foreign = append(foreign, u)
		} else {
			written = append(written, u)
		}
	}
	return written, foreign
}

// Covers reports whether the principal of every ACL has a KafkaUser.
func (k *KafkaUsers) Covers(rules []acl.Binding) bool { return len(k.lacking(rules)) == 0 }

// lacking returns the principals of ACLs that have no KafkaUser.
func (k *KafkaUsers) lacking(rules []acl.Binding) []string {
	has := map[string]bool{}
	written, _ := k.split()
	for _, u := range written {
		has[u.principal] = true
	}
	principals, _ := grouped(rules, func(b acl.Binding) string { return b.Principal })
	return slices.DeleteFunc(principals, func(p string) bool { return has[p] })
}

// warnings say what applying an export would remove.
func (k *KafkaUsers) warnings(rules []acl.Binding) (warnings []string) {
	if lacking := k.lacking(rules); len(lacking) > 0 {
		var names origins
		for _, principal := range lacking {
			names.add(0, principal)
		}
		warnings = append(warnings, fmt.Sprintf("the input has no KafkaUser for %s, so only their ACLs are known. Applied to existing users, the output "+
			"makes Strimzi delete their SCRAM credentials, Secrets, quotas and other ACLs. To keep those, give the output of "+
			"`kubectl get kafkausers -o yaml` as a further input file. With --bootstrap-server, first export the cluster's ACLs to a "+
			"file with --to jsonl", &names))
	}
	if _, foreign := k.split(); len(foreign) > 0 {
		var names origins
		for _, u := range foreign {
			names.add(0, u.name)
		}
		warnings = append(warnings, fmt.Sprintf("%s: the KafkaUsers belong to several Kafka clusters or namespaces, so these without ACLs are not "+
			"written: %s. %s", foreign[0].place, &names, selectOne))
	}
	for _, at := range k.others {
		warnings = append(warnings, at.String()+": resources other than KafkaUsers are not written: keep them before you replace this file")
	}
	return warnings
}

// lastApplied is the annotation in which kubectl repeats a resource. It has the old ACLs, so it is never written.
const lastApplied = "kubectl.kubernetes.io/last-applied-configuration"

// keptUser is a KafkaUser as it was read.
type keptUser struct {
	userKey

	place                  place
	principal, apiVersion  string
	metadata, spec         mapping // without the ACLs and what Kubernetes sets
	authorization, hasACLs bool

	packedMetadata, packedSpec packedNode // replace metadata and spec after pack
}

// pack frees the YAML trees of a user. They must have no aliases.
func (u *keptUser) pack() {
	if annotations := u.metadata.values["annotations"]; annotations != nil && annotations.Kind == yaml.MappingNode {
		for pair := range slices.Chunk(annotations.Content, 2) {
			if pair[0].Value == lastApplied {
				pair[1].Value = ""
			}
		}
	}
	u.packedMetadata = u.metadata.pack()
	u.packedSpec = u.spec.pack()
	u.metadata = mapping{}
	u.spec = mapping{}
}

// fields returns the metadata and the spec, whether or not the user is packed.
func (u *keptUser) fields() (metadata, spec mapping) {
	if u.packedMetadata == nil {
		return u.metadata, u.spec
	}
	return u.packedMetadata.unpackMapping(), u.packedSpec.unpackMapping()
}

func (u *keptUser) hasOnlyNameAndACLs() bool {
	metadata, spec := u.fields()
	return u.hasACLs && len(spec.keys) == 0 && len(metadata.keys) == 1
}

// without returns m without some of its keys.
func (m *mapping) without(names ...string) mapping {
	rest := mapping{slices.DeleteFunc(slices.Clone(m.keys), func(key *yaml.Node) bool { return slices.Contains(names, key.Value) }), maps.Clone(m.values)}
	maps.DeleteFunc(rest.values, func(name string, _ *yaml.Node) bool { return slices.Contains(names, name) })
	return rest
}

// headers returns the YAML of each user up to its ACLs, by principal, and the principals in the order of the files.
func (k *KafkaUsers) headers(rules []acl.Binding, o Options) (principals []string, of map[string]string, err error) {
	_, acls := grouped(rules, func(b acl.Binding) string { return b.Principal })
	written, _ := k.split()
	if clusters, namespaces := originsOf(written); o.StrimziCluster != "" && (clusters.several() || namespaces.several()) {
		return nil, nil, fmt.Errorf("the KafkaUsers belong to several Kafka clusters or namespaces, and the label %s=%s would move them to one. %s",
			clusterLabel, o.StrimziCluster, selectOne)
	}
	of = map[string]string{}
	first, c := map[string]*keptUser{}, copier{yamlReader: yamlReader{reading: &reading{name: "a KafkaUser"}}}
	for _, u := range written {
		var text strings.Builder
		encoder := yaml.NewEncoder(&text)
		encoder.SetIndent(2)
		document := c.user(u, o, len(acls[u.principal]) > 0)
		if c.stopped() || len(c.problems) > 0 {
			return nil, nil, fmt.Errorf("%s: the fields of the KafkaUser cannot be kept: %w", u.place, cmp.Or(c.fatal, append(c.problems, nil)[0]))
		}
		if err = cmp.Or(encoder.Encode(document), encoder.Close()); err != nil {
			return nil, nil, fmt.Errorf("%s: write the KafkaUser: %w", u.place, err)
		}
		if earlier := first[u.name]; earlier == nil {
			first[u.name], of[u.principal], principals = u, text.String(), append(principals, u.principal)
		} else if !sameYAML(of[earlier.principal], text.String()) {
			return nil, nil, fmt.Errorf("%s: the KafkaUser %q differs from that at %s in more than its ACLs: keep one of them", u.place, shorten(u.name), earlier.place)
		}
	}
	for _, principal := range k.lacking(rules) {
		if u := first[strings.TrimPrefix(strings.TrimPrefix(principal, "User:"), "CN=")]; u != nil {
			return nil, nil, fmt.Errorf("%s: the KafkaUser %q is %q by its authentication, so it cannot have the ACLs of %q", u.place, u.name, u.principal, principal)
		}
	}
	return principals, of, nil
}

func sameYAML(a, b string) bool {
	var x, y any
	return yaml.Unmarshal([]byte(a), &x) == nil && yaml.Unmarshal([]byte(b), &y) == nil && reflect.DeepEqual(x, y)
}

// copier copies YAML nodes without anchors and aliases, whose targets may not be written.
type copier struct {
	yamlReader

	bytes int // about those of the copies
}

// user builds a KafkaUser. Its last field is spec.authorization.type, if it has ACLs.
func (c *copier) user(u *keptUser, o Options, hasACLs bool) *yaml.Node {
	keptMetadata, keptSpec := u.fields()
	metadata := c.members(keptMetadata, 0)
	spec := c.members(keptSpec, 0)
	if o.StrimziCluster != "" {
		old := c.mapping("labels", keptMetadata.values["labels"])
		labels := c.members(old.without(clusterLabel), 0)
		put(labels, clusterLabel, &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: o.StrimziCluster})
		metadata = put(c.members(keptMetadata.without("labels"), 0), "labels", labels)
	}
	if hasACLs || u.authorization {
		put(spec, "authorization", put(&yaml.Node{Kind: yaml.MappingNode}, "type", plain("simple")))
	}
	version := u.apiVersion
	if o.StrimziAPIVersion != "" || version == "" {
		version = "kafka.strimzi.io/" + cmp.Or(o.StrimziAPIVersion, StrimziV1Beta2)
	}
	document := put(put(&yaml.Node{Kind: yaml.MappingNode}, "apiVersion", plain(version)), "kind", plain("KafkaUser"))
	return put(put(document, "metadata", metadata), "spec", spec)
}

func plain(text string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: text} }

func put(to *yaml.Node, key string, value *yaml.Node) *yaml.Node {
	to.Content = append(to.Content, plain(key), value)
	return to
}

func (c *copier) members(m mapping, depth int) *yaml.Node {
	out := &yaml.Node{Kind: yaml.MappingNode}
	for _, key := range m.keys {
		if key.Value != lastApplied {
			out.Content = append(out.Content, c.copy(key, depth+1), c.copy(m.values[key.Value], depth+1))
		}
	}
	return out
}

func (c *copier) copy(n *yaml.Node, depth int) *yaml.Node {
	const perNode = 16
	if n = c.visit(n); n == nil {
		return nil
	}
	c.bytes += perNode + len(n.Value)
	switch {
	case c.bytes > MaxYAMLBytes || depth > maxYAMLDepth:
		c.fatal = fmt.Errorf("they expand to more than %d MiB or %d levels", MaxYAMLBytes>>20, maxYAMLDepth)
	case n.Kind == yaml.MappingNode:
		return c.members(c.mapping("field", n), depth)
	}
	out := &yaml.Node{Kind: n.Kind, Value: n.Value, Style: n.Style &^ yaml.FlowStyle}
	if n.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 {
		out.Style = yaml.DoubleQuotedStyle // the encoder does not keep all white space of a block
	}
	if n.Style&yaml.TaggedStyle != 0 {
		out.Tag = n.Tag
	}
	for _, item := range n.Content {
		out.Content = append(out.Content, c.copy(item, depth+1))
	}
	return out
}
