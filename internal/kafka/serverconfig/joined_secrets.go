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
	`[,;]\s*[\w-]+\.[\w.-]*` + sensitiveName + `(\s+[^\s,;:]|\s*:\s*\d*[^\d\s,;/])`, // in a list, anything but a port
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

// CutJoinedSecrets removes the value of a property that a stray backslash has joined to another, with a warning. It may
// be a secret, and a broker logs and quotes the other value. That keeps the joined key, so it is as wrong as before.
func (f *File) CutJoinedSecrets() {
	for _, key := range slices.Sorted(maps.Keys(f.Settings)) {
		s := f.Settings[key]
		config, isKafkas := kafkaconfig.Resolve(key)
		isSecret := config.Sensitive() || !isKafkas && secretAssignment.MatchString(key+"=")
		end := endOfJoinedKey(key, s)
		if isSecret || end == len(s.Value) {
			continue
		}
		s.Value = s.Value[:end] + "=..."
		f.Settings[key] = s
		f.warn(s.Where, "%s: %s", key, strayBackslash)
	}
}

// endOfJoinedKey returns where the key of a joined property ends in a value, or the value's length if it has none. The
// file's lines show most of them. Only the text can show a secret after a separator, as in a list with a last comma.
func endOfJoinedKey(key string, s Setting) int {
	end := len(s.Value)
	if start := strings.Index(s.Value, s.joined); s.joined != "" && start >= 0 {
		end = start + len(s.joined)
	}
	if IsBrokerKey(key) && HasJoinedSecret(s.Value) {
		start := secretAssignment.FindStringIndex(s.Value)[0]
		end = min(end, start+strings.IndexAny(s.Value[start:], "=: \t\n\f\r"))
	}
	return end
}
