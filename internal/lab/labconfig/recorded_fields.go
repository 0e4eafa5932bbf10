package labconfig

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig/container"
	"github.com/brokerlab/brokerlab/internal/lab/configset"
)

// recordedField returns a value of a deployment's field in the form in which a record holds and compares it. No rule
// recognizes every secret in free text, such as a bearer token, so that text becomes a digest.
func recordedField(field *serverconfig.Field, value string) string {
	config := configset.Config{Value: value}
	if field.Kind == serverconfig.TextField {
		config.Key = "." + field.Name // the names of secrets, such as .key, include the dot
	}
	isReadable := field.Kind == serverconfig.PlainField || isHarmlessText(field.Name, value)
	switch {
	case isSwitch(value), value == "":
		return strings.ToLower(value)
	case field.Kind == serverconfig.ReferenceField:
	case config.Shown() != config && field.Kind == serverconfig.TextField:
		return present
	case config.Shown() != config: // it only looks like a secret, as the path of a volume may
	case isReadable && value != Any && len(value) <= maxRecordedBytes:
		return value
	}
	return digest(value)
}

var (
	hostName = regexp.MustCompile(`\A(\*\.)?([a-z0-9-]{1,63}\.)+[a-z]{2,63}\.?(:\d{1,5})?\z`)
	// namesHosts matches the last part of a field's name if that is about hosts. Elsewhere a token could look like one.
	namesHosts = regexp.MustCompile(`(?i)(host|dns|domain|address)[^./]*\z`)
)

// isHarmlessText reports whether the value of a field is empty or a placeholder, or lists only numbers and addresses.
func isHarmlessText(name, value string) bool {
	if slices.Contains([]string{"{}", "[]", container.Placeholder}, value) {
		return true
	}
	isOther := func(item string) bool {
		isHost := namesHosts.MatchString(name) && hostName.MatchString(item)
		return !isHost && !number.MatchString(item) && !isAddress(item)
	}
	return !slices.ContainsFunc(kafkaconfig.SplitList(value), isOther)
}

// isAddress reports whether text is an IP address, a CIDR range, or an address with a port.
func isAddress(text string) bool {
	_, errAddress := netip.ParseAddr(text)
	_, errRange := netip.ParsePrefix(text)
	_, errPort := netip.ParseAddrPort(text)
	isValid := errAddress == nil || errRange == nil || errPort == nil
	return isValid && !strings.Contains(text, "%") // a zone can be any text
}
