package admin

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	kgosasl "github.com/twmb/franz-go/pkg/sasl"

	"github.com/brokerlab/brokerlab/broker/internal/keystore"
	"github.com/brokerlab/brokerlab/broker/internal/provider"
	"github.com/brokerlab/brokerlab/broker/internal/sasl"
	"github.com/brokerlab/brokerlab/internal/javaprops"
	"github.com/brokerlab/brokerlab/internal/serverconfig"
	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// ClientConfig is a Kafka client.properties file as a kgo client understands it.
type ClientConfig struct {
	Options        []kgo.Opt     // security, client id and time-outs; no seed brokers and no [Versions]
	Bootstrap      []string      // bootstrap.servers, when the file has it
	RequestTimeout time.Duration // request.timeout.ms: of one request; 30 s when the file does not have it
	CallTimeout    time.Duration // default.api.timeout.ms: of a whole call; 60 s when the file does not have it
	Warnings       []string      // what the file says in vain, one text each
	Security       Security      // what of Options is about security, for clients of another kind

	SASL kgosasl.Mechanism // the same, as kgo has it; nil for protocols without SASL

	Protocol string // security.protocol, one of Kafka's four
	User     string // the SASL user name; "" without SASL, and for a delegation token, whose owner the file does not name
	Subject  string // of the client certificate, as Kafka prints it; "" without one
}

// Security is how a client authenticates and encrypts.
type Security struct {
	Protocol  string      // one of Kafka's four
	TLS       *tls.Config // nil for protocols without TLS; not to be changed
	Mechanism string      // of SASL: PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512; "" for protocols without SASL
	Username  string
	Password  string
}

// LoadClientConfig reads a client.properties file as Java does (ISO 8859-1): security.protocol, ssl.*, sasl.mechanism and sasl.jaas.config (PLAIN
// and SCRAM), client.id and the common time-outs. It resolves the env, file and directory config providers, and without
// sasl.jaas.config reads the JAAS file that KAFKA_OPTS names. It also reads the files of kcat and librdkafka, and environment files
// with KAFKA_* variables.
//
// A file that is wrong is one error that joins all its problems, each a [*PropertyError] with the key it is about. Keys that mean
// nothing here are warnings.
func LoadClientConfig(path string) (*ClientConfig, error) {
	content, err := javaprops.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read client properties: %w", err)
	}
	file, err := serverconfig.ParseClient(path, content)
	if err != nil {
		return nil, fmt.Errorf("read client properties: %w", err)
	}
	r := fileReader(path, file)
	if len(r.problems) == 0 { // missing values would only add misleading problems
		r.fromLibrdkafka()
	}
	var c *ClientConfig
	if err = errors.Join(r.problems...); err == nil {
		c, err = r.config()
	}
	if err != nil {
		return nil, fmt.Errorf("client properties %s:\n%w", path, withWarnings(err, r.warnings))
	}
	return c, nil
}

// fileReader returns a reader of a file's values, with references to config providers resolved.
func fileReader(path string, file *serverconfig.File) *reader {
	r := &reader{props: map[string]string{}, read: map[string]bool{}, origin: map[string]string{}, strict: file.Librdkafka}
	for _, w := range file.Warnings { // like the others, without the file's name
		r.warnings = append(r.warnings, "line "+strings.TrimPrefix(w, path+":"))
	}
	for _, key := range slices.Sorted(maps.Keys(file.Settings)) {
		s := file.Settings[key]
		if r.props[key] = s.Value; s.Unknown != "" && securityKey(key) {
			r.problem(key, "the value is not known: "+s.Unknown)
		}
	}
	resolved := provider.Resolve(r.props)
	for _, p := range resolved.Errors {
		r.problem(p.Key, p.Err.Error())
	}
	for _, p := range resolved.Warnings {
		r.warnings = append(r.warnings, p.Key+": "+p.Err.Error())
	}
	r.props, r.resolved = resolved.Values, resolved
	r.jaas = cmp.Or(sasl.OpenJAASFile(os.Getenv("KAFKA_OPTS"), ""), sasl.OpenJAASFile(file.JavaOptions, ""))
	return r
}

func securityKey(key string) bool {
	return strings.HasPrefix(key, "security.") || strings.Contains(key, "ssl.") || strings.HasPrefix(key, "sasl.")
}

// withWarnings adds a file's warnings to its problems, which they may explain.
func withWarnings(err error, warnings []string) error {
	for _, w := range warnings {
		err = fmt.Errorf("%w\nwarning: %s", err, w)
	}
	return err
}

// ClientOptions is [LoadClientConfig] for callers that need the options only.
func ClientOptions(path string) ([]kgo.Opt, error) {
	c, err := LoadClientConfig(path)
	if err != nil {
		return nil, err
	}
	return c.Options, nil
}

// NewClientConfig is [LoadClientConfig] for Java's properties that are not in a file. It reads neither config providers nor a
// JAAS file.
func NewClientConfig(props map[string]string) (*ClientConfig, error) {
	r := reader{props: props, read: map[string]bool{}}
	return r.config()
}

// reader takes values out of properties, and remembers which it has taken and what is wrong with them.
type reader struct {
	props    map[string]string
	read     map[string]bool
	problems []error
	warnings []string

	origin   map[string]string // librdkafka's key, by the Java key that has its value
	strict   bool              // an unknown security setting is a problem, as it is to librdkafka
	resolved *provider.Result  // may be nil
	jaas     *sasl.JAASFile    // may be nil
}

func (r *reader) config() (*ClientConfig, error) {
	c := &ClientConfig{Bootstrap: r.list("bootstrap.servers", nil)}
	if id := r.text("client.id", ""); id != "" {
		c.Options = append(c.Options, kgo.ClientID(id))
	}
	c.RequestTimeout = r.millis("request.timeout.ms", 30*time.Second)
	c.CallTimeout = r.millis("default.api.timeout.ms", time.Minute)
	// Beneath kgo's own bounds there is no option.
	c.Options = append(c.Options, kgo.RequestTimeoutOverhead(min(max(c.RequestTimeout, 100*time.Millisecond), 15*time.Minute)))
	if d := r.millis("socket.connection.setup.timeout.ms", 10*time.Second); d > 0 {
		c.Options = append(c.Options, kgo.DialTimeout(d))
	}

	protocol := strings.ToUpper(r.text("security.protocol", "PLAINTEXT"))
	known := []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}
	if !slices.Contains(known, protocol) {
		r.problem("security.protocol", fmt.Sprintf("invalid value %q (allowed: %s)", protocol, strings.Join(known, ", ")))
	}
	tlsConfig := r.tls(strings.HasSuffix(protocol, "SSL"), c)
	if tlsConfig != nil {
		c.Options = append(c.Options, kgo.DialTLSConfig(tlsConfig))
		if len(tlsConfig.Certificates) > 0 {
			c.Subject = Subject(tlsConfig.Certificates[0].Leaf)
		}
	}
	c.Security, c.Protocol = Security{Protocol: protocol, TLS: tlsConfig}, protocol
	if mechanism := r.sasl(strings.HasPrefix(protocol, "SASL_"), c); mechanism != nil {
		c.Options = append(c.Options, kgo.SASL(mechanism))
		c.SASL = mechanism
	}
	c.Warnings = slices.Concat(r.warnings, c.Warnings, r.unread(protocol))
	if len(r.problems) > 0 {
		return nil, errors.Join(r.problems...)
	}
	return c, nil
}

func (r *reader) problem(key, text string) {
	if key = cmp.Or(r.origin[key], key); key != "sasl.jaas.config" { // its messages show no secret
		text = r.resolved.Hide(key, text)
	}
	r.problems = append(r.problems, &PropertyError{Key: key, Err: errors.New(text)})
}

// PropertyError is one problem of client properties.
type PropertyError struct {
	Key string // the property that it is about
	Err error
}

func (e *PropertyError) Error() string { return e.Key + ": " + e.Err.Error() }

func (e *PropertyError) Unwrap() error { return e.Err }

func (r *reader) text(key, standard string) string {
	r.read[key] = true
	if v, ok := r.props[key]; ok {
		return javaprops.Trim(v)
	}
	return standard
}

func (r *reader) list(key string, standard []string) []string {
	v := r.text(key, "")
	if v == "" {
		return standard
	}
	var all []string
	for part := range strings.SplitSeq(v, ",") {
		if part = strings.TrimSpace(part); part != "" {
			all = append(all, part)
		}
	}
	return all
}

func (r *reader) millis(key string, standard time.Duration) time.Duration {
	v := r.text(key, "")
	if v == "" {
		return standard
	}
	n, err := strconv.ParseInt(v, 10, 64)
	switch {
	case err != nil:
		r.problem(key, fmt.Sprintf("invalid value %q (allowed: a number of milliseconds)", v))
	case n < 0 || n > math.MaxInt32:
		r.problem(key, fmt.Sprintf("%d is not between 0 and %d milliseconds", n, math.MaxInt32))
	default:
		return time.Duration(n) * time.Millisecond
	}
	return standard
}

// tls reads the ssl.* keys; they are read without TLS too, so that they are not warned of, but then nothing is loaded.
func (r *reader) tls(wanted bool, c *ClientConfig) *tls.Config {
	o := keystore.Options{
		Identity: keystore.Store{
			Type:        r.text("ssl.keystore.type", ""),
			Location:    r.text("ssl.keystore.location", ""),
			Password:    r.text("ssl.keystore.password", ""),
			KeyPassword: r.text("ssl.key.password", ""),
			Key:         r.text("ssl.keystore.key", ""),
			Chain:       r.text("ssl.keystore.certificate.chain", ""),
		},
		Trust: keystore.Store{
			Type:         r.text("ssl.truststore.type", ""),
			Location:     r.text("ssl.truststore.location", ""),
			Password:     r.text("ssl.truststore.password", ""),
			Certificates: r.text("ssl.truststore.certificates", ""),
		},
		EnabledProtocols: r.list("ssl.enabled.protocols", nil),
		CipherSuites:     r.list("ssl.cipher.suites", nil),
		Endpoint:         r.text("ssl.endpoint.identification.algorithm", "https"),
	}
	r.text("ssl.protocol", "") // only chooses a Java class
	verifies := r.verifies()
	if !wanted {
		return nil
	}
	config, warnings, err := keystore.ClientConfig(o)
	if err != nil {
		r.storeProblems(err)
		return nil
	}
	c.Warnings = append(c.Warnings, warnings...)
	if !verifies {
		config.InsecureSkipVerify, config.VerifyConnection = true, nil
		c.Warnings = append(c.Warnings, "enable.ssl.certificate.verification is false: the broker's certificate is not verified")
	}
	return config
}

// storeProblems notes what is wrong with stores, each with its property.
func (r *reader) storeProblems(err error) {
	all := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		all = joined.Unwrap()
	}
	for _, e := range all {
		known, ok := errors.AsType[*keystore.Error](e)
		switch {
		case !ok:
			r.problem("ssl", e.Error())
		case known.Location != "":
			r.problem(known.Property, known.Location+": "+known.Err.Error())
		default:
			r.problem(known.Property, known.Err.Error())
		}
	}
}

// harmless lists keys of Kafka's clients that may stand in a file that is shared with other tools.
func harmless() []string {
	return []string{
		"acks", "auto.offset.reset", "batch.size", "buffer.memory", "client.dns.lookup", "compression.type",
		"connections.max.idle.ms", "enable.auto.commit", "enable.idempotence",
		"enable.metrics.push", "fetch.max.wait.ms", "group.id", "key.deserializer", "key.serializer", "linger.ms",
		"max.poll.records", "metadata.max.age.ms", "reconnect.backoff.max.ms", "reconnect.backoff.ms", "retries",
		"retry.backoff.max.ms", "retry.backoff.ms", "session.timeout.ms", "value.deserializer", "value.serializer",
	}
}

// unread returns a warning for each key that nobody has read.
func (r *reader) unread(protocol string) []string {
	const near = 2 // letters between a key and what may have been meant
	known := slices.Sorted(maps.Keys(r.read))
	var all []string
	for _, key := range slices.Sorted(maps.Keys(r.props)) {
		// A key that is not printable is a ruler, or may be a piece of a secret.
		if r.read[key] || slices.Contains(harmless(), key) || strings.HasPrefix(key, "config.providers") || !javaprops.Printable(key) {
			continue
		}
		hint := ""
		if meant := textfmt.Nearest(key, known, near); meant != "" {
			hint = "; did you mean " + meant + "?"
		}
		// librdkafka reads its Kerberos and OAuth settings only for those mechanisms, which are refused.
		unused := strings.HasPrefix(key, "sasl.kerberos.") || strings.Contains(key, "sasl.oauthbearer.")
		if r.strict && !unused && (securityKey(key) || protocol == "PLAINTEXT" && strings.HasSuffix(hint, " security.protocol?")) {
			r.problem(key, "this security setting is not supported: correct or remove it"+hint)
			continue
		}
		all = append(all, key+" is not supported and is ignored"+hint)
	}
	return all
}
