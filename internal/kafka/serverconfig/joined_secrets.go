package serverconfig

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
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
	// continuedProperty matches the start of a continuation line that looks like a property, and captures its key.
	continuedProperty = regexp.MustCompile(`\n([A-Za-z][\w.-]*\w)\n?[=: \t]`)
	// restOfEntry matches what follows a name in any list: nothing, a listener's address, or its protocol.
	restOfEntry = regexp.MustCompile(`\A(://|(\s*:\s*(?i:(SASL_)?(SSL|PLAINTEXT)))?\s*([,;]|\z))`)
	// restOfHost matches what follows a host in a list: a number, a placeholder, or a port and ZooKeeper's path.
	restOfHost = regexp.MustCompile(`\A\s*:\s*(\d+|\$\{.*?\}|\d{4,5}/\S*)\s*([,;]|\z)`)
	// listOfHosts matches the configs whose entries begin with a host.
	listOfHosts = regexp.MustCompile(`\.per\.ip\.overrides\z|\Azookeeper\.connect\z|bootstrap\.servers\z`)
	// secretEnding matches a name whose last part is that of a secret, and not of a host.
	secretEnding = regexp.MustCompile(`(?i)(passw(or)?d|passphrase|apikey|` +
		`[._](secret|credentials?|token|license|key|pin|pwd?|jaas\.config|user\.info))\z`)
	// holdsSubjects matches the configs whose values have the attributes of distinguished names, and attribute their
	// names.
	holdsSubjects = regexp.MustCompile(`\Asuper\.users\z|\.rules\z`)
	attribute     = regexp.MustCompile(`\A(?i:oid\.[\d.]+|[\w-]+)\z`)
)

func isSecretName(key string) bool { return secretAssignment.MatchString(key + "=") }

// CutJoinedSecrets removes the value of a property that a stray backslash has joined to another, with a warning. It may
// be a secret, and a broker logs and quotes the other value. That keeps the joined key, so it is as wrong as before.
func (f *File) CutJoinedSecrets() {
	for _, key := range slices.Sorted(maps.Keys(f.Settings)) {
		s := f.Settings[key]
		if value := s.withoutJoinedValue(key); value != s.Value {
			s = Setting{Value: value, Where: s.Where, Line: s.Line, Unknown: s.Unknown}
			f.Settings[key] = s
			f.warn(s.Where, "%s: %s", key, strayBackslash)
			f.joined = append(slices.Clip(f.joined), Refusal{Key: key, Where: s.Where, Why: strayBackslash})
		}
	}
}

// withoutStrayPEM leaves out the lines of PEM data that a missing backslash has made entries, with a warning for the
// property above them. Kafka has only a part of that property's value.
func (f *File) withoutStrayPEM(entries []javaprops.Entry, placeOf func(javaprops.Entry) string) []javaprops.Entry {
	var kept []javaprops.Entry
	for i, e := range entries {
		switch {
		case !e.IsStrayPEM:
			kept = append(kept, e)
		case i > 0 && !entries[i-1].IsStrayPEM:
			key := entries[i-1].Key
			f.warn(placeOf(e), "%s: %s", key, javaprops.StrayPEM)
			f.joined = append(f.joined, Refusal{Key: key, Where: placeOf(e), Why: javaprops.StrayPEM})
		}
	}
	return kept
}

// Joined returns the values that a stray or missing backslash has damaged, as far as [File.CutJoinedSecrets] has run.
func (f *File) Joined() []Refusal { return f.joined }

// withoutJoinedValue ends the value of a key after the key of the first property in it. A secret's own value stays
// whole.
func (s Setting) withoutJoinedValue(key string) string {
	config, isKafkas := kafkaconfig.Resolve(key)
	isSecret := config.Sensitive() || !isKafkas && isSecretName(key)
	if isSecret {
		return s.Value
	}
	lines := cmp.Or(s.lines, s.Value)
	end := endOfJoinedKey(key, lines)
	if end < 0 {
		return s.Value
	}
	return strings.ReplaceAll(lines[:end], "\n", "") + "=..."
}

// endOfJoinedKey returns the offset after the first key of another property in the lines of a value, or -1. Such a key
// begins a line. That of a secret is also found inside a line of a broker's config, because a shell or YAML may have
// joined the lines of a variable.
func endOfJoinedKey(key, lines string) int {
	end := -1
	for _, at := range continuedProperty.FindAllStringSubmatchIndex(lines, -1) {
		if isProperty(key, lines[:at[0]], lines[at[2]:at[3]], lines[at[3]:]) {
			end = at[3]
			lines = lines[:at[0]]
			break
		}
	}
	if IsBrokerKey(key) && HasJoinedSecret(lines) {
		start := secretAssignment.FindStringIndex(lines)[0]
		return start + strings.IndexAny(lines[start:], "=: \t\n\f\r")
	}
	return end
}

// isProperty reports whether a continuation line of a key's value is another property. name begins that line.
func isProperty(key, before, name, rest string) bool {
	last, _ := utf8.DecodeLastRuneInString(before)
	followsWord := unicode.IsLetter(last) || unicode.IsDigit(last) // a value is continued on purpose after other characters
	_, isKafkas := kafkaconfig.Resolve(key)
	hasKnownSyntax := isKafkas || decidesAccess(key) || listOfHosts.MatchString(key)
	isAssigned := strings.HasPrefix(strings.TrimSpace(rest), "=")
	isNamedAsSecret := isSecretName(name) || secretEnding.MatchString(name)
	switch {
	case followsWord && strings.ContainsAny(name, "._"):
		return strings.TrimSpace(rest) != ""
	case restOfEntry.MatchString(rest):
		return false
	case !hasKnownSyntax: // a plugin's list may have entries of the form of a property
		return IsBrokerKey(key) && isSecretName(name)
	case followsWord:
		return isAssigned || isNamedAsSecret
	case listOfHosts.MatchString(key) && restOfHost.MatchString(rest):
		return secretEnding.MatchString(name)
	case holdsSubjects.MatchString(key) && !strings.HasSuffix(strings.TrimSpace(before), ";"):
		return isNamedAsSecret || isAssigned && !attribute.MatchString(name)
	case endsEntry(before), unicode.IsSpace(last):
		return isNamedAsSecret || isAssigned || strings.Contains(name, ".")
	}
	return isNamedAsSecret || isAssigned && strings.Contains(name, ".") // inside a path or a URL
}

// endsEntry reports whether an entry of a list begins after a text.
func endsEntry(text string) bool {
	text = strings.TrimSpace(text)
	return text == "" || strings.ContainsAny(text[len(text)-1:], ",;")
}
