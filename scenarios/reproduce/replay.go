package reproduce

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/kafkaversion"
	"github.com/brokerlab/brokerlab/internal/serverconfig"
	"github.com/brokerlab/brokerlab/internal/snapshot"
	"github.com/brokerlab/brokerlab/netlab/kafkahome"
)

// Population is the connections that a scenario replays, and how much of them one machine is to hold.
type Population struct {
	Snapshot               *snapshot.Snapshot
	MaxClients, MaxBrokers int // at least 1
}

// Replay is the part of a [Setup] that makes its file a scenario.
type Replay struct {
	Clients int    // of all groups
	Release string // of Apache Kafka that the snapshot's brokers run; "" if it is unknown or a lab cannot run it

	brokers []replayBroker // the busiest first
	engine  []netip.Addr   // with several brokers
	groups  []clientGroup
}

// Brokers returns the number of brokers.
func (r *Replay) Brokers() int { return len(r.brokers) }

// Groups returns the number of client groups.
func (r *Replay) Groups() int { return len(r.groups) }

// replayBroker is a node that stands for a broker of the snapshot.
type replayBroker struct {
	name      string
	origin    snapshot.Broker
	addresses []netip.Addr
	clients   int
}

// replayed is a connection that the scenario replays.
type replayed struct {
	profile

	address netip.Addr
}

// profile is what the clients of a group have in common, apart from their subnet.
type profile struct {
	principal, listener, software string
	broker                        int // index into the snapshot's brokers
	v6                            bool
}

// replayer plans a scenario.
type replayer struct {
	Population

	config  *serverconfig.Config
	clients []replayed
	seen    map[string]*seenListener  // by name
	moved   map[netip.Addr]netip.Addr // the addresses that clients have in place of their own
	notes   []string
}

func (r *replayer) note(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

// PlanReplay plans a scenario in which the clients of a snapshot connect and a broker restarts. If the source has ACLs, the lab
// is also that of [PlanFor]. If config has no listeners, they are those of the snapshot. It changes config.
func PlanReplay(source Source, config *serverconfig.Config, version kafkaversion.Version, warnings []string, p Population) (*Setup, error) {
	r := &replayer{Population: p, config: config, seen: map[string]*seenListener{}}
	for _, text := range p.Snapshot.Incomplete {
		r.note("the snapshot is incomplete: %s", text)
	}
	r.noteCount(p.Snapshot.Queued, "connections that waited in an accept queue (%d) are not in the snapshot")
	if err := r.selectClients(); err != nil {
		return nil, err
	}
	if len(r.clients) == 0 {
		return nil, errors.New(strings.Join(append([]string{"the snapshot has no client connections to reproduce"}, r.notes...), "\n"))
	}
	r.relocate(len(source.Rules) > 0)
	r.fit()
	if len(source.Rules) == 0 || !config.ListenersSet && config.Authorizer == "" {
		config.Authorizer = broker.StandardAuthorizer // nothing to note about it
	}
	if err := r.adaptListeners(); err != nil {
		return nil, err
	}
	identities := r.identify()
	s, err := r.lab(source, version, warnings, identities)
	if err != nil {
		return nil, err
	}
	r.takeLimits(s)
	s.Replay = &Replay{Clients: len(r.clients), Release: r.release()}
	r.placeClients(s)
	if err := r.placeNodes(s); err != nil {
		return nil, err
	}
	r.group(s, identities)
	r.note("each connection is an idle client: requests, client IDs, TLS parameters, latency, dynamic configs and quotas are not reproduced")
	s.Notes = slices.Concat(r.notes, s.Notes)
	return s, nil
}

// release returns the Kafka release of the snapshot, if there is one that a lab can run.
func (r *replayer) release() string {
	all := r.Snapshot.Versions
	if len(all) == 1 && kafkahome.CheckVersion(all[0]) == nil {
		if _, err := kafkaversion.ForFiles(all[0], nil); err == nil { // not a vendor's version
			return all[0]
		}
	}
	if len(all) > 0 {
		r.note("the brokers run Kafka %s, but --target kafka runs %s: choose one Apache Kafka release from 3.7.0 on with --target kafka:VERSION",
			examples(all), kafkahome.Default)
	}
	return ""
}

// lab plans the broker and the users, with the ACLs if there are any.
func (r *replayer) lab(source Source, version kafkaversion.Version, warnings []string, identities map[profile]identity) (*Setup, error) {
	var users []identity
	for _, c := range r.clients {
		users = append(users, identities[c.profile])
	}
	if len(source.Rules) > 0 {
		r.note("idle clients need no permissions: brokerlab check tests the ACLs of this file, and brokerlab run does not")
		return planWith(source, r.config, version, warnings, users)
	}
	s := &Setup{Name: source.Name, Node: "broker1", Users: labUsers(users), Notes: slices.Clone(warnings)}
	if err := s.takeConfig(r.config); err != nil {
		return nil, err
	}
	for _, key := range []string{"authorizer.class.name", "super.users", "allow.everyone.if.no.acl.found"} {
		delete(s.Config, key)
	}
	return s, nil
}

// examples joins the first few texts.
func examples(texts []string) string {
	const most = 3
	texts = slices.Compact(slices.Sorted(slices.Values(texts)))
	var parts []string
	for _, text := range texts[:min(len(texts), most)] {
		parts = append(parts, fmt.Sprintf("%.100s", text))
	}
	if len(texts) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(parts, ", "), len(texts)-most)
	}
	return strings.Join(parts, ", ")
}
