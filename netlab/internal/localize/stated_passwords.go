package localize

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/jaas"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// unknownWord stands for a variable in a JAAS config, where the parser would not take ${...} outside quotes.
const unknownWord = "brokerlab-unknown-value"

// unknownOptions matches variables that stand for whole options, between the characters around them.
var unknownOptions = regexp.MustCompile(`([^=\s])(?:\s+` + unknownWord + `)+(\s+[^=\s]|\s*;)`)

// parseWithVariables returns the passwords of a PLAIN login module by user, or nil for any other text. Names and
// passwords have [unknownWord] in place of each variable.
func parseWithVariables(module string) map[string]string {
	module = providerReference.ReplaceAllString(module, unknownWord)
	modules, _ := jaas.Parse(unknownOptions.ReplaceAllString(module, "$1 user_"+unknownWord+"=x$2"))
	if len(modules) != 1 || modules[0].Class != jaas.PlainLoginModule {
		return nil
	}
	return jaas.PlainUsers(modules)
}

func isUnknown(text string) bool { return strings.Contains(text, unknownWord) }

// testStatedPasswords is for a listener whose JAAS config the lab dropped, because it has a variable. A user whose
// password the lab file states is still tested against that config, unless the variable may be in the user's own entry.
func (n *node) testStatedPasswords(l topology.Listener) {
	written := n.written.Config
	key := serverconfig.ListenerKey(written, l.Name, jaasName(plain))
	hasHandler := written[serverconfig.ListenerKey(written, l.Name, plainHandler)] != ""
	passwords := parseWithVariables(written[key])
	if passwords == nil || !n.written.IsFromFile(key) || hasHandler || !slices.Contains(n.mechanisms(l), plain) {
		return
	}
	mayHaveOtherUsers := slices.ContainsFunc(slices.Collect(maps.Keys(passwords)), isUnknown)
	var logins []topology.User
	for i, u := range n.lab.Users {
		password, isListed := passwords[u.SASLName()]
		isStated := i < len(n.writtenLab.Users) && n.hasOwnPassword(n.writtenLab.Users[i])
		switch {
		case !isStated, isUnknown(password):
		case isListed:
			u.Password = password
		case !mayHaveOtherUsers:
			continue
		}
		logins = append(logins, u)
	}
	if !slices.Equal(logins, n.lab.Users) {
		n.setJAAS(l, plain, PlainLogins(logins))
	}
}
