package reproduce

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
	"github.com/brokerlab/brokerlab/internal/observe/snapshot"
)

// Population holds the snapshot whose connections a scenario replays, and the limits on how much of it runs on one
// machine.
type Population struct {
	Snapshot               *snapshot.Snapshot
	MaxClients, MaxBrokers int // both must be at least 1
}

// Replay is the part of a [Setup] that turns its lab file into a scenario.
type Replay struct {
	Clients int    // the number of clients in all groups
	Release string // the Apache Kafka release of the snapshot's brokers; "" if it is unknown or a lab cannot run it

	brokers []replayBroker // sorted by number of clients, the busiest first
	engine  []netip.Addr   // the addresses of the engine node, which is used if there are several brokers
	groups  []clientGroup
}

// Brokers returns the number of brokers.
func (r *Replay) Brokers() int { return len(r.brokers) }

// Groups returns the number of client groups.
func (r *Replay) Groups() int { return len(r.groups) }

// replayBroker is a lab node that represents one broker of the snapshot.
type replayBroker struct {
	name      string
	origin    snapshot.Broker
	addresses []netip.Addr
	clients   int
}

// replayClient is a connection of the snapshot that the scenario replays.
type replayClient struct {
	profile

	address netip.Addr
}

// profile holds the attributes that the clients of a group have in common, apart from their subnet.
type profile struct {
	principal, listener, software string
	broker                        int // index into the snapshot's brokers
	v6                            bool
}

// replayPlanner holds the state of [PlanReplay].
type replayPlanner struct {
	Population

	config            *serverconfig.Config
	clients           []replayClient
	seenListeners     map[string]*seenListener  // the snapshot's listeners, by name
	remappedAddresses map[netip.Addr]netip.Addr // maps each client address that a lab cannot use to its replacement
	notes             []string
}

func (r *replayPlanner) addNote(format string, args ...any) {
	r.notes = append(r.notes, fmt.Sprintf(format, args...))
}

// PlanReplay plans a scenario in which the clients of a snapshot connect and a broker restarts. If the source has ACLs,
// the lab also has everything that [Plan] plans. If config has no listeners, those of the snapshot are used.
// PlanReplay modifies config.
func PlanReplay(
	source Source, config *serverconfig.Config, version kafkaversion.Version, warnings []string, p Population,
) (*Setup, error) {
	r := &replayPlanner{Population: p, config: config, seenListeners: map[string]*seenListener{}}
	for _, text := range p.Snapshot.Incomplete {
		r.addNote("the snapshot is incomplete: %s", text)
	}
	r.noteCount(p.Snapshot.Queued, "connections that waited in an accept queue (%d) are not in the snapshot")
	if err := r.selectClients(); err != nil {
		return nil, err
	}
	if len(r.clients) == 0 {
		lines := append([]string{"the snapshot has no client connections to reproduce"}, r.notes...)
		return nil, errors.New(strings.Join(lines, "\n"))
	}
	hasACLs := len(source.Rules) > 0
	r.remapAddresses(hasACLs)
	if err := r.reduceWithoutHidingLimits(); err != nil {
		return nil, err
	}
	if !hasACLs || !config.ListenersSet && config.Authorizer == "" {
		// without this, copyAccessConfig would add a needless note that the authorizer is not set
		config.Authorizer = broker.StandardAuthorizer
	}
	if err := r.adaptListeners(); err != nil {
		return nil, err
	}
	identities := r.assignIdentities()
	s, err := r.planLab(source, version, warnings, identities)
	if err != nil {
		return nil, err
	}
	r.copyLimits(s)
	s.Replay = &Replay{Clients: len(r.clients), Release: r.kafkaRelease()}
	r.assignSubnets(s)
	if err := r.addNodes(s); err != nil {
		return nil, err
	}
	r.buildGroups(s, identities)
	r.addNote("each connection is an idle client: requests, client IDs, TLS parameters, latency, dynamic configs and quotas are not reproduced")
	s.Notes = slices.Concat(r.notes, s.Notes)
	return s, nil
}

// kafkaRelease returns the Kafka release of the snapshot's brokers, if they all run the same release and a lab can run
// it. Otherwise it returns "", and adds a note if the snapshot has any versions.
func (r *replayPlanner) kafkaRelease() string {
	versions := r.Snapshot.Versions
	if len(versions) == 1 && kafkahome.CheckVersion(versions[0]) == nil {
		if _, err := kafkaversion.ForFiles(versions[0], nil); err == nil { // this fails for a vendor's version number
			return versions[0]
		}
	}
	if len(versions) > 0 {
		r.addNote("the brokers run Kafka %s, but --target kafka runs %s: choose one Apache Kafka release from 3.7.0 on with --target kafka:VERSION",
			listExamples(versions), kafkahome.Default)
	}
	return ""
}

// planLab plans the broker and the users. If the source has ACLs, it also plans their checks; otherwise the lab has no
// authorizer.
func (r *replayPlanner) planLab(
	source Source, version kafkaversion.Version, warnings []string, identities map[profile]identity,
) (*Setup, error) {
	var users []identity
	for _, c := range r.clients {
		users = append(users, identities[c.profile])
	}
	if len(source.Rules) > 0 {
		r.addNote("idle clients need no permissions: brokerlab check tests the ACLs of this file, and brokerlab run does not")
		return planWithClients(source, r.config, version, warnings, users)
	}
	s := &Setup{Name: source.Name, Node: "broker1", Users: labUsers(users), Notes: slices.Clone(warnings)}
	if err := s.copyAccessConfig(r.config); err != nil {
		return nil, err
	}
	for _, key := range []string{"authorizer.class.name", "super.users", "allow.everyone.if.no.acl.found"} {
		delete(s.Config, key)
	}
	return s, nil
}

// listExamples joins the first three distinct texts in sorted order, and counts the rest.
func listExamples(texts []string) string {
	const maxListed = 3
	texts = slices.Compact(slices.Sorted(slices.Values(texts)))
	var parts []string
	for _, text := range texts[:min(len(texts), maxListed)] {
		parts = append(parts, fmt.Sprintf("%.100s", text))
	}
	if len(texts) > maxListed {
		return fmt.Sprintf("%s and %d more", strings.Join(parts, ", "), len(texts)-maxListed)
	}
	return strings.Join(parts, ", ")
}
