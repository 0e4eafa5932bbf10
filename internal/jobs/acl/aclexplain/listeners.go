package aclexplain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// splitListeners finds the client listeners that can give the principal, unless the identity names its listeners already.
func (id *Identity) splitListeners(c *serverconfig.Config) {
	if len(id.Listeners) > 0 || !c.ListenersSet {
		return
	}
	c = c.ForClient(id.Principal)
	for _, l := range c.Listeners {
		if _, err := identifyName(c, id.Principal, []serverconfig.Listener{l}); err == nil {
			id.giving = append(id.giving, serverconfig.WrittenName(c, l))
		} else {
			id.others = append(id.others, l)
		}
	}
}

// onlyOnListeners returns a note with the client listeners on which an allowed query holds, unless it holds on all.
func (e *Explainer) onlyOnListeners(q Query) []string {
	holding := slices.Clone(q.Identity.giving)
	var others []string
	for _, l := range q.Identity.others {
		name := serverconfig.WrittenName(e.setup.Config, l)
		switch {
		case l.SASL(), l.UsesCertificate():
			others = append(others, "on "+name+" no client has this principal")
		case e.allowsAnonymous(q):
			holding = append(holding, name)
		default:
			others = append(others, "on "+name+" every client is "+principal.Anonymous)
		}
	}
	if len(holding) == 0 || len(others) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("this holds only on %s: %s", strings.Join(holding, ", "), strings.Join(others, "; "))}
}

// allowsAnonymous reports whether the request of a query is allowed without authentication too.
func (e *Explainer) allowsAnonymous(q Query) bool {
	q.Principal = principal.Anonymous
	dependsOnAddress := q.AnyAddress && e.chooseAddress(&q) != nil
	return !dependsOnAddress && e.own.Authorize(q.Query)
}
