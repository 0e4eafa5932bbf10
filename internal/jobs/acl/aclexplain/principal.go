package aclexplain

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// Identity holds the principal that a client gets, and how it was derived.
type Identity struct {
	Principal string   // Type:name
	Subject   string   // the subject of the client's certificate, as Kafka prints it; "" if a principal was given
	Listeners []string // the listeners on which the client gets the principal; empty if no listener was considered
	Notes     []string

	// If no listener was considered: the client listeners on which a client can have the principal, and those on which
	// none can.
	listenersWithPrincipal    []string
	listenersWithoutPrincipal []serverconfig.Listener
}

// Identify returns the principal of a client. who is Type:name or the subject of a certificate. listener may be "": a subject
// must then get the same principal on all SSL listeners.
//
// It is an error if no such client can send a request on the listener.
func Identify(c *serverconfig.Config, who, listener string) (Identity, error) {
	kind, _, typed := acl.SplitPrincipal(who)
	typed = typed && !strings.Contains(kind, "=")
	switch {
	case who == "":
		return Identity{}, errors.New("missing principal: give Type:name, or the distinguished name of a certificate")
	case isBareName(who):
		return Identity{}, bareNameError(who, "User:"+who)
	}
	c = c.ForClient(who)
	var chosen []serverconfig.Listener
	if listener != "" {
		if !c.ListenersSet {
			return Identity{}, fmt.Errorf("listener %q is unknown: give --properties or --set with the broker's listeners", listener)
		}
		l, err := c.Listener(listener)
		if err != nil {
			return Identity{}, err
		}
		chosen = append(chosen, l)
	}
	if typed {
		return identifyName(c, who, chosen)
	}
	return identifySubject(c, who, chosen)
}

// isBareName reports whether who is a name without a type, and not a certificate's subject.
func isBareName(who string) bool { return who != "" && !strings.ContainsAny(who, ":=") }

func bareNameError(who, example string) error {
	return fmt.Errorf("invalid principal %q: give Type:name, such as %s, or the distinguished name of a certificate",
		who, textfmt.Printable(example))
}

// identifyName checks that a client can be who on the chosen listener, if there is one.
func identifyName(c *serverconfig.Config, who string, chosen []serverconfig.Listener) (Identity, error) {
	id := Identity{Principal: who}
	if len(chosen) == 0 {
		if why, instead := Impossible(c, who); why != "" {
			id.Notes = append(id.Notes, withAdvice(why, instead))
		}
		return id, nil
	}
	l := chosen[0]
	id.Listeners = []string{l.Name}
	kind, name, _ := acl.SplitPrincipal(who)
	var why string
	switch {
	case c.HasCustomBuilder():
	case who == principal.Anonymous:
		if _, err := l.Principal(principal.Credential{}); err != nil {
			why = err.Error()
		}
	case kind != "User":
		why = onlyUsers
	case l.SASL():
		alone := *c
		alone.Listeners = chosen
		why = withAdvice(Impossible(&alone, who))
	case !l.UsesCertificate():
		why = anonymousOnly(l)
	case !l.Rules.MayProduce(name):
		why = withAdvice("no certificate gets this name from ssl.principal.mapping.rules", certificatePrincipal(l.Rules, name))
	}
	if why != "" {
		return Identity{}, fmt.Errorf("no client is %q on listener %s: %s", who, l.Name, why)
	}
	return id, nil
}

func withAdvice(why, instead string) string {
	if instead == "" {
		return why
	}
	return why + "; such a client is " + instead
}

func anonymousOnly(l serverconfig.Listener) string {
	if l.TLS() {
		return "every client of " + l.Name + " is " + principal.Anonymous + ", with or without a certificate, because ssl.client.auth is none"
	}
	return "every client of " + l.Name + " is " + principal.Anonymous + ", because the protocol is PLAINTEXT"
}

// identifySubject maps a subject on the chosen listener, or else on all SSL listeners.
func identifySubject(c *serverconfig.Config, who string, chosen []serverconfig.Listener) (Identity, error) {
	subject, notes, err := readSubject(who)
	if err != nil {
		return Identity{}, err
	}
	id := Identity{Subject: subject, Notes: notes}
	if !c.ListenersSet {
		name, err := c.Rules.Map(subject)
		if err != nil {
			return Identity{}, err
		}
		id.Principal = "User:" + name
		return id, nil
	}
	if len(chosen) == 0 {
		chosen = slices.DeleteFunc(slices.Clone(c.Listeners), func(l serverconfig.Listener) bool { return l.Protocol != "SSL" })
	}
	if len(chosen) == 0 {
		return Identity{}, fmt.Errorf("a certificate decides the principal only on an SSL listener, and there is none (listeners: %s): "+
			"give the principal as User:name", describeListeners(c.Listeners))
	}
	var outcomes []string
	var refusal error
	agree := true
	for i, l := range chosen {
		if l.SASL() {
			return Identity{}, fmt.Errorf("on listener %s (%s) the principal is the SASL user, not the certificate's subject: give it as User:name", l.Name, l.Protocol)
		}
		got, err := l.Principal(principal.Credential{Subject: subject})
		agree = agree && (i == 0 || got == id.Principal)
		id.Principal, id.Listeners = got, append(id.Listeners, l.Name)
		outcome := fmt.Sprintf("%q", got)
		if err != nil {
			outcome, refusal = "refused (no mapping rule applies)", err
		} else if !l.UsesCertificate() {
			id.Notes = append(id.Notes, anonymousOnly(l))
		}
		outcomes = append(outcomes, l.Name+": "+outcome)
	}
	switch {
	case !agree:
		return Identity{}, fmt.Errorf("the principal of %q depends on the listener (%s): select one with --listener, or give User:name",
			subject, strings.Join(outcomes, "; "))
	case refusal != nil:
		return Identity{}, fmt.Errorf("the broker closes this client's connection on listener %s: %w", strings.Join(id.Listeners, ", "), refusal)
	}
	return id, nil
}

func describeListeners(listeners []serverconfig.Listener) string {
	texts := make([]string, len(listeners))
	for i, l := range listeners {
		texts[i] = l.Name + ":" + l.Protocol
	}
	return strings.Join(texts, ", ")
}
