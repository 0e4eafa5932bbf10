package acl

import (
	"fmt"
	"strings"
)

// repoSettings are a broker's access settings, as keys and values.
type repoSettings [][2]string

const repoLogins = `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" ` +
	`password="a" user_admin="a" user_shop="s" user_billing="b" user_audit="c" user_search="d";`

var repoBrokerSettings = repoSettings{
	{"listeners", "CLIENT://:9092"},
	{"listener.security.protocol.map", "CLIENT:SASL_PLAINTEXT"},
	{"inter.broker.listener.name", "CLIENT"},
	{"sasl.enabled.mechanisms", "PLAIN"},
	{"sasl.mechanism.inter.broker.protocol", "PLAIN"},
	{"listener.name.client.plain.sasl.jaas.config", repoLogins},
	{"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
	{"super.users", "User:admin"},
	{"allow.everyone.if.no.acl.found", "false"},
}

func (s repoSettings) properties() string {
	var text strings.Builder
	for _, setting := range s {
		fmt.Fprintf(&text, "%s=%s\n", setting[0], setting[1])
	}
	return text.String()
}

// variables prints each setting as a container's variable, in a format that takes the name and the value.
func (s repoSettings) variables(format string) string {
	var text strings.Builder
	for _, setting := range s {
		fmt.Fprintf(&text, format, "KAFKA_"+strings.ToUpper(strings.ReplaceAll(setting[0], ".", "_")), setting[1])
	}
	return text.String()
}

func (g *aclRepo) maybeWriteProperties(e repoEnv) {
	if e.oneIn(2) {
		return
	}
	name := g.maybeLink(e, e.file("server.properties"))
	g.files.write(name, repoBrokerSettings.properties())
	g.offerSettings(e, name)
}

// offerSettings offers the edits of a file that has repoBrokerSettings, in any form.
func (g *aclRepo) offerSettings(e repoEnv, name string) {
	replace := func(old, replacement string) func(repoTree) {
		return func(t repoTree) { t.replace(name, old, replacement) }
	}
	g.offer(e, "access setting", replace("false", "true"))
	g.offer(e, "access setting", replace("CLIENT:SASL_PLAINTEXT", "CLIENT:PLAINTEXT"))
	g.offer(e, "access setting", replace("org.apache.kafka.metadata.authorizer.StandardAuthorizer", ""))
	g.offer(e, "super user", replace("User:admin", "User:admin;User:billing"))
	g.offer(e, "login added", replace(`user_shop=`, `user_eve="e" user_shop=`))
	g.offerDenial(e, "login removed", "shop", replace(` user_shop="s"`, ""))
	if e.isProd() && g.isReviewed(name) {
		g.offerComment(name)
	}
}
