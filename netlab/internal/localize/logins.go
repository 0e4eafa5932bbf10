package localize

import (
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/jaas"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// PlainLogins returns a sasl.jaas.config with which the users can log in with PLAIN.
func PlainLogins(users []topology.User) string {
	return withOptions(jaas.PlainLoginModule+" required;", userOptions(users))
}

func userOptions(users []topology.User) string {
	var options strings.Builder
	for _, u := range users {
		option := "user_" + u.SASLName()
		if strings.Contains(u.Name, "@") || u.Login != "" { // The JAAS parser would not read such a name as one word.
			option = jaas.Quote(option)
		}
		fmt.Fprintf(&options, " %s=%s", option, jaas.Quote(u.Password))
	}
	return options.String()
}

// withOptions appends options to a login module. They replace earlier ones of the same name.
func withOptions(module, options string) string {
	body, _, hasEnd := strings.CutLast(module, ";")
	if !hasEnd { // the broker reports that
		return module
	}
	return body + options + ";"
}

func jaasName(mechanism string) string { return strings.ToLower(mechanism) + ".sasl.jaas.config" }

func (n *node) jaasKey(l topology.Listener, mechanism string) string {
	return n.listenerKey(l, jaasName(mechanism))
}

// setJAAS sets the login module of one listener. Without the listener's prefix, the lab's default would hide it.
func (n *node) setJAAS(l topology.Listener, mechanism, module string) {
	n.Config[serverconfig.Prefix(l.Name)+jaasName(mechanism)] = module
}

// loginModule returns the module that a key holds, or the zero value if the key is unset or invalid.
func (n *node) loginModule(key string) jaas.LoginModule {
	modules, _ := jaas.Parse(n.Config[key]) // the broker reports the error
	if len(modules) != 1 {
		return jaas.LoginModule{}
	}
	return modules[0]
}

// filePasswords returns the PLAIN passwords that the file gives a listener, by user. It returns nil if the file does
// not decide about them.
func (n *node) filePasswords(l topology.Listener) map[string]string {
	key := n.jaasKey(l, plain)
	module := n.loginModule(key)
	hasHandler := n.Config[n.listenerKey(l, plainHandler)] != ""
	isUsed := slices.Contains(n.mechanisms(l), plain) && !hasHandler
	if !isUsed || !n.IsFromFile(key) || module.Class != jaas.PlainLoginModule {
		return nil
	}
	return jaas.PlainUsers([]jaas.LoginModule{module})
}

const plainHandler = "plain.sasl.server.callback.handler.class"

// hasOwnPassword reports whether a user has a password from the lab file, or from a config-file.
func (n *node) hasOwnPassword(u topology.User) bool {
	return n.lab.StatedPasswords[u.Name] || u.Password != topology.DefaultPassword(u.Name)
}

// takePasswords gives the lab's users the file's passwords, unless the lab file states others.
func (n *node) takePasswords() {
	for _, l := range n.saslListeners() {
		n.dropForeignModules(l)
		passwords := n.filePasswords(l)
		for i, u := range n.lab.Users {
			if password := passwords[u.SASLName()]; isPassword(password) && !n.hasOwnPassword(u) {
				n.setPassword(i, password)
				n.takesPasswords = true
			}
		}
	}
}

func isPassword(text string) bool { return text != "" && !providerReference.MatchString(text) }

// setPassword changes the password of a user, and of the groups that send it.
func (n *node) setPassword(user int, password string) {
	before := n.lab.Users[user]
	n.lab.Users[user].Password = password
	for i := 0; n.lab.Scenario != nil && i < len(n.lab.Scenario.Clients); i++ {
		if c := &n.lab.Scenario.Clients[i]; c.User == before {
			c.User.Password = password
		}
	}
}

// dropForeignModules removes a listener's login modules whose class or handler the node lacks.
func (n *node) dropForeignModules(l topology.Listener) {
	_, lostHandler := n.replaced[serverconfig.ListenerKey(n.written.Config, l.Name, plainHandler)]
	for _, mechanism := range n.mechanisms(l) {
		key := n.jaasKey(l, mechanism)
		switch class := n.loginModule(key).Class; {
		case !n.IsFromFile(key), class == "":
		case mechanism == plain && lostHandler:
			n.drop(key)
		case !isApacheClass(class) && n.cannotLoad(class):
			n.replace(key, "", keyclass.AccessPlugins)
			n.leaveUnchecked(key, keyclass.AccessPlugins, "the lab's users replace this login module; "+useOwnKafka)
		}
	}
}

// addLogins lets the lab's users log in on each SASL listener.
func (n *node) addLogins() {
	for _, l := range n.saslListeners() {
		if passwords := n.filePasswords(l); passwords != nil {
			n.addPlainUsers(l, passwords)
		} else {
			n.testStatedPasswords(l)
		}
		if slices.Contains(n.mechanisms(l), oauthBearer) && n.Config[n.jaasKey(l, oauthBearer)] == "" {
			n.setJAAS(l, oauthBearer, jaas.OAuthBearerLoginModule+" required;")
		}
	}
}

// addPlainUsers adds the lab's users to those of the file. A user whose password the lab file states is tested against
// the file, and so is not added.
func (n *node) addPlainUsers(l topology.Listener, passwords map[string]string) {
	key := n.jaasKey(l, plain)
	var added []topology.User
	var missingUsers []string
	for i, written := range n.writtenLab.Users {
		u := n.lab.Users[i]
		password, isListed := passwords[u.SASLName()]
		groups := n.plainGroups(l, u)
		switch {
		case n.hasOwnPassword(written):
		case !isListed:
			added = append(added, u)
			if len(groups) > 0 || n.hasExpectation(l, u) {
				missingUsers = append(missingUsers, u.Name)
			}
		case isPassword(password): // it may differ between listeners
			for _, c := range groups {
				c.User.Password = password
			}
		}
	}
	if len(missingUsers) > 0 {
		n.reportMistake(key, keyclass.Secrets, "the lab added users that the file does not have: "+strings.Join(missingUsers, ", "))
	}
	n.setJAAS(l, plain, withOptions(n.Config[key], userOptions(added)))
}

// plainGroups returns the groups that send a user's password to a listener with PLAIN.
func (n *node) plainGroups(l topology.Listener, u topology.User) []*topology.Clients {
	return slices.DeleteFunc(n.groups(l), func(c *topology.Clients) bool {
		return c.User != u || c.Mechanism != "" && c.Mechanism != plain
	})
}

// hasExpectation reports whether brokerlab check may log in as a user on a listener.
func (n *node) hasExpectation(l topology.Listener, u topology.User) bool {
	name := "User:" + u.SASLName()
	return slices.ContainsFunc(n.lab.Expect, func(e topology.Expectation) bool {
		return e.Principal == name && (e.Listener == "" || strings.EqualFold(e.Listener, l.Name))
	})
}
