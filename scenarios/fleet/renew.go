package fleet

import (
	"cmp"
	"crypto/tls"
)

// Renew replaces the password and the TLS settings of the running group named g.Name with those of g. Its clients use
// them for their next connection and their next re-authentication. Renew has no effect on a group that is not running,
// or on applications, whose libraries do not reload credentials.
func (p *Population) Renew(g Group) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.cohorts[g.Name]
	if c == nil || c.members == nil || c.App != nil {
		return nil
	}
	renewedGroup := c.prepared.Group
	renewedGroup.Password = g.Password
	renewedGroup.TLS = g.TLS
	groups, err := prepareGroups(&Plan{Groups: []Group{renewedGroup}})
	if err != nil {
		return err
	}
	groups[0].config.ClientSessionCache = p.fleet.sessions.cacheFor(&renewedGroup)
	c.prepared.renewed.Store(groups[0])
	return nil
}

// credentials returns the group from the latest [Population.Renew], which has the current password and certificates, or
// g itself if there was no renewal.
func (g *preparedGroup) credentials() *preparedGroup { return cmp.Or(g.renewed.Load(), g) }

// currentTLS returns the TLS configuration for the next handshake with g's target.
func (g *preparedGroup) currentTLS() *tls.Config {
	current := g.credentials()
	if current == g {
		return g.config
	}
	return current.tlsFor(g.config.ServerName)
}
