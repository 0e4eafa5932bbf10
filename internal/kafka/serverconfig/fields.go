package serverconfig

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Field is a part of a deployment that is no broker config.
type Field struct {
	// Setting has a Value only if the field is derived from others. Such a value is no secret.
	Setting

	// Written is what the file has, before interpolation: a string, or a []any or map[string]any of such values. It may
	// hold secrets. It is nil for a derived field.
	Written any
	// Path is the field's key, with "listener" or "pool" in place of the part that names one.
	Path string
}

// The prefixes of the keys of [File.Fields]. Gates store them.
const (
	kafkaPrefix = "spec.kafka."
	poolPrefix  = "KafkaNodePool."
)

var fieldKey = regexp.MustCompile(`\A((service|services|compose|spec|Kafka|KafkaNodePool|kustomization)\.|plain-users|login-user|(heap|nofile|memory|brokers|services|release|variables)\z)`)

// IsFieldKey reports whether a key has the form of those of [File.Fields].
func IsFieldKey(key string) bool { return fieldKey.MatchString(key) }

// Fields returns what a gate records beside the Settings: everything else of the Compose service and of the definitions
// that its cluster uses, or of the Kafka resource and its pools, less [leftOut]. It adds the fields that are derived.
func (f *File) Fields() map[string]*Field {
	all := f.composeFields()
	maps.Copy(all, f.fields)
	for key, s := range f.derivedFields() {
		if s.Value != "" {
			all[key] = &Field{Setting: s}
		}
	}
	return all
}

// anyPath returns the pattern for a whole [Field.Path].
func anyPath(patterns ...string) string { return `\A(` + strings.Join(patterns, "|") + `)\z` }

// leftOut is the short list: the only parts of a deployment that a gate does not compare, each with its reason.
var leftOut = regexp.MustCompile(anyPath(
	// Logs and metrics only leave the broker.
	`service\.logging`, `spec\.(kafka|zookeeper|cruiseControl|entityOperator\.\w+)\.(logging|metrics|metricsConfig|jvmOptions\.gcLoggingEnabled)`,
	`pool\.jvmOptions\.gcLoggingEnabled`, `spec\.(kafkaExporter|extraMetrics)`, `.*\.annotations\.prometheus\.io/.*`,
	`service\.environment\.(KAFKA_(TOOLS_)?LOG4J_(ROOT_LOGLEVEL|LOGLEVEL|LOGGERS)|KAFKA_JMX_HOSTNAME|BITNAMI_DEBUG)`,
	// Labels describe a resource. The one that names a pool's cluster decides whether the pool is recorded.
	`(service(\.deploy)?|compose\.(volumes|networks|configs|secrets)\.[^.]+)\.labels`,
	`(Kafka|pool\.head|(pool|spec\..*)\.template\.\w+)\.metadata\.labels`,
	`listener\.configuration\.((bootstrap|brokers\.\w+)\.labels|perBrokerLabelsTemplate)`,
	// Docker only reports a container's health, and restarts only one that has already ended.
	`service\.(healthcheck|restart|deploy\.restart_policy)`,
	// Compose ignores these. What a service takes from an anchor in an extension is among its own fields.
	`compose\.version`, `(compose|service)\.x-.*`,
	// Kubernetes writes these itself. A finalizer only delays a deletion.
	`(Kafka|pool\.head)\.(status|metadata\.(uid|resourceVersion|generation|creationTimestamp|managedFields|selfLink|finalizers))`,
	`listener\.configuration\.finalizers`,
))

var (
	// resourceAnnotation captures the name of an annotation of a Kafka resource or a pool.
	resourceAnnotation = regexp.MustCompile(`\A(?:Kafka|pool\.head)\.metadata\.annotations\.(.*)`)
	// section only holds other fields, so an empty one is the same as none.
	section = regexp.MustCompile(anyPath(`service\.(environment|deploy)`, `compose(\.\w+)?`, `listener\.configuration(\.bootstrap|\.brokers(\.\w+)?)?`,
		`(Kafka|pool|spec)(\..*)?\.(template(\.\w+)?|metadata(\.annotations)?|jvmOptions)`, `spec\.kafka\.config`))
	// opened has a key for each member. Any other field is one line of a gate.
	opened = regexp.MustCompile(anyPath(`service(\.environment)?|compose|kustomization|Kafka(\.metadata)?|spec(\.kafka)?|pool`, `(listener|spec\.kafka\.authorization)(\..*)?`))
)

func isLeftOut(path string) bool {
	if annotation := resourceAnnotation.FindStringSubmatch(path); annotation != nil {
		return !strings.HasPrefix(annotation[1], "strimzi.io/") // the operator reads no others
	}
	return leftOut.MatchString(path)
}

// pruned returns a value without what is left out, or nil if nothing remains of it.
func pruned(path string, value any) any {
	if isLeftOut(path) {
		return nil
	}
	switch value := value.(type) {
	case []any:
		items := make([]any, len(value))
		for i, item := range value {
			items[i] = pruned(path, item)
		}
		return items
	case map[string]any:
		members := map[string]any{}
		for name, member := range value {
			if kept := pruned(path+"."+name, member); kept != nil {
				members[name] = kept
			}
		}
		if len(members) == 0 && section.MatchString(path) {
			return nil
		}
		return members
	}
	return value
}

// addFields adds the fields of a value that was [pruned]. placeOf gets the names on the way to each.
func addFields(all map[string]*Field, key, path string, value any, placeOf func(names []string) string, names ...string) {
	members, _ := value.(map[string]any)
	if value == nil {
		return
	}
	if len(members) == 0 || !opened.MatchString(path) {
		all[key] = &Field{Setting: Setting{Where: placeOf(names)}, Written: value, Path: path}
		return
	}
	for name, member := range members {
		addFields(all, key+"."+name, path+"."+name, member, placeOf, append(slices.Clip(names), name)...)
	}
}
