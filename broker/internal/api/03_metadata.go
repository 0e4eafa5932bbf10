package api

import (
	"log/slog"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/internal/engine"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// describeMetadata returns the brokers, the controller and the topics. It first creates missing topics if that is
// allowed.
//
// Versions: 0-13.
// Needs: DESCRIBE on each TOPIC; to create a missing one, CREATE on CLUSTER or TOPIC.
// Differs from Kafka: an auto-created topic is already in the first response, where Kafka returns
// UNKNOWN_TOPIC_OR_PARTITION. Internal topics such as __consumer_offsets exist only after a client requests them, and
// stay empty. In proxy mode, Kafka decides whether and how a topic is created.
func describeMetadata(c *call, req *kmsg.MetadataRequest) {
	version := req.Version
	if err := normalizeMetadataTopics(req); err != nil {
		for i := range req.Topics {
			replaceNullWithEmpty(&req.Topics[i].Topic)
		}
		c.respondError(req, err, "")
		return
	}
	// An empty topic list requests only the brokers. This broker knows them even if the engine is unavailable.
	if version > 0 && req.Topics != nil && len(req.Topics) == 0 {
		resp := kmsg.NewPtrMetadataResponse()
		resp.Version = version
		c.respondMetadata(req, resp)
		return
	}
	engineReq := *req
	// Missing topics are created by a second request, once the client is authorized to create them.
	engineReq.AllowAutoTopicCreation = false
	const firstVersionWithAutoCreateFlag = 4 // older versions always allow auto-creation
	if version < firstVersionWithAutoCreateFlag {
		engineReq.Version = firstVersionWithAutoCreateFlag
		if version == 0 && len(req.Topics) == 0 {
			engineReq.Topics = nil // In version 0 an empty list requests all topics. Version 4 uses null for that.
		}
	}
	clientAllowsCreation := req.AllowAutoTopicCreation || version < firstVersionWithAutoCreateFlag
	autoCreate := c.server.opts.AutoCreateTopics && clientAllowsCreation
	c.sendToEngine(&engineReq, func(engineResp kmsg.Response) {
		resp := engineResp.(*kmsg.MetadataResponse)
		c.authorizeMetadataTopics(req, resp, autoCreate)
		missing := c.missingTopics(resp)
		if !autoCreate || len(missing) == 0 {
			c.respondMetadata(req, resp)
			return
		}
		// Creating topics blocks, which an engine callback must not do. Afterwards, request the metadata again.
		c.continueOnWorker(func() {
			c.continueInGoroutine(func() {
				c.autoCreateTopics(missing)
				c.sendToEngine(&engineReq, func(engineResp kmsg.Response) {
					resp := engineResp.(*kmsg.MetadataResponse)
					c.authorizeMetadataTopics(req, resp, autoCreate)
					c.respondMetadata(req, resp)
				})
			})
		})
	})
}

// normalizeMetadataTopics validates the topics of a Metadata request, and returns the error for an invalid list. If any
// entry has a topic ID, the request is treated as a lookup by ID, as in Kafka: entries without an ID are removed, and
// the names of the others are cleared.
func normalizeMetadataTopics(req *kmsg.MetadataRequest) *kerr.Error {
	const firstVersionWithIDField, firstVersionWithIDs = 10, 12
	var zeroID [16]byte
	withID, withoutNameOrID := 0, 0
	for i := range req.Topics {
		t := &req.Topics[i]
		if t.TopicID != zeroID {
			withID++
		} else if t.Topic == nil {
			withoutNameOrID++
		}
		byID := t.TopicID != zeroID || t.Topic == nil && req.Version >= firstVersionWithIDField
		if byID && req.Version < firstVersionWithIDs {
			return kerr.InvalidRequest
		}
	}
	switch {
	case withID > 0:
		req.Topics = slices.DeleteFunc(req.Topics, func(t kmsg.MetadataRequestTopic) bool {
			return t.TopicID == zeroID
		})
		for i := range req.Topics {
			req.Topics[i].Topic = nil
		}
	case withoutNameOrID > 0:
		return kerr.UnknownServerError
	}
	return nil
}

// authorizeMetadataTopics handles the topics in resp that the client may not describe. They are omitted if the client
// requested all topics. Otherwise they get TOPIC_AUTHORIZATION_FAILED, whether or not they exist. With autoCreate, a
// missing topic that the client may not create gets the same error.
func (c *call) authorizeMetadataTopics(req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse, autoCreate bool) {
	if c.server.opts.Authorizer == nil {
		return
	}
	allTopics := req.Topics == nil || req.Version == 0 && len(req.Topics) == 0
	byID := slices.ContainsFunc(req.Topics, func(t kmsg.MetadataRequestTopic) bool { return t.Topic == nil })
	visible := resp.Topics[:0]
	for _, t := range resp.Topics {
		switch {
		case t.Topic == nil: // The topic ID is unknown, so there is no name to authorize.
		case allTopics:
			if !c.isAuthorizedQuietly(acl.Describe, acl.Topic, *t.Topic) {
				continue
			}
		case !c.isAuthorized(acl.Describe, acl.Topic, *t.Topic):
			refused := kmsg.NewMetadataResponseTopic()
			refused.ErrorCode = kerr.TopicAuthorizationFailed.Code
			if byID {
				refused.TopicID = t.TopicID
			} else {
				refused.Topic = t.Topic
			}
			t = refused
		case autoCreate && (t.ErrorCode == kerr.UnknownTopicOrPartition.Code ||
			t.ErrorCode == kerr.InvalidTopicException.Code):
			if !c.isAuthorizedQuietly(acl.Create, acl.Cluster, acl.ClusterName) &&
				!c.isAuthorized(acl.Create, acl.Topic, *t.Topic) {
				t.ErrorCode = kerr.TopicAuthorizationFailed.Code
			}
		}
		visible = append(visible, t)
	}
	resp.Topics = visible
}

// respondMetadata completes resp and sends it. It fills in the parts that the engine does not know: the advertised
// brokers, which leaders and replicas are reachable, and the authorized operations.
func (c *call) respondMetadata(req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
	const firstVersionWithListenerNotFound = 6
	opts, brokers := &c.server.opts, c.brokerView()
	resp.Brokers = []kmsg.MetadataResponseBroker{}
	for _, live := range brokers.live() {
		broker := kmsg.NewMetadataResponseBroker()
		broker.NodeID = live.id
		broker.Host = live.endpoint.Host
		broker.Port = live.endpoint.Port
		broker.Rack = live.rack
		resp.Brokers = append(resp.Brokers, broker)
	}
	resp.ClusterID, resp.ControllerID = &opts.ClusterID, brokers.controller()
	resp.AuthorizedOperations = c.authorizedClusterOperations(req.IncludeClusterAuthorizedOperations)
	for i := range resp.Topics {
		t := &resp.Topics[i]
		if t.Topic != nil && t.ErrorCode == kerr.UnknownTopicOrPartition.Code &&
			kafkaconfig.CheckTopicName(*t.Topic) != "" {
			t.ErrorCode = kerr.InvalidTopicException.Code
		}
		for j := range t.Partitions {
			p := &t.Partitions[j]
			p.Leader, p.ErrorCode = brokers.advertisedLeader(p.Leader, p.ErrorCode,
				req.Version >= firstVersionWithListenerNotFound)
			p.OfflineReplicas = brokers.offlineReplicas(p.Replicas, p.OfflineReplicas)
		}
		t.AuthorizedOperations = operationsOmitted
		if t.Topic != nil && (t.ErrorCode == 0 || t.ErrorCode == kerr.UnknownTopicOrPartition.Code) {
			t.AuthorizedOperations = c.authorizedOperations(req.IncludeTopicAuthorizedOperations, acl.Topic, *t.Topic)
		}
	}
	c.respond(resp)
}

// missingTopics returns the topics that resp reports as unknown and that have a legal name and are not hidden.
func (c *call) missingTopics(resp *kmsg.MetadataResponse) []string {
	var missing []string
	for i := range resp.Topics {
		t := &resp.Topics[i]
		if t.Topic == nil || t.ErrorCode != kerr.UnknownTopicOrPartition.Code {
			continue
		}
		if kafkaconfig.CheckTopicName(*t.Topic) == "" && !c.server.isHidden(*t.Topic) {
			missing = append(missing, *t.Topic)
		}
	}
	return missing
}

// autoCreateTopics creates topics for auto.create.topics.enable and blocks until the engine responds. If a creation
// fails, the error is logged and the topic stays missing in the Metadata response.
func (c *call) autoCreateTopics(names []string) {
	opts := &c.server.opts
	resp, err := opts.Engine.Request(c.server.ctx, c.server.autoCreateRequest(names))
	if err != nil {
		opts.Log.Warn("auto-creation of topics failed", slog.Any("topics", names), slog.Any("error", err))
		return
	}
	created, hasResults := resp.(*kmsg.CreateTopicsResponse)
	if !hasResults {
		return // Kafka creates topics in the background, and logs the results itself
	}
	for _, t := range created.Topics {
		switch t.ErrorCode {
		case 0:
			opts.Log.Info("created topic", slog.String("topic", t.Topic), slog.Int("partitions", int(t.NumPartitions)),
				slog.String("connection", c.conn.ID()))
			if engine.IsInternalTopic(t.Topic) {
				opts.Log.Warn("this internal topic stays empty: offsets and transactions are not stored in topics",
					slog.String("topic", t.Topic))
			}
		case kerr.TopicAlreadyExists.Code: // another request has created the topic meanwhile
		default:
			err := kerr.ErrorForCode(t.ErrorCode)
			opts.Log.Warn("auto-creation of topic failed", slog.String("topic", t.Topic), slog.Any("error", err))
		}
	}
}

// continueOnWorker queues the function next to run on a worker. Engine callbacks use it for work that may block,
// because the engine's goroutines must not block.
func (c *call) continueOnWorker(next func()) {
	c.step = func(*call) { next() }
	c.server.pool.submit(c)
}
