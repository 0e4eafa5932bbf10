package serverconfig

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// NotBrokerError is a file that is not a broker's configuration. Java would read almost any text as properties and find no
// broker key in it, which amounts to an open PLAINTEXT broker without an authorizer.
type NotBrokerError struct {
	File  string
	Kind  string // what the file seems to be, such as "a Docker Compose file"
	Next  string // what to do instead
	Empty bool   // the file has no properties at all
}

func (e *NotBrokerError) Error() string {
	return fmt.Sprintf("%s is not a broker configuration: it seems to be %s; %s", e.File, e.Kind, e.Next)
}

// parseProperties parses a properties file, unless it is of one of these kinds. The error is a [*NotBrokerError] or a
// [*javaprops.SyntaxError].
func parseProperties(name string, content []byte, refused []kind) (*javaprops.File, error) {
	file, err := javaprops.Parse(name, content)
	if err != nil {
		return nil, err
	}
	s := newSample(file, content)
	for _, k := range refused {
		if k.matches(s) {
			return nil, &NotBrokerError{File: name, Kind: k.name, Next: k.next, Empty: len(s.values) == 0}
		}
	}
	return file, nil
}

// sample holds a file's content, prepared for the checks that identify its kind.
type sample struct {
	content          []byte
	values           map[string]string
	entryFirstLines  string // the first line of each entry: no comments and no continuation lines
	hasNestedEntries bool   // the file has a line "key:" with indented entries or list items below it, as in YAML
}

func newSample(file *javaprops.File, content []byte) *sample {
	s := &sample{content: textfile.UTF8(content), values: map[string]string{}}
	lines := strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(string(s.content)), "\n")
	indent := func(line string) int { return len(line) - len(strings.TrimLeft(line, " \t")) }
	var firstLines strings.Builder
	previous := ""
	for _, e := range file.Entries {
		line := lines[e.Line-1]
		if strings.HasPrefix(line, "#") { // a comment behind a byte order mark
			continue
		}
		s.values[strings.TrimPrefix(e.Key, javaprops.ByteOrderMark)] = e.Value
		firstLines.WriteString(head(line) + "\n")
		s.hasNestedEntries = s.hasNestedEntries || yamlParent.MatchString(previous) && (indent(line) > indent(previous) || e.Key == "-")
		previous = line
	}
	s.entryFirstLines = firstLines.String()
	return s
}

// head returns the start of a line, which is enough to tell the kind of a file. A list can fill a line of megabytes, on
// which each pattern takes a second.
func head(line string) string { return line[:min(len(line), 64<<10)] }

// heads returns the [head] of each line of a text.
func heads(text string) string {
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = head(lines[i])
	}
	return strings.Join(lines, "\n")
}

var yamlParent = regexp.MustCompile(`\A\s*(- )?[\w.-]+:\s*([|>][+-]?\s*)?\z`)

// has tells whether the first line of an entry matches a pattern.
func (s *sample) has(pattern string) bool {
	return regexp.MustCompile("(?m)" + pattern).MatchString(s.entryFirstLines)
}

func (s *sample) hasKey(match func(string) bool) bool {
	for key := range s.values {
		if match(key) {
			return true
		}
	}
	return false
}

// foreign tells whether the file has a key that begins with one of the prefixes, and no key that only a broker has.
func (s *sample) foreign(prefixes ...string) bool {
	return !s.hasKey(func(key string) bool { return onlyBrokerKey(key) && !s.sharedWithHTTPService(key) }) &&
		s.hasKey(func(key string) bool {
			return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(key, p) })
		})
}

// sharedWithHTTPService tells whether a key sets up the HTTP listener of a service such as Kafka Connect.
func (s *sample) sharedWithHTTPService(key string) bool {
	_, mapped := s.values[keyProtocolMap]
	return !mapped && strings.HasPrefix(strings.ToLower(s.values[keyListeners]), "http") && (key == keyListeners || key == keyClientAuth)
}

var environmentVariable = regexp.MustCompile(`(?m)^\s*(?:export\s+)?(KAFKA_[A-Z0-9_]+)\s*[=:]`)

// hasAccessVariable tells whether a KAFKA_* variable decides access, and no property of the file does so in its place.
func (s *sample) hasAccessVariable() bool {
	return slices.ContainsFunc(environmentVariable.FindAllStringSubmatch(s.entryFirstLines, -1), func(m []string) bool {
		key := anyImageKey(m[1])
		_, name, _ := kafkaconfig.SplitListener(key)
		_, alsoSet := s.values[key]
		return decidesAccess(name) && !alsoSet
	})
}

// kind is a kind of file that is mistaken for a broker's configuration.
type kind struct {
	name, next string
	matches    func(*sample) bool
}

const useServerProperties = "use the broker's server.properties (key=value lines such as listeners=… and super.users=…)"

const (
	codeFence       = "^\\s*```"
	dockerfileStart = `^FROM\s+\S`
)

func line(pattern string) func(*sample) bool { return func(s *sample) bool { return s.has(pattern) } }

// otherFormats lists the kinds that are not properties at all, the more specific ones first. use says which file to use.
func otherFormats(use string) []kind {
	return []kind{
		{"JSON", use, func(s *sample) bool { return json.Valid(s.content) || s.has(`\A\s*[{\[]\s*[{"]\s*"`) }},
		{"Markdown", "copy the properties into a file of their own", line(codeFence)},
		{"a Kubernetes manifest", use + " from inside a pod", func(s *sample) bool { return s.hasNestedEntries && s.has(`^\s*apiVersion:`) }},
		{"YAML", use, func(s *sample) bool { return s.hasNestedEntries }},
		{"a log", "a log omits secrets and super.users, so " + use, line(`Config values:\s*$|^\[\d{4}-\d\d-\d\d[ T]`)},
		{"an ACL listing", "pass it where ACLs are expected, and here " + use, line(`^Current ACLs for |^\s*\(principal=|^KafkaPrincipal,`)},
		{
			"a JAAS file", "name it with KAFKA_OPTS=-Djava.security.auth.login.config=FILE, and here " + use,
			line(`^\s*(KafkaServer|KafkaClient|Client|Server|\w+\.KafkaServer)\s*(\{|$)`),
		},
		{"a shell script", use, func(s *sample) bool { return bytes.HasPrefix(s.content, []byte("#!/")) }},
		{"a Dockerfile", use + " from inside the container", line(dockerfileStart)},
		{
			"a template with directives or placeholders in place of keys", "render it first, or " + use,
			line(`^\s*(\{\{|\{%|<%|%\{|\$\{)|^\s*listener\.name\.[\w.-]*(\{\{|<%|\$\{)`),
		},
		{"XML or HTML", use, line(`\A\s*<[?!a-zA-Z]`)},
		{"a PEM key or certificate", use, line(`\A-----BEGIN `)},
	}
}

// kinds lists the kinds that are not a broker's properties, the more specific ones first.
func kinds() []kind {
	keys := func(prefixes ...string) func(*sample) bool {
		return func(s *sample) bool { return s.foreign(prefixes...) }
	}
	return slices.Concat([]kind{
		{"empty (it has no properties)", useServerProperties, func(s *sample) bool { return len(s.values) == 0 }},
		{"a Strimzi resource other than Kafka", "use the file that has kind: Kafka", func(s *sample) bool {
			return s.has(`^[\s{-]*"?apiVersion"?:\s*["']?[\w.]*strimzi\.io`) && !s.has(codeFence)
		}},
		{
			"a Kubernetes manifest, whose KAFKA_* variables are not read",
			"copy them into a file as NAME=value lines, or use the server.properties from inside a pod",
			func(s *sample) bool { return s.has(`^\s*apiVersion:`) && s.has(`\bname:\s*["']?KAFKA_\w*LISTENERS`) },
		},
	}, otherFormats(useServerProperties), []kind{
		{"an environment file with properties mixed in", "write all of it in one form (KAFKA_SUPER_USERS is super.users)", (*sample).hasAccessVariable},
		{"the meta.properties of a log directory", useServerProperties, func(s *sample) bool {
			return s.has(`^version=\d\s*$`) && !s.hasKey(func(key string) bool {
				return !slices.Contains([]string{"version", "node.id", "broker.id", "cluster.id", "directory.id"}, key)
			})
		}},
		{"a Kafka Connect or MirrorMaker configuration", useServerProperties, keys("key.converter", "offset.storage.", "connector.class", "clusters")},
		{"a Schema Registry, REST Proxy or ksqlDB configuration", useServerProperties, keys("kafkastore.", "ksql.", "kafka.rest.")},
		{"a ZooKeeper configuration", useServerProperties, keys("dataDir", "clientPort", "tickTime")},
		{"a logging configuration", useServerProperties, keys("log4j.", "rootLogger.", "appender.")},
		{
			"a client's properties", "pass it with --command-config where a command takes that flag, and here " + useServerProperties,
			keys("bootstrap.servers", "security.protocol", "sasl.mechanism", "sasl.username", "client.id", "group.id",
				"ssl.ca.", "key.serializer", "key.deserializer", "acks", "application.id", "metadata.broker.list"),
		},
		{"a file without any broker property", useServerProperties, func(s *sample) bool { return !s.hasKey(IsBrokerKey) }},
	})
}
