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
	"github.com/brokerlab/brokerlab/internal/kafka/jaas"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// readFile reads a broker's configuration in any supported format into l.settings, and opens the JAAS file that the
// configuration names, if any. It returns an error for a file that is not a broker configuration.
func (l *configLoader) readFile(path, service string) error {
	l.file = filepath.Base(path)
	file, err := parseFile(path, service)
	if syntax, ok := errors.AsType[*javaprops.SyntaxError](err); ok && syntax.Line > 0 {
		return &PropertyError{
			Where: fmt.Sprintf("%s:%d", syntax.File, syntax.Line), Key: "syntax", Err: errors.New(syntax.Reason),
		}
	}
	if err != nil {
		return err
	}
	l.addSettings(file)
	l.jaas = jaas.OpenFile(file.JavaOptions, file.JAASFile)
	return nil
}

// parseFile reads a file, whose places then have only its base name, or the Kafka resource of a directory.
func parseFile(path, service string) (*serverconfig.File, error) {
	options := serverconfig.Options{Service: service, Dir: filepath.Dir(path), Local: true, WithoutPools: true}
	if serverconfig.IsDirectory(path) {
		return serverconfig.ParseDirectory(path, options)
	}
	content, err := javaprops.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read configuration: %w", err)
	}
	return serverconfig.Parse(filepath.Base(path), content, options)
}

// readEnvironment reads this process's KAFKA_* variables, which replace the file's values.
func (l *configLoader) readEnvironment() error {
	file, err := serverconfig.FromEnvironment()
	if err != nil {
		return err
	}
	hasVariable := os.Getenv("KAFKA_LISTENERS") != "" || os.Getenv("KAFKA_CFG_LISTENERS") != ""
	if _, isInFile := l.settings["listeners"]; isInFile && !hasVariable {
		delete(file.Settings, "listeners") // it was only derived from the advertised listeners
	}
	for key := range l.settings {
		if file.Settings[key].IsImageDefault {
			delete(file.Settings, key)
		}
	}
	if len(file.Settings) == 0 {
		l.warnings = append(l.warnings, "no KAFKA_* variable sets a broker config")
	}
	l.addSettings(file)
	return nil
}

func (l *configLoader) addSettings(file *serverconfig.File) {
	l.warnings = append(l.warnings, file.Warnings...)
	for _, j := range file.Joined() {
		l.damaged = append(l.damaged, &PropertyError{Where: j.Where, Key: j.Key, Err: errors.New(j.Why)})
	}
	l.ipv4Only = l.ipv4Only || file.IsIPv4Only()
	for key, s := range file.Settings {
		l.settings[key] = setting{value: s.Value, location: s.Where, line: s.Line, unknownReason: s.Unknown}
	}
}

// readJavaOptions opens the JAAS file that this process's KAFKA_OPTS names, if any. If a container's configuration
// names a JAAS file too, the file of this process replaces the container's, with a warning if the paths differ.
func (l *configLoader) readJavaOptions() {
	jaasFile := jaas.OpenFile(os.Getenv("KAFKA_OPTS"), "")
	if jaasFile == nil {
		return
	}
	if l.jaas != nil && l.jaas.Path != jaasFile.Path {
		l.warnings = append(l.warnings,
			fmt.Sprintf("%s: KAFKA_OPTS of this process names the JAAS file %s, which replaces %s",
				l.file, jaasFile.Path, l.jaas.Path))
	}
	l.jaas = jaasFile
}

// afterAllLines is the line number given to the first override, so that overrides sort after every line of the file.
const afterAllLines = 1 << 30

// readOverrides applies key=value overrides, which replace the file's values.
func (l *configLoader) readOverrides(overrides []string) {
	for i, o := range overrides {
		key, value, ok := javaprops.CutOverride(o)
		if !ok {
			l.problems = append(l.problems, &PropertyError{
				Where: "--set", Key: fmt.Sprintf("number %d", i+1), Err: errors.New("expected key=value"),
			})
			continue
		}
		l.settings[strings.TrimSpace(key)] = setting{value: value, location: "--set", line: afterAllLines + i}
	}
}

// resolveValues replaces config provider references with their values, and trims the values. Before that, it handles
// the settings whose value the file does not reveal: such a setting is a problem if it affects the broker, and is
// dropped otherwise. The result is false if resolveValues recorded a problem.
func (l *configLoader) resolveValues() bool {
	problemsBefore := len(l.problems)
	for _, key := range slices.Sorted(maps.Keys(l.settings)) {
		switch reason := l.settings[key].unknownReason; {
		case reason == "":
		case affectsBroker(key):
			l.addProblem(key, "the value is not known: %s; supply it with --set %s=VALUE", reason, key)
		default:
			delete(l.settings, key)
		}
	}
	resolved := provider.Resolve(l.values())
	for _, p := range resolved.Errors {
		l.addProblem(p.Key, "%w", p.Err)
	}
	for _, p := range resolved.Warnings {
		l.warn(p.Key, "%w", p.Err)
	}
	for key, s := range l.settings {
		s.value = javaprops.Trim(resolved.Values[key])
		l.settings[key] = s
	}
	l.resolved = resolved
	return len(l.problems) == problemsBefore
}

// affectsBroker reports whether a key's value may change the broker's behaviour or make the broker refuse to start. The
// result is false for the key "sasl.jaas.config", which takes effect only with a mechanism prefix.
func affectsBroker(key string) bool {
	_, unprefixed, _ := kafkaconfig.SplitListener(key)
	name, _ := splitMechanism(unprefixed)
	_, readByBroker := lookupProperty(name)
	isUsed := readByBroker && key != "sasl.jaas.config"
	mayBeRefused := refusalReason(unprefixed, "any") != "" // "any" stands for an arbitrary value
	readByEngine := slices.Contains(engine.SupportedConfigNames(), key)
	return isUsed || mayBeRefused || readByEngine || isRemoteClientKey(key) ||
		strings.HasPrefix(key, "config.providers")
}
