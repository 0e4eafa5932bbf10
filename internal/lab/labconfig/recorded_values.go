package labconfig

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/lab/configset"
)

// maxRecordedBytes is the length above which a record has the digest of a value, because a lab file's size is limited.
const maxRecordedBytes = 4096

var (
	number = regexp.MustCompile(`\A-?\d+(\.\d+)?\z`)
	// storeKey matches the settings of a store that are no part of it.
	storeKey = regexp.MustCompile(`\.(location|filename|type)\z`)
	// secretName matches the names of secrets that [configset.Config.Shown] does not know.
	secretName = regexp.MustCompile(`(\A|[._])(pass|pwd?|pin)\z|\Auser_`)
	// securityWord matches the words for which that hides any unknown key.
	securityWord = regexp.MustCompile(`(ssl|sasl|security)\.`)
	propertyName = regexp.MustCompile(`\A(port|[a-z][\w-]*(\.[\w-]+)+)\z`)
)

// recordedKey hides a key that may be the line of a secret, such as one of PEM data that lacks its backslashes.
func recordedKey(key string) string {
	if serverconfig.IsBrokerKey(key) || propertyName.MatchString(key) {
		return key
	}
	return "unknown." + strings.TrimPrefix(digest(key), "sha256:")
}

// recordedValue returns a value in the form in which a record holds and compares it.
func recordedValue(key, value string) string {
	if value = javaprops.Trim(value); value == "" {
		return ""
	}
	subject := keyclass.Of(key)
	isKnown := isKnownKey(key)
	namesClasses := subject == keyclass.Plugins || subject == keyclass.AccessPlugins
	isFreeText := !isKnown || subject.Class() == keyclass.External && !namesClasses
	judged := key
	if !isKnown {
		judged = securityWord.ReplaceAllString(key, "")
	}
	isNamedAsSecret := isSecret(key) || isSecret(serverconfig.MeantKey(key)) || secretName.MatchString(key)
	mayHideSecret := isFreeText && !isHarmlessText(key, value)
	looksLikeSecret := mayHideSecret && (namesSecret(key) || urlLogin.MatchString(value))
	switch {
	case isFreeText && isSwitch(value): // whatever its name, as with accessTokenIsJwt
	case isNamedAsSecret, mayHoldSecret(judged, value), looksLikeSecret:
		return present
	case mayHideSecret:
		return digest(maskedValue(key, canonical(key, value)))
	}
	if value = canonical(key, value); len(value) > maxRecordedBytes {
		return digest(value)
	}
	return value
}

// isKnownKey reports whether a key is a config of Kafka, also of an older release.
func isKnownKey(key string) bool {
	_, name, _ := kafkaconfig.SplitListener(key)
	_, isKafkas := kafkaconfig.Resolve(key)
	return isKafkas || keyclass.Of(key) != keyclass.Unknown && serverconfig.IsBrokerKey(name)
}

func isSecret(key string) bool {
	subject := keyclass.Of(key)
	return subject == keyclass.Secrets || subject == keyclass.Stores && !storeKey.MatchString(key)
}

func isDigest(value string) bool { return strings.HasPrefix(value, "sha256:") }

func digest(value string) string {
	const digestBytes = 8
	sum := sha256.Sum256([]byte(value))
	return fmt.Sprintf("sha256:%x", sum[:digestBytes])
}

func isSwitch(value string) bool {
	return strings.EqualFold(value, "true") || strings.EqualFold(value, "false")
}

func isNumberOrSwitch(value string) bool {
	return number.MatchString(value) || isSwitch(value)
}

// listenerEntry matches an entry of a list of listeners, or of their protocols.
var listenerEntry = regexp.MustCompile(`\A[\w-]+:(//[^=@\s]*:\d+|\s*(?i:(SASL_)?(SSL|PLAINTEXT)))\z`)

// mayHoldSecret reports whether output hides a value. A listener named PASSWORD is no reason for that.
func mayHoldSecret(key, value string) bool {
	isOther := func(entry string) bool { return !listenerEntry.MatchString(entry) }
	isAboutListeners := slices.Contains([]keyclass.Subject{keyclass.Listeners, keyclass.Hosts}, keyclass.Of(key))
	listsListeners := isAboutListeners && !slices.ContainsFunc(kafkaconfig.SplitList(value), isOther)
	config := configset.Config{Key: key, Value: value}
	_, known := kafkaconfig.Resolve(key)
	if _, name, hasPrefix := kafkaconfig.SplitListener(key); hasPrefix && !known {
		config.Key = "." + name // the names of secrets, such as .key, include the dot
	}
	return !listsListeners && config.Shown() != config
}

var ruleSeparator = regexp.MustCompile(`\s*,\s*(RULE:|DEFAULT)`)

// canonical removes the differences of spelling that Kafka ignores. Spaces in a principal or a rule are not among them.
func canonical(key, value string) string {
	config, known := kafkaconfig.Resolve(key)
	switch {
	case key == superUsersKey:
		return trimEntries(value, ";")
	case config.Name == "ssl.principal.mapping.rules":
		return ruleSeparator.ReplaceAllString(value, ",$1")
	case key == "listener.security.protocol.map", key == "max.connections.per.ip.overrides":
		return trimEntries(trimEntries(value, ","), ":")
	case isNumberOrSwitch(value):
		return strings.ToLower(value)
	case known:
		return config.Canonical(value)
	}
	return value
}

func trimEntries(list, separator string) string {
	entries := strings.Split(list, separator)
	for i := range entries {
		entries[i] = javaprops.Trim(entries[i])
	}
	return strings.Join(entries, separator)
}
