package admin

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/internal/keystore"
)

// translateLibrdkafka copies the settings of kcat and librdkafka to the keys of the Java client. If a file has both,
// the Java key wins, as it does in Kafka's tools. It records a problem for a security setting that would apply but has
// no Java equivalent, and a warning for credentials that the security protocol does not use.
func (r *propertyReader) translateLibrdkafka() {
	r.copyToJavaKey("metadata.broker.list", "bootstrap.servers")
	r.copyToJavaKey("sasl.mechanisms", "sasl.mechanism")
	if r.props["ssl.endpoint.identification.algorithm"] == "none" {
		r.props["ssl.endpoint.identification.algorithm"] = ""
	}
	protocol := strings.ToUpper(r.readString("security.protocol", "PLAINTEXT"))
	usesSASL := strings.HasPrefix(protocol, "SASL_")
	usesTLS := strings.HasSuffix(protocol, "SSL")
	unsupportedKeys := []string{
		"ssl.crl.location", "ssl.curves.list", "ssl.sigalgs.list", "ssl.providers", "ssl.engine.location",
	}
	credentialKeys := []string{
		"sasl.username", "ssl.ca.location", "ssl.ca.pem", "ssl.certificate.location", "ssl.certificate.pem",
	}
	for _, key := range slices.Sorted(maps.Keys(r.props)) {
		protocolUsesKey := usesTLS
		if strings.HasPrefix(key, "sasl.") {
			protocolUsesKey = usesSASL
		}
		switch {
		case key == "plugin.library.paths", protocolUsesKey && slices.Contains(unsupportedKeys, key):
			if r.readString(key, "") != "" {
				r.addProblem(key,
					"this librdkafka setting is not supported, and ignoring it could weaken security: remove it to connect without it")
			}
		case !protocolUsesKey && slices.Contains(credentialKeys, key):
			r.warnings = append(r.warnings, key+" has no effect, because security.protocol is "+protocol)
		}
	}
	r.translateLibrdkafkaStores(usesTLS)
}

// copyToJavaKey copies the value of librdkafkaKey to javaKey. It copies nothing if the file lacks librdkafkaKey, or if
// javaKey already has a value.
func (r *propertyReader) copyToJavaKey(librdkafkaKey, javaKey string) {
	if value, isSet := r.props[librdkafkaKey]; isSet && r.useUnlessOverridden(librdkafkaKey, javaKey) {
		r.props[javaKey] = value
		r.originalKeys[javaKey] = librdkafkaKey
	}
}

// useUnlessOverridden marks a librdkafka key as used, and reports whether the key's value applies. The value does not
// apply if one of the equivalent javaKeys has a value. If the two values differ, a warning is added.
func (r *propertyReader) useUnlessOverridden(key string, javaKeys ...string) bool {
	r.usedKeys[key] = true
	for _, javaKey := range javaKeys {
		if value := r.props[javaKey]; value != "" {
			if value != r.props[key] {
				r.warnings = append(r.warnings, fmt.Sprintf("%s has no effect, because %s is set", key, javaKey))
			}
			return false
		}
	}
	return true
}

// translateLibrdkafkaStores converts librdkafka's settings for CA certificates, client certificate and private key to
// the Java client's inline PEM properties. A setting such as ssl.ca is read from ssl.ca.pem, or else from the path in
// ssl.ca.location. A setting is skipped if TLS is not used or if a Java key overrides it.
func (r *propertyReader) translateLibrdkafkaStores(usesTLS bool) {
	for _, setting := range []struct{ name, inline, store string }{
		{"ssl.ca", "ssl.truststore.certificates", "ssl.truststore"},
		{"ssl.certificate", "ssl.keystore.certificate.chain", "ssl.keystore"},
		{"ssl.key", "ssl.keystore.key", "ssl.keystore"},
	} {
		pemKey, pathKey := setting.name+".pem", setting.name+".location"
		pemText := r.readString(pemKey, "")
		path := r.readString(pathKey, "")
		key := pemKey
		if pemText == "" {
			key = pathKey
		}
		// The path "probe" makes librdkafka look for the system's CA certificates, so there is no file to read.
		isSet := pemText != "" || (path != "" && path != "probe")
		if !usesTLS || !isSet || !r.useUnlessOverridden(key, setting.inline, setting.store+".location") {
			continue
		}
		r.originalKeys[setting.inline] = key
		if pemText == "" {
			var err error
			if pemText, err = readPEM(path); err != nil {
				r.addProblem(key, err.Error())
				continue
			}
		}
		r.props[setting.inline] = pemText
		r.props[setting.store+".type"] = "PEM"
	}
}

// readPEM returns the content of a file. If path is a directory such as /etc/ssl/certs, readPEM concatenates the
// certificates that OpenSSL would use from that directory. An empty result is an error.
func readPEM(path string) (string, error) {
	entries, err := os.ReadDir(path)
	if err != nil { // not a readable directory, so read it as a file
		content, readErr := keystore.ReadFile(path)
		if readErr == nil && len(content) == 0 {
			readErr = fmt.Errorf("%s is empty", path)
		}
		return string(content), readErr
	}
	hashedName := strings.Repeat("[0-9a-f]", 8) + ".[0-9]*" // such as 5ed36f99.0
	var certificates strings.Builder
	for _, e := range entries {
		// OpenSSL trusts only the files that are named by their subject's hash.
		if hashed, _ := filepath.Match(hashedName, e.Name()); hashed {
			if content, err := keystore.ReadFile(filepath.Join(path, e.Name())); err == nil {
				certificates.WriteString(string(content) + "\n")
			}
		}
	}
	if certificates.Len() == 0 {
		return "", fmt.Errorf(
			"the directory %s has no certificate under its hash: run openssl rehash on it, or name the file", path,
		)
	}
	return certificates.String(), nil
}

// readVerifyCertificates returns the value of librdkafka's enable.ssl.certificate.verification, which defaults to true.
// For an invalid value, it records a problem and returns true.
func (r *propertyReader) readVerifyCertificates() bool {
	const key = "enable.ssl.certificate.verification"
	switch value := strings.ToLower(r.readString(key, "true")); value {
	case "false", "f", "0":
		return false
	case "true", "t", "1":
	default:
		r.addProblem(key, fmt.Sprintf("invalid value %q (allowed: true, false)", value))
	}
	return true
}
