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
	"github.com/brokerlab/brokerlab/internal/lab/configset"
)

// maxRecordedBytes is the length above which a record has the digest of a value, because a lab file's size is limited.
const maxRecordedBytes = 4096

// form says how a record holds the value of a key.
type form int

const (
	unlisted form = iota // by value, but only if the key is unchecked on brokerlab's broker
	byValue
	asPresent
	textAsPresent // numbers and switches by value
)

var (
	byValueKey      = regexp.MustCompile(`\Aauto\.create\.topics\.enable\z|connections\.max\.(idle|reauth)\.ms\z|ssl\.\w+store\.type\z`)
	vendorAccessKey = regexp.MustCompile(`\A(ldap|opa|confluent\.metadata)\.|authoriz|\Alistener\.name\.[^.]+\.authentication\.`)
	number          = regexp.MustCompile(`\A-?\d+(\.\d+)?\z`)
)

func formOf(key string) form {
	switch keyclass.Of(key) {
	case keyclass.Listeners, keyclass.Access, keyclass.Limits, keyclass.Hosts, keyclass.NodeID, keyclass.Quorum,
		keyclass.Replicas:
		return byValue
	case keyclass.Features, keyclass.Tuning:
		if byValueKey.MatchString(key) {
			return byValue
		}
	case keyclass.Stores, keyclass.Secrets:
		if byValueKey.MatchString(key) {
			return byValue
		}
		return asPresent
	case keyclass.OAuth, keyclass.Kerberos:
		return textAsPresent
	case keyclass.VendorSettings, keyclass.Unknown:
		if vendorAccessKey.MatchString(key) || byValueKey.MatchString(key) {
			return textAsPresent
		}
	default:
	}
	return unlisted
}

// recordedValue returns a value in the form in which a record holds and compares it.
func recordedValue(key, value string) string {
	value = javaprops.Trim(value)
	switch form := formOf(key); {
	case value == "":
		return ""
	case form == textAsPresent && isSwitch(value): // whatever its name, as with accessTokenIsJwt
	case form == asPresent, form == textAsPresent && !number.MatchString(value), mayHoldSecret(key, value):
		return present
	}
	value = canonical(key, value)
	if len(value) > maxRecordedBytes {
		return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(value)))
	}
	return value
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
	listsListeners := formOf(key) == byValue && !slices.ContainsFunc(kafkaconfig.SplitList(value), isOther)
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
