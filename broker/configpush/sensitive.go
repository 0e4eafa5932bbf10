package configpush

import (
	"strings"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// Redacted is the placeholder for a value that was removed.
const Redacted = "redacted"

// Sensitive reports whether a config may hold a secret, judging by its case-insensitive key and its type. Clients and
// brokers use the same rules: brokerlab's clients do not send such a config, and a broker redacts its value if another
// client does.
//
// The rules are those of KIP-1324's first implementation, plus other words that are common in the names of secrets.
// Configs of type CLASS are included because a class name can cause code to be loaded. Client.java in
// internal/kafka/pushjar repeats these rules and those of [SensitiveValue].
func Sensitive(key string, typ int8) bool {
	if typ == protocol.ConfigTypePassword || typ == protocol.ConfigTypeClass {
		return true
	}
	key = strings.ToLower(strings.TrimSpace(key))
	if key == "bootstrap.servers" {
		return true
	}
	for _, part := range []string{
		"sasl.", "ssl.", "security.", "jaas", "credential", "token", "password", "passwd", "passphrase", "secret",
		"apikey", "api_key", "basic.auth.",
	} {
		if strings.Contains(key, part) {
			return true
		}
	}
	return strings.HasSuffix(key, ".key")
}

// SensitiveValue reports whether a value looks like a secret, regardless of its key. It detects a JAAS configuration, a
// password assignment such as x.password = "y" or {"password": "y"}, a password in a URL, and PEM data such as a
// private key.
func SensitiveValue(value string) bool {
	if strings.Contains(value, "-----BEGIN ") || hasPasswordInURL(value) {
		return true
	}
	lower := strings.ToLower(value)
	if strings.Contains(lower, "loginmodule") {
		return true
	}
	for _, name := range []string{"password", "passwd", "passphrase", "secret"} {
		if hasAssignment(lower, name) {
			return true
		}
	}
	return false
}

// hasAssignment reports whether text contains name followed by = or :. Quotes, backslashes and blanks may come between
// the name and that character.
func hasAssignment(text, name string) bool {
	for {
		_, after, found := strings.Cut(text, name)
		if !found {
			return false
		}
		if trimmed := strings.TrimLeft(after, "\"'\\ \t"); trimmed != "" && (trimmed[0] == '=' || trimmed[0] == ':') {
			return true
		}
		text = after
	}
}

// hasPasswordInURL reports whether text contains a URL with a password, such as https://user:password@host.
func hasPasswordInURL(text string) bool {
	for {
		_, after, found := strings.Cut(text, "://")
		if !found {
			return false
		}
		authority := after
		if end := strings.IndexAny(after, "/?# \t\n\"'"); end >= 0 {
			authority = after[:end]
		}
		if at := strings.LastIndexByte(authority, '@'); at >= 0 && strings.Contains(authority[:at], ":") {
			return true
		}
		text = after
	}
}

// Redact replaces the values of entries that look like secrets with [Redacted], and returns how many it replaced.
func Redact(entries []Entry) int {
	replaced := 0
	for i := range entries {
		e := &entries[i]
		if Sensitive(e.Key, e.Type) || SensitiveValue(e.Value) {
			e.Value, e.Redacted = Redacted, true
			replaced++
		}
	}
	return replaced
}
