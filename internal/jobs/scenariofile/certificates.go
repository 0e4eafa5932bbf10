package scenariofile

import (
	"context"
	"fmt"
	"os"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// changeTLS carries out a certificate or trust step. It ends when running brokers use the new stores; others load them at their start.
func (r *run) changeTLS(ctx context.Context, s *plan.Step) error {
	if err := r.clients.keepCertificates(&s.Certificate); err != nil {
		return err
	}
	err := r.live.ChangeTLS(ctx, netlab.TLSChange{Certificate: s.Certificate, Trust: s.Trust})
	for _, n := range r.live.Nodes() {
		if err == nil && s.ChangesStores(n.Name) && !r.nodes.isStopped(n.Name) {
			var configs []topology.ConfigChange
			if configs, err = n.ReloadConfigs(); err == nil {
				reload := map[string]string{}
				for _, c := range configs {
					reload[c.Key] = c.Value
				}
				err = r.admins.alterConfigs(ctx, n.Name, reload)
			}
		}
	}
	for i := range r.lab.Scenario.Clients {
		if c := &r.lab.Scenario.Clients[i]; err == nil && (s.Trust[c.Name] != nil || s.Certificate.IsFor(c)) {
			err = r.clients.renew(c.Name)
		}
	}
	return err
}

// keepCertificates saves the certificates of the groups that will not get the next one, and forgets those of the groups
// that will. Call it before the user's file is replaced.
func (cg *clientGroups) keepCertificates(next *topology.Certificate) error {
	for name := range cg.keptPEMs {
		if next.IsFor(cg.plan.Group(name)) {
			delete(cg.keptPEMs, name)
		}
	}
	for _, name := range next.Except {
		if cg.keptPEMs[name] != "" {
			continue
		}
		pem, err := os.ReadFile(cg.live.UserPEM(next.User))
		if err != nil {
			return fmt.Errorf("keep the certificate of group %s: %w", name, err)
		}
		if cg.keptPEMs == nil {
			cg.keptPEMs = map[string]string{}
		}
		cg.keptPEMs[name] = string(pem)
	}
	return nil
}
