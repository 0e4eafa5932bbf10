package fleet

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Others can read a public [Pipe], such as a topic. A plan goes through one without its passwords and private keys, and
// the worker fills in its own. Only credentials that a lab made up stay in the plan.

// opCredentials is the command that asks a worker whether it has the credentials for a plan. It opens no client.
const opCredentials = "credentials"

// Credentials gives a group a worker's own login and client certificate, or returns an error that says what the worker
// lacks. It may be called from several goroutines.
type Credentials func(context.Context, *Group) error

func (g *Group) isInLab() bool { return g.From != nil && g.From.Namespace != "" }

// hasUsersCredentials reports whether the group has a password or a private key that no lab made up.
func (g *Group) hasUsersCredentials() bool {
	if g.isInLab() { // a lab issues all its client certificates, but a file can give it passwords
		return g.Password != "" && g.Password != topology.DefaultPassword(g.Username)
	}
	return g.Password != "" || g.TLS.Key != ""
}

// withoutCredentials returns a copy of the plan for a public pipe.
func (p *Plan) withoutCredentials() (*Plan, error) {
	public := *p
	public.Groups = slices.Clone(p.Groups)
	for i := range public.Groups {
		g := &public.Groups[i]
		if !g.hasUsersCredentials() {
			continue
		}
		if g.isInLab() {
			return nil, fmt.Errorf("the password of the lab's user %s is from a file, and must not reach the workers' "+
				"topic: leave out --workers, or connect as a user whose password the lab makes up", g.Username)
		}
		g.OwnCredentials = true
		g.OwnCertificate = g.TLS.Key != ""
		g.Username, g.Password = "", ""
		g.TLS.Certificate, g.TLS.Key = "", ""
	}
	return &public, nil
}

// withoutCredentials returns a copy of the command for a public pipe.
func (c *command) withoutCredentials() (*command, error) {
	public := *c
	switch {
	case c.Population != nil:
		return nil, errors.New("a population cannot run on the workers of a topic")
	case c.Plan != nil:
		plan, err := c.Plan.withoutCredentials()
		if err != nil {
			return nil, err
		}
		public.Plan = plan
	case c.Churn != nil:
		plan, err := c.Churn.withoutCredentials()
		if err != nil {
			return nil, err
		}
		public.Churn = new(*c.Churn)
		public.Churn.Plan = *plan
	}
	return &public, nil
}

// CheckCredentials returns an error for the first worker that lacks its own credentials for the groups. Call it before
// [Workers.Add], so that no worker opens clients if another cannot.
func (w *Workers) CheckCredentials(groups []Group) error {
	if !slices.ContainsFunc(groups, func(g Group) bool { return g.hasUsersCredentials() }) {
		return nil
	}
	for _, worker := range w.workers {
		check := &command{Op: opCredentials, Plan: &Plan{Groups: groups}}
		if err := worker.roundTrip(check, &workerResponse{}, func(Progress) {}); err != nil {
			return err
		}
	}
	return nil
}

// addCredentials gives the worker's own credentials to the groups that ask for them.
func (s *workerServer) addCredentials(ctx context.Context, plan *Plan) error {
	if plan == nil {
		return errors.New("the command has no plan")
	}
	for i := range plan.Groups {
		g := &plan.Groups[i]
		if !g.OwnCredentials {
			continue
		}
		if s.credentials == nil {
			return errors.New("the clients need credentials, and this worker has none: " +
				"start it with --brokers-config and a client.properties file for the brokers")
		}
		if err := s.credentials(ctx, g); err != nil {
			return err
		}
	}
	return nil
}
