package admin

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/javaprops"
)

// translateLibrdkafka copies the settings of kcat and librdkafka to the keys of the Java client. If a file has both,
// the Java key wins, as it does in Kafka's tools. A security setting without a Java equivalent is recorded as a
// problem.
func (r *propertyReader) translateLibrdkafka() {
	r.copyToJavaKey("metadata.broker.list", "bootstrap.servers")
	r.copyToJavaKey("sasl.mechanisms", "sasl.mechanism")
	if r.props["ssl.endpoint.identification.algorithm"] == "none" {
		r.props["ssl.endpoint.identification.algorithm"] = ""
	}
	protocol := strings.ToUpper(r.readString("security.protocol", "PLAINTEXT"))
	for _, key := range slices.Sorted(maps.Keys(r.props)) {
		applies := strings.HasPrefix(key, "sasl.") && strings.HasPrefix(protocol, "SASL_") ||
			!strings.HasPrefix(key, "sasl.") && strings.HasSuffix(protocol, "SSL")
		switch {
		case key == "plugin.library.paths" || applies && slices.Contains([]string{
			"ssl.crl.location", "ssl.curves.list", "ssl.sigalgs.list", "ssl.providers", "ssl.engine.location",
		}, key):
			if r.readString(key, "") != "" {
				r.addProblem(key,
					"this librdkafka setting is not supported, and ignoring it could weaken security: remove it to connect without it")
			}
		case !applies && slices.Contains([]string{
			"sasl.username", "ssl.ca.location", "ssl.ca.pem", "ssl.certificate.location", "ssl.certificate.pem",
		}, key):
			r.warnings = append(r.warnings, key+" has no effect, because security.protocol is "+protocol)
		}
	}
	r.translateLibrdkafkaStores(strings.HasSuffix(protocol, "SSL"))
}

// copyToJavaKey copies the value of the librdkafka key from to the Java key to, unless the Java key is set.
func (r *propertyReader) copyToJavaKey(from, to string) {
	if value, given := r.props[from]; given && r.takesEffect(from, to) {
		r.props[to], r.originalKeys[to] = value, from
	}
}

// takesEffect marks a librdkafka key as used, and reports whether none of the equivalent Java keys is set. If one is
// set to a different value, it warns that the librdkafka key has no effect.
func (r *propertyReader) takesEffect(key string, javaKeys ...string) bool {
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

// translateLibrdkafkaStores converts librdkafka's PEM files and PEM values to the Java client's inline PEM properties.
func (r *propertyReader) translateLibrdkafkaStores(usesTLS bool) {
	for _, s := range []struct{ name, inline, store string }{
		{"ssl.ca", "ssl.truststore.certificates", "ssl.truststore"},
		{"ssl.certificate", "ssl.keystore.certificate.chain", "ssl.keystore"},
		{"ssl.key", "ssl.keystore.key", "ssl.keystore"},
	} {
		key, text, path := s.name+".pem", r.readString(s.name+".pem", ""), r.readString(s.name+".location", "")
		if text == "" {
			key = s.name + ".location"
		}
		if r.originalKeys[s.inline] = key; !usesTLS || text == "" && (path == "" || path == "probe") ||
			!r.takesEffect(key, s.inline, s.store+".location") {
			delete(r.originalKeys, s.inline)
			continue
		}
		if text == "" {
			var err error
			if text, err = readPEM(path); err != nil {
				r.addProblem(key, err.Error())
				continue
			}
		}
		r.props[s.inline], r.props[s.store+".type"] = text, "PEM"
	}
}

// readPEM reads a file, or the certificates in a directory such as /etc/ssl/certs.
func readPEM(path string) (string, error) {
	entries, err := os.ReadDir(path)
	if err != nil {
		content, readErr := javaprops.ReadFile(path)
		if readErr == nil && len(content) == 0 {
			readErr = fmt.Errorf("%s is empty", path)
		}
		return string(content), readErr
	}
	var certificates strings.Builder
	for _, e := range entries {
		// OpenSSL trusts only the files that are named by their subject's hash.
		if hashed, _ := filepath.Match(strings.Repeat("[0-9a-f]", 8)+".[0-9]*", e.Name()); hashed {
			if content, err := javaprops.ReadFile(filepath.Join(path, e.Name())); err == nil {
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

// readVerifyCertificates returns the value of librdkafka's enable.ssl.certificate.verification.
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
