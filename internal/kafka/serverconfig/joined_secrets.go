package serverconfig

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

const strayBackslash = "the value runs into the next property; remove the backslash at the end of its line"

// sensitiveName matches the end of a key that may hold a secret, by Kafka's names and those of plugins.
const sensitiveName = `(?i:passw(or)?d|passphrase|secret|credential|token|license|jaas|\.user\.info|basic\.auth|(\.|api_?)key)[\w.-]*`

// secretAssignment matches the end of a secret's key and its separator, such as "password=". In a value, it shows that a
// stray backslash has joined the next line to that value.
var secretAssignment = regexp.MustCompile(strings.Join([]string{
	sensitiveName + `\s*=`,
	`\.\w*` + sensitiveName + `:\s+[^\s\d]`, // a host name has a number after its colon
	`((store|key)\.password|(client|encoder|old)\.secret|(secret|master|keystore)\.key)[:\s]`,
	`(jaas\.config|security\.credentials|\.user\.info)[:\s]`,
	`user_[\w.-]+\s*=\s*"`,               // a line of a login module
	`\.[\w-]+[=:\s]+[\w+:-]+://[^/\s]*@`, // a URL with a login
}, "|"))

// HasJoinedSecret reports whether a value has the line of a secret in it.
func HasJoinedSecret(value string) bool {
	hasWords := strings.ContainsFunc(value, unicode.IsLetter) // a long list of addresses is slow to match
	return hasWords && secretAssignment.MatchString(value)
}

var (
	// continuedKey matches the start of a continuation line that may be a property.
	continuedKey = regexp.MustCompile(`(?m)^[\w-]+\.[\w.-]+[=: \t]`)
	// restOfListEntry matches what follows a name in a list: nothing, a number, a placeholder, or a port and ZooKeeper's path.
	restOfListEntry = regexp.MustCompile(`\A(:(\d+|\$\{.*?\}|\d{4,5}/\S*))?\s*([,;]|\z)`)
)

func isSecretName(key string) bool { return secretAssignment.MatchString(key + "=") }

// CutJoinedSecrets removes the value of a property that a stray backslash has joined to another, with a warning. It may
// be a secret, and a broker logs and quotes the other value. That keeps the joined key, so it is as wrong as before.
func (f *File) CutJoinedSecrets() {
	for _, key := range slices.Sorted(maps.Keys(f.Settings)) {
		s := f.Settings[key]
		value := cutAfter(key, s.Value, append(s.joinedSecrets(key), s.joined, secretInText(key, s.Value)))
		if value != s.Value {
			s.Value = value
			f.Settings[key] = s
			f.warn(s.Where, "%s: %s", key, strayBackslash)
		}
	}
}

// joinedSecrets returns the keys of the continuation lines that are properties of secrets. A plugin's list may have
// entries of that form, so only a broker's value is searched after a separator.
func (s Setting) joinedSecrets(key string) []string {
	var keys []string
	if isSecretName(s.joined) {
		keys = append(keys, s.joined)
	}
	if !IsBrokerKey(key) {
		return keys
	}
	for _, at := range continuedKey.FindAllStringIndex(s.continued, -1) {
		end := at[1] - 1 // before the separator
		name := s.continued[at[0]:end]
		if !restOfListEntry.MatchString(s.continued[end:]) && isSecretName(name) {
			return append(keys, name)
		}
	}
	return keys
}

// secretInText returns a value up to the end of a secret's key in it, or "". It needs no lines, which a variable lacks.
func secretInText(key, value string) string {
	if !IsBrokerKey(key) || !HasJoinedSecret(value) {
		return ""
	}
	start := secretAssignment.FindStringIndex(value)[0]
	return value[:start+strings.IndexAny(value[start:], "=: \t\n\f\r")]
}

// cutAfter ends the value of a key after the first of the joined keys. A secret's own value stays whole.
func cutAfter(key, value string, joinedKeys []string) string {
	end := len(value)
	for _, joined := range joinedKeys {
		if start := strings.Index(value, joined); joined != "" && start >= 0 {
			end = min(end, start+len(joined))
		}
	}
	if end == len(value) {
		return value
	}
	config, isKafkas := kafkaconfig.Resolve(key)
	isSecret := config.Sensitive() || !isKafkas && isSecretName(key)
	if isSecret {
		return value
	}
	return value[:end] + "=..."
}
