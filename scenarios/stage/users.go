package stage

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Scram creates SCRAM credentials for a user on the running broker, with the password NAME-secret. On a SASL listener,
// [Stage.Group], [Stage.Client] and [Stage.ClientSettings] then use that mechanism for the user. The user needs no
// entry in [Users], but has no certificate without one. Any mechanism other than SCRAM-SHA-512 selects SCRAM-SHA-256. A
// second call for the same user does nothing, even with another mechanism.
func (s *Stage) Scram(ctx context.Context, user, mechanism string) {
	GinkgoHelper()
	scramMechanism := kadm.ScramSha256
	if mechanism == fleet.ScramSHA512 {
		scramMechanism = kadm.ScramSha512
	}
	s.mu.Lock()
	_, exists := s.scramMechanisms[user]
	if !exists {
		s.scramMechanisms[user] = scramMechanism.String()
	}
	s.mu.Unlock()
	if exists {
		return
	}
	results, err := s.kadm.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{
		User: user, Mechanism: scramMechanism, Iterations: 4096, Password: s.password(user),
	}})
	Expect(err).NotTo(HaveOccurred())
	Expect(results.Error()).NotTo(HaveOccurred())
	s.awaitApplied(ctx, "the credentials of "+user, func() bool { return s.HasUser(ctx, user) })
}

// scramMechanism returns the mechanism of a user that [Stage.Scram] created, and "" for other users.
func (s *Stage) scramMechanism(user string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.scramMechanisms[user]
}

// password returns the password of a user that [Stage.Scram] created or that the lab defines. It fails the spec for any
// other user.
func (s *Stage) password(user string) string {
	GinkgoHelper()
	if s.scramMechanism(user) != "" {
		return topology.DefaultPassword(user)
	}
	account := s.labUser(user)
	if account == nil {
		s.failUnknownUser(user)
	}
	return account.Password
}

// labUser returns the user of the lab with this name, or nil.
func (s *Stage) labUser(name string) *topology.User {
	users := s.lab.Topology().Users
	if i := slices.IndexFunc(users, func(u topology.User) bool { return u.Name == name }); i >= 0 {
		return &users[i]
	}
	return nil
}

// checkUser fails the spec unless user is [Nobody] or has a certificate.
func (s *Stage) checkUser(user string) {
	GinkgoHelper()
	if user != Nobody && s.labUser(user) == nil {
		s.failUnknownUser(user)
	}
}

// failUnknownUser fails the spec with a list of the users.
func (s *Stage) failUnknownUser(name string) {
	GinkgoHelper()
	var names []string
	for _, u := range s.lab.Topology().Users {
		names = append(names, u.Name)
	}
	s.mu.Lock()
	scramUsers := slices.Sorted(maps.Keys(s.scramMechanisms))
	s.mu.Unlock()
	for _, user := range scramUsers {
		if s.labUser(user) == nil {
			names = append(names, user+" without a certificate")
		}
	}
	Fail(fmt.Sprintf("unknown user %q (there are: %s): add it with stage.Users", name, strings.Join(names, ", ")))
}
