// Package applications finds the applications in Kafka's request and authorizer logs, and decides whether a later Kafka
// release would accept their requests.
package applications

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalog"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
)

// Application is a client of the request logs. Without Requests it is a principal of the authorizer log.
type Application struct {
	ClientID         string              `json:"clientId,omitempty"`
	Principal        string              `json:"principal"`
	Software         string              `json:"softwareName,omitempty"`
	SoftwareVersion  string              `json:"softwareVersion,omitempty"`
	Addresses        []netip.Addr        `json:"clientAddresses,omitempty"`
	Listeners        []string            `json:"listeners,omitempty"`
	LastSeen         string              `json:"lastSeen,omitempty"`
	Topics           map[string][]string `json:"topics,omitempty"` // by use
	Groups           []string            `json:"groups,omitempty"`
	TransactionalIDs []string            `json:"transactionalIds,omitempty"`
	Requests         []Request           `json:"requests,omitempty"`
	Refused          []Request           `json:"refused,omitempty"`

	// IsNode is set if it sent what only brokers and controllers send, and neither produces nor has a group.
	IsNode bool `json:"-"`
}

// Request has the versions in which an application sent one API's requests.
type Request struct {
	Name     string  `json:"name"`
	Versions []int16 `json:"versions"`
	Oldest   int16   `json:"oldestAccepted,omitempty"`
}

// newApplication counts every version that target refuses, not only the highest: instances of different age can share a client
// ID. Version probes need no exception: those that reach a broker of 2.8 or later are ApiVersions and Metadata, which keep v0.
func newApplication(from *kafkalog.Application, target kafkaversion.Release) *Application {
	a := &Application{
		ClientID: from.ClientID, Principal: from.Principal, Software: from.Software, SoftwareVersion: from.SoftwareVersion, Addresses: from.Addresses,
		Listeners: from.Listeners, LastSeen: from.Last, Topics: map[string][]string{}, Groups: from.Groups, TransactionalIDs: from.TransactionalIDs,
	}
	uses := map[kafkalog.TopicUse]string{kafkalog.Produced: "produces", kafkalog.Consumed: "consumes", kafkalog.Managed: "manages", kafkalog.Described: "describes"}
	for _, topic := range slices.Sorted(maps.Keys(from.Topics)) {
		used := cmp.Or(from.Topics[topic]&^(kafkalog.Described|kafkalog.Unresolved), kafkalog.Described) // every other use describes too
		if from.Topics[topic]&kafkalog.Unresolved != 0 {
			topic = "id:" + topic // no name has a colon
		}
		for use, word := range uses {
			if used&use != 0 {
				a.Topics[word] = append(a.Topics[word], topic)
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(from.Versions)) {
		api, versions := kmsg.Key(key), from.Versions[key]
		a.IsNode = a.IsNode || kafkaversion.NodesOnly(api)
		a.Requests = append(a.Requests, Request{kafkaversion.RequestName(api), versions, 0})
		if old, _ := slices.BinarySearch(versions, target.Oldest[api]); old > 0 {
			a.Refused = append(a.Refused, Request{kafkaversion.RequestName(api), versions[:old], target.Oldest[api]})
		}
	}
	a.IsNode = a.IsNode && len(a.Topics["produces"])+len(a.Groups)+len(a.Refused) == 0
	return a
}

// Of returns the applications of the request logs, and for each principal its checks from the addresses that those lack.
func Of(log *kafkalog.Log, target kafkaversion.Release) []*Application {
	all := []*Application{}
	checks := map[string][]*kafkalog.Series{}
	known := map[[2]any]bool{} // by principal and address
	for i := range log.Applications {
		all = append(all, newApplication(&log.Applications[i], target))
		for _, address := range all[i].Addresses {
			known[[2]any{all[i].Principal, address}] = true
		}
	}
	for _, c := range log.Series {
		if !known[[2]any{c.Principal, c.Client.WithZone("").Unmap()}] {
			checks[c.Principal] = append(checks[c.Principal], c)
		}
	}
	for principal, own := range checks {
		all = append(all, newApplication(applicationOfChecks(principal, own), target))
	}
	slices.SortStableFunc(all, func(a, b *Application) int {
		return cmp.Or(cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.ClientID, b.ClientID))
	})
	return all
}

func applicationOfChecks(principal string, own []*kafkalog.Series) *kafkalog.Application {
	uses := map[acl.Operation]kafkalog.TopicUse{
		acl.Write: kafkalog.Produced, acl.Read: kafkalog.Consumed, acl.Describe: kafkalog.Described, acl.DescribeConfigs: kafkalog.Described,
	}
	a := kafkalog.Application{Principal: principal, Topics: map[string]kafkalog.TopicUse{}}
	names := map[acl.ResourceType]map[string]bool{acl.Group: {}, acl.TransactionalID: {}}
	addresses := map[netip.Addr]bool{}
	for _, s := range own {
		addresses[s.Client.WithZone("")] = true
		if s.Trace {
			continue
		}
		for c := range s.Checks() {
			if c.Type == acl.Topic && c.Request != "InitProducerId" { // which asks for any topic
				a.Topics[c.Name] |= cmp.Or(uses[c.Operation], kafkalog.Managed)
			} else if names[c.Type] != nil {
				names[c.Type][c.Name] = true
			}
		}
	}
	a.Addresses = slices.SortedFunc(maps.Keys(addresses), netip.Addr.Compare)
	a.Groups = slices.Sorted(maps.Keys(names[acl.Group]))
	a.TransactionalIDs = slices.Sorted(maps.Keys(names[acl.TransactionalID]))
	return &a
}
