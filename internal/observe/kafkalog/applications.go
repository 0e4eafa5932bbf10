package kafkalog

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/tidwall/gjson"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// identity holds the attributes that distinguish one application from another.
type identity struct {
	clientID, principal, software, version string
	forwarded                              bool
}

// addToApplication counts a request for the application that sent it.
func (r *reader) addToApplication(e *requestEntry, at moment) {
	index := r.application(e.identity)
	a := &r.log.Applications[index]
	r.addNames(a, cmp.Or(topicUses[e.api], Described), "", gjson.Parse(e.body))
	a.add(Seen{Count: 1, Last: at.text, File: r.file.Name, Line: r.file.Lines})
	a.Versions[e.api.Int16()] = insert(r, a.Versions[e.api.Int16()], e.apiVersion, cmp.Compare)
	if !e.forwarded { // otherwise the connection is a broker's
		a.Addresses = insert(r, a.Addresses, e.client.WithZone(""), netip.Addr.Compare)
		a.Listeners = insert(r, a.Listeners, e.listener, cmp.Compare)
		r.addConnection(index, e.api == kmsg.ApiVersions, e.connection)
	}
}

// application returns an application's index. Forwarded requests have an application of their own until
// [joinForwarded].
func (r *reader) application(id identity) int {
	if index, known := r.applications[id]; known {
		return index
	}
	id = identity{r.keep(id.clientID), r.keep(id.principal), r.keep(id.software), r.keep(id.version), id.forwarded}
	index := len(r.log.Applications)
	r.applications[id] = index
	r.log.Applications = append(r.log.Applications, Application{
		ClientID: id.clientID, Principal: id.principal, Software: id.software, SoftwareVersion: id.version, Forwarded: id.forwarded,
		Topics: map[string]TopicUse{}, Versions: map[int16][]int16{},
	})
	return index
}

// addConnection counts a connection. Its greeting, ApiVersions, is logged before the client is known: the next request takes it over.
func (r *reader) addConnection(index int, isGreeting bool, connection string) {
	a := &r.log.Applications[index]
	greeting := xxhash.Sum64String(connection) + uint64(r.file.Node)<<32
	own := greeting + uint64(index) + 1
	if _, known := r.connections[own]; known {
		return
	}
	if i, greeted := r.connections[greeting]; greeted {
		delete(r.connections, greeting)
		r.log.Applications[i].Connections--
	}
	if isGreeting {
		own = greeting
	}
	if len(r.connections) < MaxConnections {
		r.connections[own] = index
	}
	a.Connections++
}

// topicUses maps each API that does more than describe topics to the way in which it uses them.
var topicUses = map[kmsg.Key]TopicUse{ //nolint:gochecknoglobals // a constant table
	kmsg.Produce: Produced, kmsg.Fetch: Consumed, kmsg.ShareFetch: Consumed, kmsg.OffsetCommit: Consumed, kmsg.TxnOffsetCommit: Consumed,
	kmsg.CreateTopics: Managed, kmsg.DeleteTopics: Managed, kmsg.DeleteRecords: Managed, kmsg.CreatePartitions: Managed,
	kmsg.AlterConfigs: Managed, kmsg.IncrementalAlterConfigs: Managed, kmsg.ElectLeaders: Managed, kmsg.AlterPartitionAssignments: Managed,
}

// addNames adds the topics, groups and transactional IDs in a field of a request; the request itself has no field name.
func (r *reader) addNames(a *Application, use TopicUse, field string, v gjson.Result) {
	switch field {
	case "", "groups", "transactions", "groupId", "groupIds", "groupsNames", "transactionalId", "transactionalIds", "v3AndBelowTransactionalId":
		r.addChildren(a, use, field, v)
	case "topics", "topicData", "topicNames", "topicPartitions", "subscribedTopicNames", "v3AndBelowTopics":
		for _, topic := range v.ForEach {
			r.addTopic(a, use, topic)
		}
	case "resources":
		for _, resource := range v.ForEach {
			if resource.Get("resourceType").Int() == int64(kmsg.ConfigResourceTypeTopic) {
				r.addTopic(a, use, resource)
			}
		}
	}
}

// addChildren adds the names in an object, an array or a single string.
func (r *reader) addChildren(a *Application, use TopicUse, field string, v gjson.Result) {
	for name, child := range v.ForEach {
		switch {
		case name.Str == "key" || name.Str == "coordinatorKeys": // FindCoordinator
			r.addNames(a, use, map[int64]string{0: "groupId", 1: "transactionalId"}[v.Get("keyType").Int()], child)
		case v.IsObject() || child.IsObject():
			r.addNames(a, use, name.Str, child)
		case child.Str != "" && strings.HasPrefix(field, "group"):
			a.Groups = insert(r, a.Groups, strings.Clone(child.Str), cmp.Compare)
		case child.Str != "" && field != "":
			a.TransactionalIDs = insert(r, a.TransactionalIDs, strings.Clone(child.Str), cmp.Compare)
		}
	}
}

// addTopic adds a name, or an object with a name or an ID.
func (r *reader) addTopic(a *Application, use TopicUse, topic gjson.Result) {
	const noID = "AAAAAAAAAAAAAAAAAAAAAA"
	name := topic.Str
	if topic.IsObject() {
		name = cmp.Or(after(topic.Raw, `Name":`).Str, after(topic.Raw, `name":`).Str, after(topic.Raw, `topic":`).Str)
	}
	if name == "" {
		name = after(topic.Raw, `topicId":`).Str
		use |= Unresolved
	}
	if name != "" && name != noID && a.Topics[name]&use != use {
		a.Topics[r.keep(name)] |= use
	}
}

// addMetadata learns the cluster's ID and the names of topic IDs from a response.
func (r *reader) addMetadata(response string) {
	id := gjson.Get(response, "clusterId").Str
	r.log.ClusterID = cmp.Or(r.log.ClusterID, strings.Clone(id))
	if id != "" && id != r.log.ClusterID {
		r.err = fmt.Errorf("line %d: the logs are of two clusters, %.40q and %.40q", r.file.Lines, r.log.ClusterID, id)
	}
	for _, topic := range gjson.Get(response, "topics").ForEach {
		if id := topic.Get("topicId").Str; r.topicNames[id] == "" && topic.Get("name").Str != "" {
			r.topicNames[strings.Clone(id)] = r.keep(topic.Get("name").Str)
		}
	}
}

// finishApplications resolves topic IDs, drops the greetings of applications that then showed who they are, and joins
// the forwarded requests.
func (r *reader) finishApplications() []Application {
	for i := range r.log.Applications {
		topics := r.log.Applications[i].Topics
		for id, use := range topics {
			if name := r.topicNames[id]; name != "" && use&Unresolved != 0 {
				delete(topics, id)
				topics[name] |= use &^ Unresolved
			}
		}
	}
	isGreeting := func(a Application) bool { return a.Connections+len(a.Topics) == 0 && !a.Forwarded }
	return joinForwarded(slices.DeleteFunc(r.log.Applications, isGreeting))
}

// insert adds a use to a sorted set.
func insert[T any](r *reader, set []T, v T, compare func(a, b T) int) []T {
	if i, found := slices.BinarySearchFunc(set, v, compare); !found {
		r.keep(fmt.Sprint(v))
		return slices.Insert(set, i, v)
	}
	return set
}
