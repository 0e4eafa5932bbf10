package engine

import (
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

const (
	// maxNewPartitions is the most partitions that one request may create, as in Kafka's ReplicationControlManager.
	maxNewPartitions = 10_000
	// maxElements limits the total number of list elements in one request, because all other requests wait while kfake
	// processes them.
	maxElements = 100_000
)

// rejection holds the error and Kafka's message for an invalid element of a request. The zero value means that the
// element is valid.
type rejection struct {
	err     *kerr.Error
	message string
}

// requestPlan describes how the engine handles a validated request. Either the response field holds the final response,
// or req is sent to the backend and the backend's response is passed to the next or rewrite function.
type requestPlan struct {
	req          kmsg.Request  // the request to send to the backend
	response     kmsg.Response // if set, the final response; nothing is sent
	toController bool          // req must go to the controller
	// if set, req goes to the coordinator of this transactional ID, which may be another node
	transactionalID string
	// The beforeSend function, if set, runs just before req is sent on the client's connection. It may block briefly.
	// Its result is called once the request has a response or has failed.
	beforeSend func() (responded func())
	// The next function, if set, returns the following step of the plan from the response to req.
	next func(kmsg.Response) (requestPlan, error)
	// The rewrite function, if set, turns the backend's response to req into the response for the client.
	rewrite func(kmsg.Response) (kmsg.Response, error)
	relay   link.Relay // receives a large Fetch response while it arrives, and may be nil; see [Client.Relay]
}

// rewriteResponse returns the response for the client: the result of p.rewrite, or resp if the plan has no such
// function.
func (p *requestPlan) rewriteResponse(resp kmsg.Response) (kmsg.Response, error) {
	if p.rewrite == nil {
		return resp, nil
	}
	return p.rewrite(resp)
}

// apiRule describes how the engine handles one API.
type apiRule struct {
	// maxVersion is the highest version that is offered. 0 means the backend's highest.
	maxVersion int16
	// persistent is set if a response acknowledges a write to disk. See [Client.recoverPanic].
	persistent bool
	// exclusive is set for the APIs that change or remove the configs of a topic. Their requests run one at a time, from
	// planning to the response, so a plan may block and may rely on the configs that it reads.
	exclusive bool
	// countsOwnElements is set if the plan function enforces maxElements itself, so that planRequest can skip its
	// slower count by reflection.
	countsOwnElements bool
	// plan validates a request and returns its plan. If it is nil, the request is forwarded unchanged.
	plan func(*Engine, kmsg.Request) (requestPlan, error)
}

// typedPlanner adapts a plan function for one request type to the signature that [apiRule] needs.
func typedPlanner[R kmsg.Request](
	plan func(*Engine, R) (requestPlan, error),
) func(*Engine, kmsg.Request) (requestPlan, error) {
	return func(e *Engine, req kmsg.Request) (requestPlan, error) {
		typed, ok := req.(R)
		if !ok {
			return requestPlan{}, refuse(req, kerr.InvalidRequest, "the request type does not match its API key")
		}
		return plan(e, typed)
	}
}

// planRequest checks a request's version, its number of elements and, for an upstream cluster, that it has no ID of a
// hidden topic. It then returns the plan from the API's rule. These checks and the rules keep harmful requests from
// reaching kfake.
func (e *Engine) planRequest(req kmsg.Request) (requestPlan, error) {
	key, version := req.Key(), req.GetVersion()
	supported, ok := (*e.versions.Load())[key]
	if !ok || version < supported.Min || version > supported.Max {
		return requestPlan{}, refuse(req, kerr.UnsupportedVersion, "unsupported version")
	}
	rule := e.rules[key]
	if !rule.countsOwnElements && countElements(reflect.ValueOf(req)) > maxElements {
		return requestPlan{}, refuse(req, kerr.InvalidRequest, "too many elements")
	}
	if e.remote != nil && e.topics.hasHidden() && e.hasHiddenTopicID(req) {
		return requestPlan{}, refuse(req, kerr.UnknownTopicID, "no such topic id")
	}
	if rule.plan == nil {
		return requestPlan{req: req}, nil
	}
	return rule.plan(e, req)
}

// refuse returns the [*RefusedError] that rejects req as a whole.
func refuse(req kmsg.Request, code *kerr.Error, reason string) error {
	return &RefusedError{Key: req.Key(), Code: code.Code, Reason: reason}
}

// countElements counts the list elements of a message at all depths. It may stop early once the count exceeds
// maxElements.
func countElements(v reflect.Value) int {
	switch v.Kind() {
	case reflect.Pointer:
		if !v.IsNil() && v.Elem().Kind() == reflect.Struct {
			return countElements(v.Elem())
		}
	case reflect.Struct:
		n := 0
		for _, field := range v.Fields() {
			n += countElements(field)
		}
		return n
	case reflect.Slice:
		n := v.Len()
		switch v.Type().Elem().Kind() {
		case reflect.Uint8: // a byte string is not a list
			return 0
		case reflect.Struct:
			for i := 0; i < v.Len() && n <= maxElements; i++ {
				n += countElements(v.Index(i))
			}
		default:
		}
		return n
	default:
	}
	return 0
}
