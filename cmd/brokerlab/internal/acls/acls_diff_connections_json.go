package acls

import (
	"io"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclimpact"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/observe/snapshot"
)

// jsonImpact is the document of --connections with --format json.
type jsonImpact struct {
	Outcome      string            `json:"outcome"` // passed, failed or inconclusive
	Connections  int               `json:"connections"`
	Checked      int               `json:"checked"`
	Losing       int               `json:"losing"`
	NotChecked   int               `json:"notChecked"`
	Repeated     int               `json:"repeated"` // rows that were dropped as copies
	Unproven     []string          `json:"unproven"`
	Groups       []jsonImpactGroup `json:"groups"`
	AtRisk       []jsonAtRisk      `json:"atRisk"`
	Absent       []string          `json:"absentPrincipals"`
	KafkaVersion *JSONVersion      `json:"kafkaVersion,omitempty"` // if CIDR hosts matter
	Notes        []string          `json:"notes"`
	Coverage     snapshot.Coverage `json:"coverage"`
	Recorded     bool              `json:"recorded"` // short connections are included
}

type jsonImpactGroup struct {
	Principal   string             `json:"principal"`
	Connections int                `json:"connections"`
	Clients     []jsonImpactClient `json:"clients"`
	Witness     string             `json:"witness"` // the address that before and after are for
	Loses       []jsonLoss         `json:"loses"`
}

type jsonImpactClient struct {
	Address         string `json:"address"` // formatted as Kafka prints addresses
	SoftwareName    string `json:"softwareName,omitempty"`
	SoftwareVersion string `json:"softwareVersion,omitempty"`
	Connections     int    `json:"connections"`
}

// jsonLoss describes the operations that are newly denied on one resource. Its fields mean the same as in
// [jsonDecision].
type jsonLoss struct {
	ResourceType string   `json:"resourceType"`
	ResourceName string   `json:"resourceName"`
	StandsFor    string   `json:"standsFor,omitempty"`
	Denied       []string `json:"denied"`
	Before       string   `json:"before,omitempty"`
	After        string   `json:"after,omitempty"`
}

// jsonAtRisk describes a client address whose principal is unknown. Its clients are at risk, because some principals
// would lose a permission when they connect from this address.
type jsonAtRisk struct {
	Address     string `json:"address"`
	Connections int    `json:"connections"`
	// the principals that would lose a permission have new ALLOW ACLs for hosts or CIDR ranges, none of which covers
	// this address
	Outside    bool     `json:"outside"`
	Losers     int      `json:"losers"`     // the number of principals that lose a permission from this address
	Principals []string `json:"principals"` // the first few principals that Losers counts, or all of them with --all
}

func (r *impactReport) printJSON(out io.Writer) error {
	doc := jsonImpact{
		Connections: r.Checked + r.NotChecked, Checked: r.Checked, Losing: r.Losing, NotChecked: r.NotChecked, Repeated: r.snapshot.Repeated,
		Unproven: append([]string{}, r.Unproven...), Groups: []jsonImpactGroup{}, AtRisk: []jsonAtRisk{}, Absent: append([]string{}, r.Absent...),
		KafkaVersion: r.version, Notes: append([]string{"Clients that are not in the snapshot are not covered."}, r.notes...),
		Coverage: r.snapshot.Coverage, Recorded: r.snapshot.Recorded,
	}
	doc.Outcome = string(r.outcome())
	for _, g := range r.Groups {
		doc.Groups = append(doc.Groups, impactGroupOf(g))
	}
	for _, a := range r.AtRisk {
		listed, _ := firstItems(a.Losers, listedItems, r.all)
		doc.AtRisk = append(doc.AtRisk, jsonAtRisk{acl.HostText(a.Address), a.Connections, a.Outside, len(a.Losers), listed})
	}
	return cli.PrintJSON(out, doc)
}

func impactGroupOf(g *aclimpact.Group) jsonImpactGroup {
	j := jsonImpactGroup{Principal: g.Principal, Connections: g.Connections, Witness: acl.HostText(g.Losses[0].Witness)}
	for _, c := range g.Clients {
		j.Clients = append(j.Clients, jsonImpactClient{acl.HostText(c.Address), c.Software, c.Version, c.Connections})
	}
	for i := range g.Losses {
		c := &g.Losses[i]
		loss := jsonLoss{ResourceType: c.Resource.Type.String(), ResourceName: c.Resource.Name, StandsFor: c.Resource.Others, Denied: operationNames(c.Denied)}
		if c.Resource.Name != audit.AtLeastOne {
			loss.Before, loss.After = c.Before.String(), c.After.String()
		}
		j.Loses = append(j.Loses, loss)
	}
	return j
}
