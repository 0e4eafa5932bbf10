package broker

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/internal/engine"
	"github.com/brokerlab/brokerlab/broker/internal/provider"
	"github.com/brokerlab/brokerlab/broker/internal/sasl"
	"github.com/brokerlab/brokerlab/internal/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/serverconfig"
)

// readFile reads a broker's configuration in any supported format, and refuses a file of another kind.
func (l *loading) readFile(path, service string) error {
	content, err := javaprops.ReadFile(path)
	if err != nil {
		return fmt.Errorf("read configuration: %w", err)
	}
	l.file = filepath.Base(path)
	file, err := serverconfig.Parse(l.file, content, serverconfig.Options{Service: service, Dir: filepath.Dir(path), Local: true})
	if syntax, ok := errors.AsType[*javaprops.SyntaxError](err); ok && syntax.Line > 0 {
		return &PropertyError{Where: fmt.Sprintf("%s:%d", syntax.File, syntax.Line), Key: "syntax", Err: errors.New(syntax.Reason)}
	}
	if err != nil {
		return err
	}
	l.warnings = append(l.warnings, file.Warnings...)
	for key, s := range file.Settings {
		l.settings[key] = setting{value: s.Value, where: s.Where, line: s.Line, unknown: s.Unknown}
	}
	l.jaas = sasl.OpenJAASFile(file.JavaOptions, file.JAASFile)
	return nil
}

// readJavaOptions takes the JAAS file that KAFKA_OPTS names, in place of a container's.
func (l *loading) readJavaOptions() {
	named := sasl.OpenJAASFile(os.Getenv("KAFKA_OPTS"), "")
	if named == nil {
		return
	}
	if l.jaas != nil && l.jaas.Path != named.Path {
		l.warnings = append(l.warnings, fmt.Sprintf("%s: KAFKA_OPTS of this process names the JAAS file %s, which replaces %s", l.file, named.Path, l.jaas.Path))
	}
	l.jaas = named
}

// afterAllLines is the line of the first override.
const afterAllLines = 1 << 30

// readOverrides lets key=value texts replace what the file says.
func (l *loading) readOverrides(overrides []string) {
	for i, o := range overrides {
		key, value, ok := strings.Cut(o, "=")
		if key = strings.TrimSpace(key); !ok || key == "" {
			l.problems = append(l.problems, &PropertyError{Where: "--set", Key: o, Err: errors.New("expected key=value")})
			continue
		}
		l.settings[key] = setting{value: value, where: "--set", line: afterAllLines + i}
	}
}

// resolve gives the settings their final values. It returns false if a value that the broker needs is missing.
func (l *loading) resolve() bool {
	before := len(l.problems)
	for _, key := range slices.Sorted(maps.Keys(l.settings)) {
		switch why := l.settings[key].unknown; {
		case why == "":
		case matters(key):
			l.problem(key, "the value is not known: %s; supply it with -o %s=VALUE", why, key)
		default:
			delete(l.settings, key)
		}
	}
	resolved := provider.Resolve(l.values())
	for _, p := range resolved.Errors {
		l.problem(p.Key, "%w", p.Err)
	}
	for _, p := range resolved.Warnings {
		l.warn(p.Key, "%w", p.Err)
	}
	for key, s := range l.settings {
		s.value = javaprops.Trim(resolved.Values[key])
		l.settings[key] = s
	}
	l.resolved = resolved
	return len(l.problems) == before
}

// matters tells whether a key's value can change what the broker does.
func matters(key string) bool {
	_, rest, _ := kafkaconfig.SplitListener(key)
	name, _ := withoutMechanism(rest)
	_, ours := obeyed(name)
	return ours && key != "sasl.jaas.config" || refusal(rest, "any") != "" || slices.Contains(engine.Obeys(), key) || ofClient(key) ||
		strings.HasPrefix(key, "config.providers")
}
