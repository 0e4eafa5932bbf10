package api

import (
	"errors"
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/panics"
)

// ACLs refer to topic names, but many requests identify a topic by ID. If a topic was created through another broker,
// this broker learns its name only at its next metadata request to the engine. A request that arrives before then must
// not bypass authorization just because there is no name to check. Unknown IDs are therefore looked up first, and an ID
// that is still unknown is treated as nonexistent for every client.

// maxUnknownTopicIDs is the maximum number of topic IDs that are looked up for one request.
const maxUnknownTopicIDs = 1000

// resolveTopicIDs looks up the unknown topic IDs of req in the engine, and then runs the function next on a worker. If
// there are no unknown IDs, it calls next directly. If the engine is unavailable, the error goes to [call.handleError]
// instead.
func (c *call) resolveTopicIDs(req kmsg.Request, next func()) {
	unknownIDs := c.unknownTopicIDs(req)
	if len(unknownIDs) == 0 {
		next()
		return
	}
	if c.deferUntilTurn(func() { c.resolveTopicIDs(req, next) }) {
		return
	}
	engineReq := kmsg.NewPtrMetadataRequest()
	engineReq.Version = 12 // the first version that supports topic IDs
	for _, id := range unknownIDs {
		t := kmsg.NewMetadataRequestTopic()
		t.TopicID = id
		engineReq.Topics = append(engineReq.Topics, t)
	}
	client := c.engineClient()
	if client == nil {
		return // the connection is closed
	}
	// The response is not needed here, because package engine has already cached its topic names.
	client.Do(engineReq, func(_ kmsg.Response, err error) {
		defer c.recoverPanic()
		if errors.Is(err, panics.ErrRecovered) || errors.Is(err, link.ErrUnavailable) ||
			errors.Is(err, link.ErrClosed) {
			c.retry = func() { c.resolveTopicIDs(req, next) }
			c.handleError(req, err)
			return
		}
		c.continueOnWorker(next)
	})
}

// unknownTopicIDs returns the topic IDs in req whose names must be looked up in a remote engine before req can be
// authorized. It returns at most maxUnknownTopicIDs IDs.
func (c *call) unknownTopicIDs(req kmsg.Request) (ids [][16]byte) {
	if !c.server.opts.Engine.IsRemote() {
		return nil // all topics of an embedded engine are known immediately
	}
	addIfUnknown := func(id [16]byte) {
		_, known := c.server.opts.Engine.TopicName(id)
		if !known && id != [16]byte{} && len(ids) < maxUnknownTopicIDs {
			ids = append(ids, id)
		}
	}
	switch r := req.(type) {
	case *kmsg.ProduceRequest:
		for i := range r.Topics {
			addIfUnknown(r.Topics[i].TopicID)
		}
	case *kmsg.FetchRequest:
		for i := range r.Topics {
			addIfUnknown(r.Topics[i].TopicID)
		}
	// These requests are not authorized by their topic IDs, so no lookup is needed.
	case *kmsg.MetadataRequest, *kmsg.ConsumerGroupHeartbeatRequest:
	default:
		forEachTopicID(reflect.ValueOf(req).Elem(), addIfUnknown)
	}
	return ids
}

// forEachTopicID calls visit for each TopicID field of a message, at any depth.
func forEachTopicID(v reflect.Value, visit func([16]byte)) {
	for i := range v.NumField() {
		switch f := v.Field(i); {
		case f.Type() == reflect.TypeFor[[16]byte]() && v.Type().Field(i).Name == "TopicID":
			id, _ := reflect.TypeAssert[[16]byte](f)
			visit(id)
		case f.Kind() == reflect.Slice && f.Type().Elem().Kind() == reflect.Struct:
			for j := range f.Len() {
				forEachTopicID(f.Index(j), visit)
			}
		}
	}
}

// removeUnknownTopicIDs removes the topics with unknown IDs from a request for a remote engine, and records
// UNKNOWN_TOPIC_ID for them. It returns the request's Topics field.
func (c *call) removeUnknownTopicIDs(req kmsg.Request) (field reflect.Value) {
	field = reflect.ValueOf(req).Elem().FieldByName("Topics")
	if !c.server.opts.Engine.IsRemote() {
		return field // an embedded engine reports unknown IDs itself
	}
	removed := c.removeElements(req, permission{resourceType: acl.Topic, field: "Topics"}, field,
		func(_ string, known bool, _ reflect.Value) bool { return !known })
	if removed != nil {
		c.partialErrors = append(c.partialErrors, partialErrorResponse(removed, kerr.UnknownTopicID.Code, ""))
	}
	return field
}
