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
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/jaas"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// ClientConfig holds the settings of a Kafka client.properties file, converted for a kgo client.
type ClientConfig struct {
	Options        []kgo.Opt     // kgo options for security, client ID and timeouts; no seed brokers or [Versions]
	Bootstrap      []string      // bootstrap.servers; nil if unset
	RequestTimeout time.Duration // request.timeout.ms, for one request; 30 s if unset
	CallTimeout    time.Duration // default.api.timeout.ms, for a whole call; 60 s if unset
	Warnings       []string      // messages about settings that are ignored or unsafe
	Security       Security      // the security settings in Options, for clients other than kgo

	SASL kgosasl.Mechanism // the SASL mechanism in Options; nil for protocols without SASL

	Protocol string // security.protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	// User is the SASL user name. It is "" without SASL, and for a delegation token, because the file does not name the
	// token's owner.
	User    string
	Subject string // subject of the client certificate, as Kafka prints it; "" without a certificate
}

// Security holds a client's authentication and encryption settings.
type Security struct {
	Protocol  string      // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	TLS       *tls.Config // nil for protocols without TLS; must not be modified
	Mechanism string      // PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512; "" for protocols without SASL
	Username  string
	Password  string
}

// LoadClientConfig reads a client.properties file as Java does (ISO 8859-1). It supports security.protocol, ssl.*,
// sasl.mechanism and sasl.jaas.config (PLAIN and SCRAM), client.id and the common timeouts. It resolves the "env",
// "file" and "directory" config providers. If the file has no SASL credentials, it reads the JAAS file that KAFKA_OPTS
// names. It also reads the files of kcat and librdkafka, and environment files with KAFKA_* variables.
//
// If values are invalid, the error joins one [*PropertyError] per problem. Unsupported keys are reported in Warnings,
// except that common producer and consumer settings are ignored silently, and that an unsupported security setting in a
// librdkafka file is an error.
func LoadClientConfig(path string) (*ClientConfig, error) {
	content, err := javaprops.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read client properties: %w", err)
	}
	file, err := serverconfig.ParseClient(path, content)
	if err != nil {
		return nil, fmt.Errorf("read client properties: %w", err)
	}
	r := newFileReader(path, file)
	if len(r.problems) == 0 { // translate only if all values were read: a missing value would cause misleading problems
		r.translateLibrdkafka()
	}
	var c *ClientConfig
	if err = errors.Join(r.problems...); err == nil {
		c, err = r.buildConfig()
	}
	if err != nil {
		return nil, fmt.Errorf("client properties %s:\n%w", path, withWarnings(err, r.warnings))
	}
	return c, nil
}

// newFileReader returns a reader for a file's values, with references to config providers resolved. The reader starts
// with the warnings and problems from parsing and resolving, and with the JAAS file that KAFKA_OPTS or the file's own
// Java options name.
func newFileReader(path string, file *serverconfig.File) *propertyReader {
	r := &propertyReader{
		props:        map[string]string{},
		usedKeys:     map[string]bool{},
		originalKeys: map[string]string{},
		strict:       file.Librdkafka,
	}
	for _, w := range file.Warnings { // omit the file name, as the other warnings do
		r.warnings = append(r.warnings, "line "+strings.TrimPrefix(w, path+":"))
	}
	for _, key := range slices.Sorted(maps.Keys(file.Settings)) {
		setting := file.Settings[key]
		r.props[key] = setting.Value
		if setting.Unknown != "" && isSecurityKey(key) {
			r.addProblem(key, "the value is not known: "+setting.Unknown)
		}
	}
	resolved := provider.Resolve(r.props)
	for _, p := range resolved.Errors {
		r.addProblem(p.Key, p.Err.Error())
	}
	for _, p := range resolved.Warnings {
		r.warnings = append(r.warnings, p.Key+": "+p.Err.Error())
	}
	r.props, r.resolved = resolved.Values, resolved
	jaasFromEnv := jaas.OpenFile(os.Getenv("KAFKA_OPTS"), "")
	jaasFromFile := jaas.OpenFile(file.JavaOptions, "")
	r.jaas = cmp.Or(jaasFromEnv, jaasFromFile)
	return r
}

func isSecurityKey(key string) bool {
	return strings.HasPrefix(key, "security.") || strings.Contains(key, "ssl.") || strings.HasPrefix(key, "sasl.")
}

// withWarnings appends a file's warnings to err, because they may explain it.
func withWarnings(err error, warnings []string) error {
	for _, w := range warnings {
		err = fmt.Errorf("%w\nwarning: %s", err, w)
	}
	return err
}

// ClientOptions is like [LoadClientConfig], but returns only the kgo options.
func ClientOptions(path string) ([]kgo.Opt, error) {
	c, err := LoadClientConfig(path)
	if err != nil {
		return nil, err
	}
	return c.Options, nil
}

// NewClientConfig is like [LoadClientConfig], but takes Java client properties from a map. It reads neither config
// providers nor a JAAS file.
func NewClientConfig(props map[string]string) (*ClientConfig, error) {
	r := propertyReader{props: props, usedKeys: map[string]bool{}}
	return r.buildConfig()
}

// propertyReader reads values from client properties. It records which keys were used, and collects problems and
// warnings.
type propertyReader struct {
	props    map[string]string
	usedKeys map[string]bool
	problems []error
	warnings []string

	originalKeys map[string]string // maps a Java key to the librdkafka key that its value came from
	strict       bool              // treat an unknown security setting as an error, as librdkafka does
	resolved     *provider.Result  // the values from config providers, for hiding them in messages; may be nil
	jaas         *jaas.File        // the JAAS file that the Java options name; may be nil
}

// buildConfig converts the properties to a [ClientConfig], or returns all problems as one error.
func (r *propertyReader) buildConfig() (*ClientConfig, error) {
	c := &ClientConfig{Bootstrap: r.readList("bootstrap.servers", nil)}
	if id := r.readString("client.id", ""); id != "" {
		c.Options = append(c.Options, kgo.ClientID(id))
	}
	c.RequestTimeout = r.readMillis("request.timeout.ms", 30*time.Second)
	c.CallTimeout = r.readMillis("default.api.timeout.ms", time.Minute)
	// Clamp the timeout to the range that kgo accepts.
	const minTimeout, maxTimeout = 100 * time.Millisecond, 15 * time.Minute
	clampedTimeout := min(max(c.RequestTimeout, minTimeout), maxTimeout)
	c.Options = append(c.Options, kgo.RequestTimeoutOverhead(clampedTimeout))
	if dialTimeout := r.readMillis("socket.connection.setup.timeout.ms", 10*time.Second); dialTimeout > 0 {
		c.Options = append(c.Options, kgo.DialTimeout(dialTimeout))
	}

	protocol := strings.ToUpper(r.readString("security.protocol", "PLAINTEXT"))
	protocols := []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}
	if !slices.Contains(protocols, protocol) {
		r.addProblem("security.protocol",
			fmt.Sprintf("invalid value %q (allowed: %s)", protocol, strings.Join(protocols, ", ")))
	}
	tlsConfig := r.readTLS(strings.HasSuffix(protocol, "SSL"), c)
	if tlsConfig != nil {
		c.Options = append(c.Options, kgo.DialTLSConfig(tlsConfig))
		if len(tlsConfig.Certificates) > 0 {
			c.Subject = principal.Subject(tlsConfig.Certificates[0].Leaf.RawSubject)
		}
	}
	c.Protocol = protocol
	c.Security = Security{Protocol: protocol, TLS: tlsConfig}
	if mechanism := r.readSASL(strings.HasPrefix(protocol, "SASL_"), c); mechanism != nil {
		c.Options = append(c.Options, kgo.SASL(mechanism))
		c.SASL = mechanism
	}
	c.Warnings = slices.Concat(r.warnings, c.Warnings, r.checkUnusedKeys(protocol))
	if len(r.problems) > 0 {
		return nil, errors.Join(r.problems...)
	}
	return c, nil
}

// addProblem records an error for a key. If the key was translated from librdkafka, the error names the original key.
// Values that came from config providers are hidden in the text.
func (r *propertyReader) addProblem(key, text string) {
	key = cmp.Or(r.originalKeys[key], key)
	// The messages about sasl.jaas.config are already free of secrets, so nothing is hidden in them.
	if key != "sasl.jaas.config" {
		text = r.resolved.Hide(key, text)
	}
	r.problems = append(r.problems, &PropertyError{Key: key, Err: errors.New(text)})
}

// PropertyError is an error in one client property.
type PropertyError struct {
	Key string // the name of the property
	Err error
}

func (e *PropertyError) Error() string { return e.Key + ": " + e.Err.Error() }

func (e *PropertyError) Unwrap() error { return e.Err }

// readString marks key as used and returns its trimmed value, or defaultValue if the key is absent.
func (r *propertyReader) readString(key, defaultValue string) string {
	r.usedKeys[key] = true
	if v, ok := r.props[key]; ok {
		return javaprops.Trim(v)
	}
	return defaultValue
}

// readList returns the non-empty items of a comma-separated value, or defaultValue if the key is absent or empty.
func (r *propertyReader) readList(key string, defaultValue []string) []string {
	text := r.readString(key, "")
	if text == "" {
		return defaultValue
	}
	var values []string
	for part := range strings.SplitSeq(text, ",") {
		if part = strings.TrimSpace(part); part != "" {
			values = append(values, part)
		}
	}
	return values
}

// readMillis returns a value in milliseconds as a duration, or defaultValue if the key is absent or empty. For an
// invalid value, it records a problem and returns defaultValue.
func (r *propertyReader) readMillis(key string, defaultValue time.Duration) time.Duration {
	text := r.readString(key, "")
	if text == "" {
		return defaultValue
	}
	millis, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err != nil:
		r.addProblem(key, fmt.Sprintf("invalid value %q (allowed: a number of milliseconds)", text))
	case millis < 0 || millis > math.MaxInt32:
		r.addProblem(key, fmt.Sprintf("%d is not between 0 and %d milliseconds", millis, math.MaxInt32))
	default:
		return time.Duration(millis) * time.Millisecond
	}
	return defaultValue
}

// readTLS builds the TLS config from the ssl.* keys, and appends any warnings to c.Warnings. If a store cannot be
// loaded, it records the problems and returns nil. If usesTLS is false, it loads nothing and returns nil, but still
// marks the keys as used so that they cause no warnings.
func (r *propertyReader) readTLS(usesTLS bool, c *ClientConfig) *tls.Config {
	options := keystore.Options{
		Identity: keystore.Store{
			Type:        r.readString("ssl.keystore.type", ""),
			Location:    r.readString("ssl.keystore.location", ""),
			Password:    r.readString("ssl.keystore.password", ""),
			KeyPassword: r.readString("ssl.key.password", ""),
			Key:         r.readString("ssl.keystore.key", ""),
			Chain:       r.readString("ssl.keystore.certificate.chain", ""),
		},
		Trust: keystore.Store{
			Type:         r.readString("ssl.truststore.type", ""),
			Location:     r.readString("ssl.truststore.location", ""),
			Password:     r.readString("ssl.truststore.password", ""),
			Certificates: r.readString("ssl.truststore.certificates", ""),
		},
		EnabledProtocols: r.readList("ssl.enabled.protocols", nil),
		CipherSuites:     r.readList("ssl.cipher.suites", nil),
		Endpoint:         r.readString("ssl.endpoint.identification.algorithm", "https"),
	}
	r.readString("ssl.protocol", "") // ignored: it only selects Java's SSLContext
	verify := r.readVerifyCertificates()
	if !usesTLS {
		return nil
	}
	config, warnings, err := keystore.ClientConfig(options)
	if err != nil {
		r.addStoreProblems(err)
		return nil
	}
	c.Warnings = append(c.Warnings, warnings...)
	if !verify {
		config.InsecureSkipVerify, config.VerifyConnection = true, nil //nolint:gosec // the user's file asks for it
		c.Warnings = append(c.Warnings,
			"enable.ssl.certificate.verification is false: the broker's certificate is not verified")
	}
	return config
}

// addStoreProblems records each keystore or truststore error in err under the property that caused it.
func (r *propertyReader) addStoreProblems(err error) {
	errs := []error{err}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		errs = joined.Unwrap()
	}
	for _, e := range errs {
		storeErr, ok := errors.AsType[*keystore.Error](e)
		switch {
		case !ok:
			r.addProblem("ssl", e.Error())
		case storeErr.Location != "":
			r.addProblem(storeErr.Property, storeErr.Location+": "+storeErr.Err.Error())
		default:
			r.addProblem(storeErr.Property, storeErr.Err.Error())
		}
	}
}

// ignoredKeys returns the Kafka client keys that are ignored without a warning, because the file may be shared with
// other tools.
func ignoredKeys() []string {
	return []string{
		"acks", "auto.offset.reset", "batch.size", "buffer.memory", "client.dns.lookup", "compression.type",
		"connections.max.idle.ms", "enable.auto.commit", "enable.idempotence",
		"enable.metrics.push", "fetch.max.wait.ms", "group.id", "key.deserializer", "key.serializer", "linger.ms",
		"max.poll.records", "metadata.max.age.ms", "reconnect.backoff.max.ms", "reconnect.backoff.ms", "retries",
		"retry.backoff.max.ms", "retry.backoff.ms", "session.timeout.ms", "value.deserializer", "value.serializer",
	}
}

// checkUnusedKeys returns warnings about the keys that were never read, with a suggestion if a key looks misspelled. It
// skips ignoredKeys and the settings of config providers. In strict mode, an unused security setting is recorded as a
// problem instead.
func (r *propertyReader) checkUnusedKeys(protocol string) []string {
	const maxEditDistance = 2 // between a misspelled key and its suggestion
	supportedKeys := slices.Sorted(maps.Keys(r.usedKeys))
	var warnings []string
	for _, key := range slices.Sorted(maps.Keys(r.props)) {
		isKnown := r.usedKeys[key] || slices.Contains(ignoredKeys(), key) || strings.HasPrefix(key, "config.providers")
		// A key that is not printable is a separator line, or may be part of a secret.
		if isKnown || !javaprops.Printable(key) {
			continue
		}
		hint := ""
		suggestion := textfmt.Nearest(key, supportedKeys, maxEditDistance)
		if suggestion != "" {
			hint = "; did you mean " + suggestion + "?"
		}
		// librdkafka reads its Kerberos and OAuth settings only if their mechanism is selected. readSASL refuses those
		// mechanisms, so ignoring their settings is safe.
		isForOtherMechanism := strings.HasPrefix(key, "sasl.kerberos.") || strings.Contains(key, "sasl.oauthbearer.")
		// If security.protocol is misspelled, the client would silently connect in plaintext.
		isMisspelledProtocol := protocol == "PLAINTEXT" && suggestion == "security.protocol"
		if r.strict && !isForOtherMechanism && (isSecurityKey(key) || isMisspelledProtocol) {
			r.addProblem(key, "this security setting is not supported: correct or remove it"+hint)
			continue
		}
		warnings = append(warnings, key+" is not supported and is ignored"+hint)
	}
	return warnings
}
