package aclexplain

import (
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// Impossible returns why no client of the broker has the principal who, or "" if one may have it. If who looks like a subject,
// instead is the principal that a certificate with that subject gets.
//
// A name that looks like a subject is taken to mean a certificate, although a SASL user could have it.
func Impossible(c *serverconfig.Config, who string) (why, instead string) {
	name, isUser := strings.CutPrefix(who, "User:")
	isNamedUser := isUser && name != "*" && who != principal.Anonymous
	if !isNamedUser || c.HasCustomBuilder() {
		return "", ""
	}
	_, _, err := readSubject(name)
	isDN := err == nil
	if IsLongKerberosName(c, who) {
		return KerberosNamesAreShort, who[:strings.IndexAny(who, "@/")]
	}
	if !isDN && (!c.ListenersSet || slices.ContainsFunc(c.Listeners, serverconfig.Listener.SASL)) {
		return "", ""
	}
	rules := mappingRules(c)
	if slices.ContainsFunc(rules, func(r *principal.Rules) bool { return r.MayProduce(name) }) {
		return "", ""
	}
	if len(rules) == 0 && !slices.ContainsFunc(c.Listeners, serverconfig.Listener.SASL) {
		return "no client listener has SASL or takes the principal from a certificate (that needs SSL with ssl.client.auth): every client is User:ANONYMOUS", ""
	}
	if len(rules) == 0 {
		return "no client listener takes the principal from a certificate (that needs SSL with ssl.client.auth), " +
			"and only a SASL user of exactly this name would match", ""
	}
	for _, r := range rules {
		if instead = certificatePrincipal(r, name); instead != "" {
			break
		}
	}
	switch {
	case !isDN:
		return "no client has this name: there is no SASL listener, and ssl.principal.mapping.rules gives it to no certificate", ""
	case slices.ContainsFunc(rules, func(r *principal.Rules) bool { return len(r.List()) == 0 || !r.List()[0].Default }):
		return "no certificate gets this name from ssl.principal.mapping.rules", instead
	}
	return "no certificate has this name under the default ssl.principal.mapping.rules: Kafka prints a subject in RFC 2253 form", instead
}

// KerberosNamesAreShort is why no client has a principal for which [IsLongKerberosName] is true.
const KerberosNamesAreShort = "sasl.enabled.mechanisms has only GSSAPI (its default), and Kafka maps every Kerberos principal to a name without @ or /"

// IsLongKerberosName reports whether who is a Kerberos name with a realm or a host, and only GSSAPI could give it.
func IsLongKerberosName(c *serverconfig.Config, who string) bool {
	name, isUser := strings.CutPrefix(who, "User:")
	otherwise := func(l serverconfig.Listener) bool {
		return l.SASL() && !slices.Equal(l.Mechanisms, []string{"GSSAPI"}) || l.UsesCertificate() && l.Rules.MayProduce(name)
	}
	return isUser && strings.ContainsAny(name, "@/") && !strings.Contains(name, "=") &&
		slices.ContainsFunc(c.Listeners, serverconfig.Listener.SASL) && !slices.ContainsFunc(c.Listeners, otherwise) && !c.HasCustomBuilder()
}

// mappingRules returns the rules of every listener on which a certificate decides the principal.
func mappingRules(c *serverconfig.Config) (rules []*principal.Rules) {
	if !c.ListenersSet {
		return []*principal.Rules{c.Rules}
	}
	for _, l := range c.Listeners {
		if l.UsesCertificate() {
			rules = append(rules, l.Rules)
		}
	}
	return rules
}

// certificatePrincipal returns the principal of a certificate with the subject dn, or "" if there is none.
func certificatePrincipal(rules *principal.Rules, dn string) string {
	subject, _, err := readSubject(dn)
	name, unmapped := rules.Map(subject)
	if err != nil || unmapped != nil {
		return ""
	}
	return "User:" + name
}
