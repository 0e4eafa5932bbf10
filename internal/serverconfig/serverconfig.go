// Package serverconfig reads Kafka configurations. [Parse] and [ParseClient] turn a file of any supported format into
// properties. [Load] resolves what a broker's properties say about access: the listeners and how each authenticates its
// clients, the authorizer and the super users.
//
// It never guesses. A file of another kind, and a value that decides access but is known only where the broker runs, are
// errors. No error or warning contains a secret.
package serverconfig

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/principal"
)

// Config is the part of a broker's configuration that decides access.
type Config struct {
	Properties map[string]string // every key, overrides applied, values trimmed as Kafka does; may hold secrets
	Listeners  []Listener        // the client listeners in order, without controller listeners; at least one
	// the listeners in controller.listener.names whose security is known, in order; without host and port
	Controllers   []Listener
	InterBroker   string           // the name of the inter-broker listener, which need not be one of Listeners
	ListenersSet  bool             // false if Listeners is Kafka's default, as for a fragment of a configuration
	Rules         *principal.Rules // ssl.principal.mapping.rules without a listener prefix
	SuperUsers    string           // super.users
	AllowEveryone bool             // allow.everyone.if.no.acl.found
	Authorizer    string           // authorizer.class.name; "" is none
	Release       Release
	Warnings      []string

	where   map[string]string
	unknown map[string]string // for each key whose value is unknown, the reason
}

// Listener is one listener for clients, with its listener.name. overrides applied.
type Listener struct {
	principal.Listener
	Host string // "" for all addresses, or if the host is a placeholder
	Port int
}

// reading is a Config under construction, and its problems.
type reading struct {
	*Config
	problems []error
}

// overrideFlag is the place of a value that is not from the file.
const overrideFlag = "--set"

// Load reads a broker's configuration (see [Parse]) and key=value overrides, which win. The path "" is no file. The error for a
// file of another kind is a [*NotBrokerError]; other errors join one problem for each key.
func Load(path string, overrides []string) (*Config, error) { return LoadService(path, "", overrides) }

// LoadService is [Load] for one of a file's brokers: see [Options.Service].
func LoadService(path, service string, overrides []string) (*Config, error) {
	file := &File{}
	if path == "" && service != "" {
		return nil, errors.New("--service needs --properties")
	}
	if path != "" {
		content, err := javaprops.ReadFile(path)
		if err != nil {
			return nil, fmt.Errorf("read broker configuration: %w", err)
		}
		if file, err = Parse(path, content, Options{Service: service, Compare: true}); err != nil {
			return nil, err
		}
	}
	return FromFile(path, file, overrides)
}

// FromFile is [Load] for a file that is already parsed.
func FromFile(path string, file *File, overrides []string) (*Config, error) {
	r := &reading{Config: &Config{Properties: map[string]string{}, where: map[string]string{}, unknown: map[string]string{}}}
	for key, s := range file.Settings {
		r.Properties[key], r.where[key], r.unknown[key] = javaprops.Trim(s.Value), s.Where, s.Unknown
	}
	r.Warnings, r.Release = file.Warnings, file.Release
	return r.override(path, overrideFlag, overrides)
}

// With returns the configuration with further key=value overrides. flag is their place.
func (c *Config) With(flag string, overrides []string) (*Config, error) {
	r := &reading{Config: &Config{Properties: maps.Clone(c.Properties), Release: c.Release, where: maps.Clone(c.where), unknown: maps.Clone(c.unknown)}}
	return r.override("", flag, overrides)
}

func (r *reading) override(path, flag string, overrides []string) (*Config, error) {
	for i, override := range overrides {
		key, value, ok := strings.Cut(override, "=")
		if key = javaprops.Trim(key); !ok || key == "" {
			return nil, fmt.Errorf("%s number %d: expected KEY=VALUE", flag, i+1)
		}
		r.Properties[key], r.where[key], r.unknown[key] = javaprops.Trim(value), flag, ""
		if !IsBrokerKey(key) && misspelled(key) == "" {
			r.warn(key, "not a broker property, so it has no effect")
		}
	}
	if path != "" && !slices.ContainsFunc(accessKeys(), func(key string) bool { return r.where[key] != "" }) {
		r.Warnings = append(r.Warnings, path+": sets no listeners, authorizer or super users, so Kafka's defaults are assumed")
	}
	return r.resolve()
}

// FromMap is [Load] for properties that are not in a file. It does not test whether they are a broker's.
func FromMap(properties map[string]string) (*Config, error) {
	r := &reading{Config: &Config{Properties: make(map[string]string, len(properties))}}
	for key, value := range properties {
		r.Properties[key] = javaprops.Trim(value)
	}
	return r.resolve()
}

// Listener finds a listener by its name, in any case.
func (c *Config) Listener(name string) (Listener, error) {
	names := make([]string, len(c.Listeners))
	for i, l := range c.Listeners {
		if strings.EqualFold(l.Name, name) {
			return l, nil
		}
		names[i] = l.Name
	}
	return Listener{}, fmt.Errorf("no listener %q for clients (listeners: %s)", name, strings.Join(names, ", "))
}

// Where is the place that sets a key: "file:line", "--set", or "" if it is not known.
func (c *Config) Where(key string) string { return c.where[key] }

func (r *reading) resolve() (*Config, error) {
	// Values with placeholders would only add misleading problems.
	r.checkPlaceholders()
	if len(r.problems) > 0 {
		return nil, errors.Join(r.problems...)
	}
	if roles := kafkaconfig.SplitList(r.Properties[keyRoles]); slices.Equal(roles, []string{"controller"}) {
		r.problem(keyRoles, "this is the configuration of a KRaft controller, which has no listener for clients; "+
			"use the server.properties of a node with the broker role")
		return nil, r.problems[0]
	}
	r.SuperUsers, r.Authorizer = r.Properties[keySuperUsers], r.Properties[keyAuthorizer]
	if strings.HasPrefix(r.SuperUsers, `"`) || strings.HasPrefix(r.SuperUsers, "'") || strings.Contains(r.SuperUsers, " #") {
		r.warn(keySuperUsers, "in a properties file, quotes and a comment on the same line are part of the value")
	}
	if strings.Contains(strings.ReplaceAll(r.SuperUsers, " ", ""), ",User:") {
		r.warn(keySuperUsers, "entries are separated by semicolons: Kafka reads a comma as part of a name")
	}
	allow, given := r.Properties[keyAllowEveryone]
	if r.AllowEveryone = strings.EqualFold(allow, "true"); given && !r.AllowEveryone && !strings.EqualFold(allow, "false") {
		r.warn(keyAllowEveryone, "Kafka reads %.40q as false (allowed: true, false)", allow)
	}
	r.Rules = r.rules(keyRules)
	r.listeners()
	r.checkKeys()
	if len(r.problems) > 0 {
		return nil, errors.Join(r.problems...)
	}
	return r.Config, nil
}

// value is the value of a key, or Kafka's default.
func (r *reading) value(key string) string {
	if value, ok := r.Properties[key]; ok {
		return value
	}
	if c, ok := kafkaconfig.Lookup(key); ok && c.Default != nil {
		return *c.Default
	}
	return ""
}

func (r *reading) message(key, format string, args ...any) string {
	text := key + ": " + fmt.Sprintf(format, args...)
	if where := r.where[key]; where != "" {
		return where + ": " + text
	}
	return text
}

func (r *reading) problem(key, format string, args ...any) {
	text := r.message(key, format, args...)
	if !slices.ContainsFunc(r.problems, func(e error) bool { return e.Error() == text }) {
		r.problems = append(r.problems, errors.New(text))
	}
}

func (r *reading) warn(key, format string, args ...any) {
	if text := r.message(key, format, args...); !slices.Contains(r.Warnings, text) {
		r.Warnings = append(r.Warnings, text)
	}
}
