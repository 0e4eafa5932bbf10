package serverconfig

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/internal/kafka/jaas"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kubefile"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

// Field is a value of a deployment that is no broker config.
type Field struct {
	Setting

	Kind FieldKind
	// Name is the end of the field's key. It lacks the names that the user gave to a listener, a pool or a network.
	Name string
}

// FieldKind says whether a field can hold a secret.
type FieldKind int

// The kinds of fields.
const (
	PlainField     FieldKind = iota // its schema allows only a choice, a name or an address
	ReferenceField                  // it names a Kubernetes secret, or an entry of one
	TextField                       // it is free text or unknown, as an annotation is
)

// The prefixes of the keys of [File.Fields]. Gates store them.
const (
	servicePrefix = "service."
	kafkaPrefix   = "spec.kafka."
	poolPrefix    = "KafkaNodePool."
)

// Fields returns what a gate records beside the Settings: the heap, the limit of descriptors, the number of brokers and
// the PLAIN users. A Compose service adds its ports, names, networks, volumes and memory limit. A Kafka resource adds its
// listeners, their service templates, authorization, quotas, storage and memory limit, except what Settings has.
func (f *File) Fields() map[string]*Field {
	all := maps.Collect(maps.All(f.fields))
	nofile := f.limitSetting(f.resources.Descriptors, strconv.FormatInt(f.resources.Descriptors.Value, 10))
	for key, s := range map[string]Setting{HeapKey: f.heap(), NofileKey: nofile, BrokersKey: f.brokers} {
		if s.Value != "" {
			all[key] = &Field{Setting: s}
		}
	}
	for key, s := range f.Settings {
		if listener, name, _ := kafkaconfig.SplitListener(key); name == "plain.sasl.jaas.config" {
			names := container.Placeholder
			if modules, err := jaas.Parse(withoutBareVariables(cmp.Or(s.Template, s.Value))); err == nil {
				names = strings.Join(slices.Sorted(maps.Keys(jaas.PlainUsers(modules))), ",")
			}
			all[strings.TrimSuffix("plain-users."+listener, ".")] = &Field{Setting: Setting{Value: names, Where: s.Where}}
		}
	}
	return all
}

// withoutBareVariables makes a JAAS config parse, whose passwords or further options are variables without quotes.
func withoutBareVariables(config string) string {
	return strings.NewReplacer("="+container.Placeholder, "=x", " "+container.Placeholder, "").Replace(config)
}

var fieldKey = regexp.MustCompile(`\A((service|spec\.kafka|KafkaNodePool)\.|plain-users|(heap|nofile|brokers)\z)`)

// IsFieldKey reports whether a key has the form of those of [File.Fields].
func IsFieldKey(key string) bool { return fieldKey.MatchString(key) }

var plainNetworkField = regexp.MustCompile(`\A[a-z_]+\z|\.(aliases|ipv[46]_address|link_local_ips)\z`)

func networkFields(s *container.Service) map[string]*Field {
	fields := map[string]*Field{}
	for path, v := range s.Network {
		field := &Field{
			Setting: Setting{Value: v.Value, Where: place(v), FromDotEnv: v.FromDotEnv, Template: v.Template},
			Name:    path[strings.LastIndex(path, ".")+1:],
		}
		if !plainNetworkField.MatchString(path) {
			field.Kind = TextField
		}
		fields[servicePrefix+path] = field
	}
	return fields
}

// These patterns match the path of a field below a listener, the authorization or a template.
var (
	// harmlessField changes nothing for clients.
	harmlessField = regexp.MustCompile(anyPath(`configuration\.(bootstrap|brokers\.\w+)\.labels`,
		`configuration\.(perBrokerLabelsTemplate|finalizers)`, `\w+Service\.metadata\.labels`))
	// sectionField only holds other fields, so an empty one is the same as none.
	sectionField = regexp.MustCompile(anyPath(`configuration(\.bootstrap)?`, `\w+Service(\.metadata)?`))
	// configField is among the settings, as Kafka's config.
	configField = regexp.MustCompile(anyPath(`name|port|tls|superUsers|authorizerClass`,
		`configuration\.(maxConnections|maxConnectionCreationRate)`))
	plainField = regexp.MustCompile(anyPath(`(authentication\.)?type`, `resources\.limits\.memory|roles|jvmOptions\.-Xmx|quotas\.(type|excludedPrincipals)`,
		`storage\.(volumes\.\d+\.)?(type|size|sizeLimit|class|kraftMetadata)`,
		`configuration\.(class|externalTrafficPolicy|loadBalancerSourceRanges|ipFamilyPolicy|ipFamilies)`,
		`configuration\.(preferredNodePortAddressType|hostTemplate|advertised(Host|Port)Template)`,
		`configuration\.(bootstrap|brokers\.\w+)\.(alternativeNames|host|advertisedHost|loadBalancerIP|externalIPs)`,
		`configuration\.parentRefs\.\d+\.(kind|group|name|namespace|sectionName)`,
		`networkPolicyPeers\.\d+\.ipBlock\.(cidr|except)`,
		`networkPolicyPeers\.\d+\.(pod|namespace)Selector\.(matchLabels\..+|matchExpressions\.\d+\.(key|operator|values))`))
	referenceField = regexp.MustCompile(anyPath(`(configuration\.brokerCertChainAndKey|authentication\.(clientSecret|secrets\.\d+)|` +
		`(authentication\.)?tlsTrustedCertificates\.\d+)\.(secretName|certificate|key)`))
)

func anyPath(patterns ...string) string { return `\A(` + strings.Join(patterns, "|") + `)\z` }

// Aliases can make a short document endless.
const (
	maxFieldNodes = 20_000
	maxFieldPath  = 1000 // bytes
)

// fieldReader collects the fields of a Kafka resource.
type fieldReader struct {
	strimzi

	found map[string]*Field
	nodes int // that were read
}

// strimziFields returns the [File.Fields] of a Kafka resource. Its node pools may have templates of their own. If a
// part cannot be read, the text of the whole file is the only field, so that any change of it shows.
func strimziFields(resource kubefile.Node, all nodePools) map[string]*Field {
	r := &fieldReader{found: map[string]*Field{}}
	resource = resource.Checked(&r.err)
	for _, l := range r.listenersOf(resource.Get("spec", "kafka", "listeners")) {
		r.read(kafkaPrefix+"listeners."+l.name+".", "", l.Node)
	}
	kafka := resource.Get("spec", "kafka")
	r.read(kafkaPrefix+"authorization.", "", kafka.Get("authorization"))
	r.read(kafkaPrefix, "quotas", kafka.Get("quotas"))
	r.readSizes(kafkaPrefix, kafka)
	r.readService(kafkaPrefix+"template.", "externalBootstrapService", kafka.Get("template"))
	hasSharedFields := r.readService(kafkaPrefix+"template.", "perPodService", kafka.Get("template"))
	for _, pool := range all.pools {
		prefix := poolPrefix + pool.Get("metadata", "name").Text() + "."
		r.readSizes(prefix, pool.Get("spec").Checked(&r.err))
		r.read(prefix, "roles", pool.Get("spec", "roles"))
		r.read(prefix, "jvmOptions.-Xmx", pool.Get("spec", "jvmOptions", "-Xmx")) // pools may differ
		prefix += "template."
		template := pool.Get("spec", "template").Checked(&r.err)
		if !template.IsMapping() {
			continue
		}
		hasOwnFields := r.readService(prefix, "perPodService", template)
		if hasSharedFields && !hasOwnFields { // a pool's template replaces the whole one of spec.kafka
			r.add(prefix, "perPodService", "{}", template)
		}
	}
	if r.err != nil {
		text, _ := yaml.Marshal(resource.YAML())
		for _, pool := range all.pools {
			more, _ := yaml.Marshal(pool.YAML())
			text = append(text, more...)
		}
		whole := &Field{Setting: Setting{Value: string(text), Where: resource.Place()}, Kind: ReferenceField}
		return map[string]*Field{kafkaPrefix + "unreadable": whole}
	}
	return r.found
}

// readSizes adds the storage and the memory limit of the brokers of a spec.
func (r *fieldReader) readSizes(prefix string, spec kubefile.Node) {
	r.read(prefix, "storage", spec.Get("storage"))
	r.read(prefix, "resources.limits.memory", spec.Get("resources", "limits", "memory"))
}

// readService adds the fields of a service in a template, and reports whether it has any.
func (r *fieldReader) readService(prefix, service string, template kubefile.Node) bool {
	before := len(r.found)
	r.read(prefix, service, template.Get(service))
	return len(r.found) > before
}

// read adds the fields at and below a node. Their keys are prefix and their paths.
func (r *fieldReader) read(prefix, path string, written kubefile.Node) {
	r.nodes++
	if r.nodes > maxFieldNodes || len(path) > maxFieldPath {
		r.problem(written, "too many fields")
	}
	n := written
	isLeftOut := !n.Exists() || harmlessField.MatchString(path) || configField.MatchString(path)
	if isLeftOut || r.err != nil {
		return
	}
	if text, isValue := r.valueText(n); isValue {
		isEmptySection := n.IsMapping() && sectionField.MatchString(path)
		if !isEmptySection {
			r.add(prefix, path, text, written)
		}
		return
	}
	children := r.children(n)
	for name := range children {
		r.read(prefix, strings.TrimPrefix(path+"."+name, "."), children[name])
	}
}

// valueText returns a scalar, a list of scalars or an empty mapping as text. An empty selector selects every pod.
func (r *fieldReader) valueText(n kubefile.Node) (text string, isValue bool) {
	switch {
	case n.IsScalar():
		return n.Value(), true
	case n.IsMapping():
		return "{}", len(r.children(n)) == 0
	case len(n.Items()) == 0:
		return "[]", true
	}
	var items []string
	for _, item := range n.Items() {
		scalar := item
		if !scalar.IsScalar() {
			return "", false
		}
		r.nodes++
		items = append(items, scalar.Value())
	}
	return strings.Join(items, ","), true
}

// children returns the entries of a mapping, or the items of a list by their indexes. A list of brokers has their IDs
// in place of those, so that its order makes no difference.
func (r *fieldReader) children(n kubefile.Node) map[string]kubefile.Node {
	if n.IsMapping() {
		return maps.Collect(n.Members())
	}
	byIndex := map[string]kubefile.Node{}
	byBroker := map[string]kubefile.Node{}
	for i, item := range n.Items() {
		byIndex[strconv.Itoa(i)] = item
		if id := item.Checked(nil).Get("broker").Text(); brokerID.MatchString(id) {
			byBroker[id] = item
		}
	}
	if len(byBroker) == len(byIndex) {
		return byBroker
	}
	return byIndex
}

var (
	brokerID = regexp.MustCompile(`\A\d+\z`)
	// ownID matches the field that only repeats a part of its path.
	ownID = regexp.MustCompile(`\Aconfiguration\.brokers\.(\d+)\.broker\z`)
)

func (r *fieldReader) add(prefix, path, text string, n kubefile.Node) {
	if id := ownID.FindStringSubmatch(path); len(id) > 0 && id[1] == text {
		return
	}
	field := &Field{Name: path, Kind: TextField}
	field.Value = withPlaceholders(text)
	field.Where = n.Place()
	switch {
	case plainField.MatchString(path):
		field.Kind = PlainField
	case referenceField.MatchString(path):
		field.Kind = ReferenceField
	}
	r.found[strings.TrimSuffix(prefix+path, ".")] = field
}
