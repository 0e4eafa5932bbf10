package serverconfig

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
)

const useClientProperties = "use the client's properties (key=value lines such as security.protocol=…)"

var (
	// clientKey matches the keys of Java's and librdkafka's clients, by their families.
	clientKey = regexp.MustCompile(`\A(acks|retries|debug|(bootstrap|security|ssl|sasl|client|config|request|default\.api|socket|metadata|group|key|value|` +
		`enable|auto|max|fetch|batch|buffer|linger|compression|connections|reconnect|retry|session|heartbeat|isolation|transaction|transactional|` +
		`delivery|partition|partitioner|interceptor|metric|metrics|send|receive|allow|api\.version|message|queue|broker\.address)\..+)\z`)
	librdkafkaLine = regexp.MustCompile(`(?m)^[ \t]*(sasl\.(username|password|mechanisms)|metadata\.broker\.list|enable\.ssl\.certificate\.verification|` +
		`ssl\.(ca|certificate|crl|curves|sigalgs)\.[\w.]+|ssl\.key\.(location|pem))[ \t]*=`)
	javaLine = regexp.MustCompile(`(?m)^[ \t]*(sasl\.jaas\.config|ssl\.truststore\.\w+|ssl\.keystore\.(type|key)|config\.providers)\b`)
)

// ParseClient reads a client's configuration: Java's properties, a file of kcat or librdkafka, or an environment file with
// KAFKA_* variables, which may refer to this process's. The keys keep their names. An empty file has no settings; a file of
// another kind is an error.
func ParseClient(name string, content []byte) (*File, error) {
	text := textfile.Text(content)
	switch {
	case isEnvironmentFile(text, clientKey.MatchString):
		return parseClientEnvironment(name, text)
	case librdkafkaLine.MatchString(text) && !javaLine.MatchString(text):
		return parseLibrdkafka(name, text)
	}
	file, err := parseProperties(name, content, append(otherFormats(useClientProperties),
		kind{"the output of kafka-configs.sh --describe", useClientProperties, func(*sample) bool { return describedLine.MatchString(text) }},
	))
	if other, ok := errors.AsType[*NotBrokerError](err); ok {
		return nil, notClient(name, other.Kind, other.Next)
	}
	if err != nil {
		return nil, err
	}
	return fromProperties(file), nil
}

func notClient(name, kind, next string) error {
	return fmt.Errorf("%s is not a client configuration: it seems to be %s; %s", name, kind, next)
}

// parseClientEnvironment reads KAFKA_SECURITY_PROTOCOL and the like. No client defines such names, so without that variable the
// file may say how to connect in names of its own.
func parseClientEnvironment(name, text string) (*File, error) {
	variables, err := container.ParseEnv(name, text, Options{Local: true}.lookup())
	if err != nil {
		return nil, err
	}
	f := &File{Settings: map[string]Setting{}}
	for _, v := range variables {
		if key := apacheKey(v.Name); key != "" {
			f.Settings[key] = Setting{Value: v.Value, Where: place(v), Line: v.Line, Unknown: v.Unknown}
		}
		if v.Name == "KAFKA_OPTS" {
			f.JavaOptions = v.Value
		}
	}
	if f.value("security.protocol") == "" {
		return nil, notClient(name, "an environment file without KAFKA_SECURITY_PROTOCOL", "add that variable, or "+useClientProperties)
	}
	return f, nil
}

// parseLibrdkafka reads a file as kcat -F does: bytes stay as they are, and the only escapes are \: and \=.
func parseLibrdkafka(name, text string) (*File, error) {
	f := &File{Settings: map[string]Setting{}, Librdkafka: true}
	for i, line := range strings.Split(text, "\n") {
		if line = javaprops.Trim(line); line == "" || line[0] == '#' {
			continue
		}
		key, value, ok := strings.Cut(strings.NewReplacer(`\:`, ":", `\=`, "=").Replace(line), "=")
		if key = javaprops.Trim(key); !ok || !javaprops.Printable(key) {
			return nil, &javaprops.SyntaxError{File: name, Line: i + 1, Reason: "not a property=value line, as a file with librdkafka's names needs; remove it"}
		}
		f.Settings[key] = Setting{Value: value, Where: fmt.Sprintf("%s:%d", name, i+1), Line: i + 1}
	}
	return f, nil
}
