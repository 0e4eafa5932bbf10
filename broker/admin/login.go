package admin

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	kgosasl "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/brokerlab/brokerlab/broker/internal/sasl"
	"github.com/brokerlab/brokerlab/internal/kafka/jaas"
)

// readSASL reads the sasl.* keys, stores the credentials in c, and returns the mechanism. It returns nil if usesSASL is
// false. For invalid settings, it records a problem and returns nil.
func (r *propertyReader) readSASL(usesSASL bool, c *ClientConfig) kgosasl.Mechanism {
	mechanism := r.readString("sasl.mechanism", "")
	for _, key := range []string{"sasl.jaas.config", "sasl.username", "sasl.password"} {
		r.usedKeys[key] = true
	}
	switch {
	case !usesSASL:
		return nil
	case mechanism == "":
		r.addProblem("sasl.mechanism",
			"not set, and the default GSSAPI is not supported: use PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512")
		return nil
	case !slices.Contains(sasl.Supported(), mechanism):
		r.addProblem("sasl.mechanism", mechanism+" is not supported: use PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512")
		return nil
	}
	options, err := r.readLoginOptions(mechanism)
	if err != nil {
		r.addProblem("sasl.jaas.config", err.Error())
		return nil
	}
	user, pass := options["username"], options["password"]
	c.Security.Mechanism, c.Security.Username, c.Security.Password = mechanism, user, pass
	isToken := strings.EqualFold(options["tokenauth"], "true")
	if !isToken || mechanism == sasl.Plain {
		c.User = user
	}
	switch mechanism {
	case sasl.Plain:
		return plain.Auth{User: user, Pass: pass}.AsMechanism()
	case sasl.ScramSHA256:
		return scram.Auth{User: user, Pass: pass, IsToken: isToken}.AsSha256Mechanism()
	default:
		return scram.Auth{User: user, Pass: pass, IsToken: isToken}.AsSha512Mechanism()
	}
}

// readLoginOptions returns the options of the login module. They come from sasl.jaas.config, or else from librdkafka's
// sasl.username and sasl.password, or else from the JAAS file.
func (r *propertyReader) readLoginOptions(mechanism string) (map[string]string, error) {
	inline := r.readString("sasl.jaas.config", "")
	user := r.readString("sasl.username", "")
	password := r.readString("sasl.password", "")
	switch {
	case (user != "" || password != "") && r.useUnlessOverridden("sasl.username", "sasl.jaas.config"):
		if user == "" || password == "" {
			return nil, errors.New("not set, and librdkafka's sasl.username and sasl.password need each other")
		}
		return map[string]string{"username": user, "password": password}, nil
	case inline != "":
		modules, err := jaas.Parse(inline)
		if err != nil {
			return nil, errors.New(jaas.WithoutSecrets(err.Error()))
		}
		if len(modules) != 1 {
			return nil, fmt.Errorf("has %d login modules, and a client needs one", len(modules))
		}
		return findCredentials(modules, mechanism)
	case r.jaas == nil:
		return nil, fmt.Errorf("must be set, with a %s, unless KAFKA_OPTS names a JAAS file with -D%s=FILE",
			jaas.LoginModuleFor(mechanism), jaas.FileProperty)
	}
	modules, err := r.jaas.Section("KafkaClient")
	if err != nil {
		return nil, fmt.Errorf("not set; %w", err)
	}
	options, err := findCredentials(modules, mechanism)
	if err != nil {
		return nil, fmt.Errorf("not set; the section KafkaClient of %s %w", r.jaas.Path, err)
	}
	return options, nil
}

// findCredentials returns the options of the first login module that has a user name. It returns an error if no module
// has a user name, or if a module is neither a PlainLoginModule nor a ScramLoginModule. As in Java, PLAIN works with
// either class, but SCRAM needs at least one ScramLoginModule.
func findCredentials(modules []jaas.LoginModule, mechanism string) (map[string]string, error) {
	supportsMechanism := mechanism == sasl.Plain ||
		slices.ContainsFunc(modules, func(m jaas.LoginModule) bool { return m.Class == jaas.ScramLoginModule })
	for _, m := range modules {
		isKnownModule := m.Class == jaas.PlainLoginModule || m.Class == jaas.ScramLoginModule
		if !supportsMechanism || !isKnownModule {
			return nil, fmt.Errorf("has a %s, and %s needs a %s", m.Class, mechanism, jaas.LoginModuleFor(mechanism))
		}
	}
	for _, m := range modules {
		if m.Options["username"] != "" {
			return m.Options, nil
		}
	}
	return nil, errors.New("has no username")
}
