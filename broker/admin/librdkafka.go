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

// fromLibrdkafka gives the settings of kcat and librdkafka the names of Java's client. Where a file has both, Java's wins, as it
// does in Kafka's tools. A security setting that has no counterpart is a problem.
func (r *reader) fromLibrdkafka() {
	r.rename("metadata.broker.list", "bootstrap.servers")
	r.rename("sasl.mechanisms", "sasl.mechanism")
	if r.props["ssl.endpoint.identification.algorithm"] == "none" {
		r.props["ssl.endpoint.identification.algorithm"] = ""
	}
	protocol := strings.ToUpper(r.text("security.protocol", "PLAINTEXT"))
	for _, key := range slices.Sorted(maps.Keys(r.props)) {
		applies := strings.HasPrefix(key, "sasl.") && strings.HasPrefix(protocol, "SASL_") || !strings.HasPrefix(key, "sasl.") && strings.HasSuffix(protocol, "SSL")
		switch {
		case key == "plugin.library.paths" || applies && slices.Contains([]string{
			"ssl.crl.location", "ssl.curves.list", "ssl.sigalgs.list", "ssl.providers", "ssl.engine.location",
		}, key):
			if r.text(key, "") != "" {
				r.problem(key, "this librdkafka setting is not supported, and ignoring it could weaken security: remove it to connect without it")
			}
		case !applies && slices.Contains([]string{"sasl.username", "ssl.ca.location", "ssl.ca.pem", "ssl.certificate.location", "ssl.certificate.pem"}, key):
			r.warnings = append(r.warnings, key+" has no effect, because security.protocol is "+protocol)
		}
	}
	r.librdkafkaStores(strings.HasSuffix(protocol, "SSL"))
}

// rename moves a value to Java's key, unless that is set.
func (r *reader) rename(from, to string) {
	if value, given := r.props[from]; given && r.free(from, to) {
		r.props[to], r.origin[to] = value, from
	}
}

// free tells whether none of Java's keys is set, and otherwise warns that librdkafka's key has no effect.
func (r *reader) free(key string, javas ...string) bool {
	r.read[key] = true
	for _, java := range javas {
		if value := r.props[java]; value != "" {
			if value != r.props[key] {
				r.warnings = append(r.warnings, fmt.Sprintf("%s has no effect, because %s is set", key, java))
			}
			return false
		}
	}
	return true
}

// librdkafkaStores turns PEM files and texts into Java's inline PEM properties.
func (r *reader) librdkafkaStores(wanted bool) {
	for _, s := range []struct{ name, inline, store string }{
		{"ssl.ca", "ssl.truststore.certificates", "ssl.truststore"},
		{"ssl.certificate", "ssl.keystore.certificate.chain", "ssl.keystore"},
		{"ssl.key", "ssl.keystore.key", "ssl.keystore"},
	} {
		key, text, path := s.name+".pem", r.text(s.name+".pem", ""), r.text(s.name+".location", "")
		if text == "" {
			key = s.name + ".location"
		}
		if r.origin[s.inline] = key; !wanted || text == "" && (path == "" || path == "probe") || !r.free(key, s.inline, s.store+".location") {
			delete(r.origin, s.inline)
			continue
		}
		if text == "" {
			var err error
			if text, err = readPEM(path); err != nil {
				r.problem(key, err.Error())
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
		content, unread := javaprops.ReadFile(path)
		if unread == nil && len(content) == 0 {
			unread = fmt.Errorf("%s is empty", path)
		}
		return string(content), unread
	}
	var all strings.Builder
	for _, e := range entries {
		// OpenSSL trusts only the files that are named by their subject's hash.
		if hashed, _ := filepath.Match(strings.Repeat("[0-9a-f]", 8)+".[0-9]*", e.Name()); hashed {
			if content, err := javaprops.ReadFile(filepath.Join(path, e.Name())); err == nil {
				all.WriteString(string(content) + "\n")
			}
		}
	}
	if all.Len() == 0 {
		return "", fmt.Errorf("the directory %s has no certificate under its hash: run openssl rehash on it, or name the file", path)
	}
	return all.String(), nil
}

// verifies reads librdkafka's enable.ssl.certificate.verification.
func (r *reader) verifies() bool {
	const key = "enable.ssl.certificate.verification"
	switch value := strings.ToLower(r.text(key, "true")); value {
	case "false", "f", "0":
		return false
	case "true", "t", "1":
	default:
		r.problem(key, fmt.Sprintf("invalid value %q (allowed: true, false)", value))
	}
	return true
}
