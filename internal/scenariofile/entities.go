package scenariofile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

// checkQuotas refuses quota steps that would do nothing. If the lab runs programs, which may use any client ID or set quotas, it warns.
func (s *Scenario) checkQuotas() error {
	clientIDs := map[string]bool{topology.DefaultEntity: true}
	for i := range s.lab.Scenario.Clients {
		clientIDs[s.lab.Scenario.Clients[i].ClientID] = true
	}
	programs := slices.ContainsFunc(s.lab.Nodes, func(n topology.Node) bool { return n.Kind == topology.Exec })
	set := map[[4]string]bool{}
	var problems []string
	for i := range s.lab.Scenario.Steps {
		step := &s.lab.Scenario.Steps[i]
		programs = programs || step.Action == topology.ActionExec
		entity := step.Quota.Entity
		quota := func(key string) [4]string { return [4]string{entity["user"], entity["client-id"], entity["ip"], key} }
		if id, ok := entity["client-id"]; ok && !clientIDs[id] {
			problems = append(problems, fmt.Sprintf("%s: no group has the client-id %.100q: a group's client-id defaults to its name", step.At, id))
		}
		for _, key := range step.Quota.Remove {
			if !set[quota(key)] {
				problems = append(problems, fmt.Sprintf("%s: there is no %s to remove: name the same user, client-id or ip as the step that set it", step.At, key))
			}
			delete(set, quota(key))
		}
		for key := range step.Quota.Set {
			set[quota(key)] = true
		}
	}
	if programs || len(problems) == 0 {
		s.Warnings = append(s.Warnings, problems...)
		return nil
	}
	return errors.New(strings.Join(problems, "\n"))
}
