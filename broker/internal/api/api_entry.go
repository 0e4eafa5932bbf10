package api

import (
	"context"
	"math"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// apiEntry describes how one API is served.
type apiEntry struct {
	key, minVersion, maxVersion int16
	name                        string // Kafka's name for the API
	firstFlexibleVersion        int16  // the first version with request header v2, which has tagged fields
	unadvertised                bool   // handled, but not listed in ApiVersions
	// local is true if the API has a local handler. Otherwise requests are forwarded to the engine, and only the
	// versions that the engine supports are served.
	local      bool
	usesEngine bool // true if the local handler also sends the request to the engine
	newRequest func() kmsg.Request
	handle     func(c *call, req kmsg.Request)
	// topicFields holds the paths of the request fields that identify a topic by name or ID, such as Topics.Topic. Only
	// a test reads the list. The test compares the paths with the request type, so that no such field is overlooked in
	// authorization.
	topicFields []string
	// permissions are checked before the handler runs, in Kafka's order.
	permissions []permission
}

// withPermissions returns entry with the permissions that its requests need.
func withPermissions(entry apiEntry, permissions ...permission) apiEntry {
	entry.permissions = permissions
	return entry
}

func (e *apiEntry) supportsVersion(version int16) bool {
	return e.minVersion <= version && version <= e.maxVersion
}

// requestPointer matches a pointer to T that implements kmsg.Request.
type requestPointer[T any] interface {
	*T
	kmsg.Request
}

// syncAPI returns the entry of an API whose local handler returns the response. An error from the handler goes to
// [call.handleError].
func syncAPI[T any, Q requestPointer[T], P kmsg.Response](
	key kmsg.Key, minVersion, maxVersion int16, handler func(context.Context, *call, Q) (P, error),
) apiEntry {
	entry := newAPIEntry[T, Q](key.Int16(), minVersion, maxVersion)
	entry.local = true
	entry.handle = func(c *call, req kmsg.Request) {
		resp, err := handler(c.ctx, c, req.(Q))
		if err != nil {
			c.handleError(req, err)
			return
		}
		c.respond(resp)
	}
	return entry
}

// forwardHooks holds the steps around a request that is forwarded to the engine. Every field is optional.
type forwardHooks[Q kmsg.Request, P kmsg.Response] struct {
	// The before hook may modify the request after it has been authorized.
	before func(*call, Q)
	// The after hook completes the engine's response. It runs on a goroutine of the engine and must not block.
	after func(*call, Q, P)
	// topicFields becomes apiEntry.topicFields.
	topicFields []string
	// permissions becomes apiEntry.permissions.
	permissions []permission
	// The authorize hook runs after the permissions have been checked. It makes the checks that a list of permissions
	// cannot express, and any validation that Kafka does before such checks. The hook returns false if it takes care of
	// the response itself, and the request is then not forwarded.
	authorize func(*call, Q) bool
	// The send hook forwards the request. If it is nil, [call.sendToEngine] is used.
	send func(*call, Q, func(kmsg.Response))
}

// forwardedAPI returns the entry of an API that is forwarded to the engine. No worker is occupied while the engine
// handles the request.
func forwardedAPI[T any, Q requestPointer[T], P kmsg.Response](
	key kmsg.Key, minVersion, maxVersion int16, hooks forwardHooks[Q, P],
) apiEntry {
	entry := newAPIEntry[T, Q](key.Int16(), minVersion, maxVersion)
	if hooks.send == nil {
		hooks.send = func(c *call, req Q, onResponse func(kmsg.Response)) { c.sendToEngine(req, onResponse) }
	}
	entry.handle = func(c *call, req kmsg.Request) {
		typed := req.(Q)
		if hooks.authorize != nil && !hooks.authorize(c, typed) {
			return
		}
		if hooks.before != nil {
			hooks.before(c, typed)
		}
		hooks.send(c, typed, func(resp kmsg.Response) {
			if hooks.after != nil {
				hooks.after(c, typed, resp.(P))
			}
			c.respond(resp)
		})
	}
	entry.topicFields, entry.permissions = hooks.topicFields, hooks.permissions
	return entry
}

// asyncAPI returns the entry of an API whose local handler sends the response itself, possibly after it has returned.
func asyncAPI[T any, Q requestPointer[T]](
	key kmsg.Key, minVersion, maxVersion int16, topicFields []string, handler func(*call, Q),
) apiEntry {
	entry := newAPIEntry[T, Q](key.Int16(), minVersion, maxVersion)
	entry.local, entry.topicFields = true, topicFields
	entry.handle = func(c *call, req kmsg.Request) { handler(c, req.(Q)) }
	return entry
}

// withEngineVersions marks an API whose local handler also sends the request to the engine. The API is then not served
// above the engine's highest version.
func withEngineVersions(entry apiEntry) apiEntry {
	entry.usesEngine = true
	return entry
}

// blockingTimeout is how long a blocking handler may wait for the metadata log. Kafka's brokers wait equally long for
// their controller.
const blockingTimeout = 30 * time.Second

// blocking wraps the entry of an API whose handler waits for the metadata log or the engine. Either can be unavailable
// for a long time, so the handler runs on its own goroutine instead of a worker, with a context that ends after
// blockingTimeout.
func blocking(entry apiEntry) apiEntry {
	run := entry.handle
	entry.handle = func(c *call, req kmsg.Request) {
		c.continueInGoroutine(func() {
			ctx, cancel := context.WithTimeout(c.server.ctx, blockingTimeout)
			defer cancel()
			c.ctx = ctx
			run(c, req)
		})
	}
	return entry
}

// continueInGoroutine runs the function next on a new goroutine, where next may block. If the requests on such
// goroutines would then exceed maxDetachedBytes, next runs on the current goroutine instead. continueInGoroutine can
// therefore block, and only a worker may call it.
func (c *call) continueInGoroutine(next func()) {
	c.step = func(*call) { next() }
	if !c.server.pool.runDetached(c, len(c.body)) {
		next()
	}
}

// sendToEngine sends req to the engine without the hidden topics, and calls onResponse with the response on another
// goroutine. onResponse is not called if the request fails or is refused because of hidden topics, if the connection is
// closed, or if the response is streamed to the client.
func (c *call) sendToEngine(req kmsg.Request, onResponse func(kmsg.Response)) {
	engineDone := c.onEngineDone
	if engineDone == nil {
		engineDone = func() {}
	}
	if !c.removeHiddenTopics(req) {
		engineDone()
		return // the response has been sent
	}
	client := c.engineClient()
	if client == nil {
		engineDone()
		return // the connection is closed
	}
	client.Relay(req, c.fetchRelay(), func(resp kmsg.Response, err error) {
		defer c.recoverPanic()
		engineDone()
		switch {
		case err != nil:
			c.retry = func() { c.sendToEngine(req, onResponse) }
			c.handleError(req, err)
		case c.relayedFrame != nil:
			c.endRelay(resp)
		default:
			onResponse(resp)
		}
	})
}

// newAPIEntry returns an entry without a handler for the API whose request type is T. Q is *T.
func newAPIEntry[T any, Q requestPointer[T]](key, minVersion, maxVersion int16) apiEntry {
	return apiEntry{
		key: key, minVersion: minVersion, maxVersion: maxVersion,
		name:                 kafkaAPIName(kmsg.NameForKey(key)),
		firstFlexibleVersion: findFirstFlexibleVersion(Q(new(T)), maxVersion),
		newRequest:           func() kmsg.Request { return Q(new(T)) },
	}
}

// kafkaAPIName converts kmsg's name for an API to Kafka's spelling (ApiKeys), which operators search for in logs and
// metrics.
func kafkaAPIName(name string) string {
	if name == "AlterPartitionAssignments" {
		return "AlterPartitionReassignments"
	}
	acronyms := strings.NewReplacer("ACLs", "Acls", "SASL", "Sasl", "SCRAM", "Scram", "ProducerID", "ProducerId")
	return acronyms.Replace(name)
}

// findFirstFlexibleVersion returns the first version of req with request header v2, or [math.MaxInt16] if there is none
// up to maxVersion.
func findFirstFlexibleVersion(req kmsg.Request, maxVersion int16) int16 {
	for v := range maxVersion + 1 {
		req.SetVersion(v)
		if req.IsFlexible() {
			return v
		}
	}
	return math.MaxInt16
}
