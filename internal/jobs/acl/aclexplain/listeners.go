package aclexplain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// splitListeners finds the client listeners on which a client can authenticate as the principal, unless the identity names
// its listeners already.
func (id *Identity) splitListeners(c *serverconfig.Config) {
	if len(id.Listeners) > 0 || !c.ListenersSet {
		return
	}
	c = c.ForClient(id.Principal)
	for _, l := range c.Listeners {
		if _, err := identifyName(c, id.Principal, []serverconfig.Listener{l}); err == nil {
			id.listenersWithPrincipal = append(id.listenersWithPrincipal, serverconfig.WrittenName(c, l))
		} else {
			id.listenersWithoutPrincipal = append(id.listenersWithoutPrincipal, l)
		}
	}
}

// onlyOnListeners returns a note with the client listeners on which an allowed query holds, unless it holds on all.
func (e *Explainer) onlyOnListeners(q Query) []string {
	allowedListeners := slices.Clone(q.Identity.listenersWithPrincipal)
	var whyNotElsewhere []string
	for _, l := range q.Identity.listenersWithoutPrincipal {
		name := serverconfig.WrittenName(e.setup.Config, l)
		switch {
		case l.SASL(), l.UsesCertificate():
			whyNotElsewhere = append(whyNotElsewhere, "on "+name+" no client has this principal")
		case e.allowsAnonymous(q):
			allowedListeners = append(allowedListeners, name)
		default:
			whyNotElsewhere = append(whyNotElsewhere, "on "+name+" every client is "+principal.Anonymous)
		}
	}
	if len(allowedListeners) == 0 || len(whyNotElsewhere) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("this holds only on %s: %s",
		strings.Join(allowedListeners, ", "), strings.Join(whyNotElsewhere, "; "))}
}

// allowsAnonymous reports whether the request of a query is allowed without authentication too.
func (e *Explainer) allowsAnonymous(q Query) bool {
	q.Principal = principal.Anonymous
	dependsOnAddress := q.AnyAddress && e.chooseAddress(&q) != nil
	return !dependsOnAddress && e.own.Authorize(q.Query)
}
