package engine

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// maxOffsetMetadata is the maximum length of a committed offset's metadata, in characters. It is Kafka's default for
// offset.metadata.max.bytes.
const maxOffsetMetadata = 4096

const maxSessionConfig = "group.max.session.timeout.ms"

// planJoinGroup guards kfake against protocol lists that it would miscount and crash on. It rejects an empty list or an
// empty protocol type, as Kafka does, and removes duplicate protocols. Static members are handled by [staticMembers].
func planJoinGroup(e *Engine, req *kmsg.JoinGroupRequest) (requestPlan, error) {
	if req.Group != "" && (req.ProtocolType == "" || len(req.Protocols) == 0) {
		resp, _ := req.ResponseKind().(*kmsg.JoinGroupResponse)
		resp.ErrorCode = kerr.InconsistentGroupProtocol.Code
		configs := e.configs.get().Merged()
		sessionTimeout := int64(req.SessionTimeoutMillis)
		// Kafka checks the session timeout before the protocols, so this error takes precedence.
		if sessionTimeout < configs.Int("group.min.session.timeout.ms") ||
			sessionTimeout > configs.Int(maxSessionConfig) {
			resp.ErrorCode = kerr.InvalidSessionTimeout.Code
		}
		resp.Generation = -1
		resp.MemberID = req.MemberID
		return requestPlan{response: resp}, nil
	}
	out := *req
	out.Protocols = link.Distinct(req.Protocols, func(p *kmsg.JoinGroupRequestProtocol) string { return p.Name })
	if req.InstanceID != nil && len(req.Protocols) > 0 {
		return e.staticMembers.planJoin(&out), nil
	}
	return requestPlan{req: &out}, nil
}

// For a member of a group that does not exist, Kafka returns UNKNOWN_MEMBER_ID, and the member joins again. kfake
// returns GROUP_ID_NOT_FOUND, which is fatal to Java's consumer. planHeartbeat, planSyncGroup and planLeaveGroup
// correct that error code.

// planHeartbeat replaces GROUP_ID_NOT_FOUND in the response with UNKNOWN_MEMBER_ID, which Kafka returns.
func planHeartbeat(_ *Engine, req *kmsg.HeartbeatRequest) (requestPlan, error) {
	return requestPlan{req: req, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.HeartbeatResponse)
		r.ErrorCode = groupNotFoundToUnknownMember(r.ErrorCode)
		return r, nil
	}}, nil
}

// planSyncGroup replaces GROUP_ID_NOT_FOUND in the response with UNKNOWN_MEMBER_ID, which Kafka returns.
func planSyncGroup(_ *Engine, req *kmsg.SyncGroupRequest) (requestPlan, error) {
	return requestPlan{req: req, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.SyncGroupResponse)
		r.ErrorCode = groupNotFoundToUnknownMember(r.ErrorCode)
		return r, nil
	}}, nil
}

// planLeaveGroup replaces GROUP_ID_NOT_FOUND with UNKNOWN_MEMBER_ID. From version 3, each member gets that error
// separately.
func planLeaveGroup(_ *Engine, req *kmsg.LeaveGroupRequest) (requestPlan, error) {
	const firstVersionWithMembers = 3
	return requestPlan{req: req, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.LeaveGroupResponse)
		if r.ErrorCode != kerr.GroupIDNotFound.Code {
			return r, nil
		}
		if req.Version < firstVersionWithMembers {
			r.ErrorCode = kerr.UnknownMemberID.Code
			return r, nil
		}
		r.ErrorCode, r.Members = 0, nil
		for _, m := range req.Members {
			member := kmsg.NewLeaveGroupResponseMember()
			member.MemberID, member.InstanceID, member.ErrorCode = m.MemberID, m.InstanceID, kerr.UnknownMemberID.Code
			r.Members = append(r.Members, member)
		}
		return r, nil
	}}, nil
}

func groupNotFoundToUnknownMember(code int16) int16 {
	if code == kerr.GroupIDNotFound.Code {
		return kerr.UnknownMemberID.Code
	}
	return code
}

// planOffsetFetch returns "no committed offset" instead of an error for a group that does not exist, as Kafka does. A
// consumer with manually assigned partitions fetches its offsets before it has ever committed.
func planOffsetFetch(e *Engine, req *kmsg.OffsetFetchRequest) (requestPlan, error) {
	const firstVersionWithGroups, firstVersionWithIDs = 8, 10
	out := *req
	out.Groups = link.Distinct(req.Groups, func(g *kmsg.OffsetFetchRequestGroup) string { return g.Group })
	return requestPlan{req: &out, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.OffsetFetchResponse)
		if req.Version < firstVersionWithGroups {
			// Handle an unknown group. Version 1 has no top-level error code, and responds without topics instead.
			isEmpty := r.ErrorCode == 0 && len(r.Topics) == 0
			if r.ErrorCode == kerr.GroupIDNotFound.Code || isEmpty {
				r.ErrorCode, r.Topics = 0, uncommittedOffsetsBeforeV8(req.Topics)
			}
			return r, nil
		}
		// The requested topics by group ID, from which the results for unknown groups are built.
		requested := make(map[string][]kmsg.OffsetFetchRequestGroupTopic, len(out.Groups))
		for i := range out.Groups {
			requested[out.Groups[i].Group] = out.Groups[i].Topics
		}
		for i := range r.Groups {
			g := &r.Groups[i]
			topics, wasRequested := requested[g.Group]
			if g.ErrorCode == kerr.GroupIDNotFound.Code && wasRequested {
				g.ErrorCode = 0
				g.Topics = e.uncommittedOffsets(topics, req.Version >= firstVersionWithIDs)
				delete(requested, g.Group)
			}
		}
		return r, nil
	}}, nil
}

// uncommittedOffsets builds OffsetFetch results with offset -1 for the requested partitions. If byID is set, the
// request identifies topics by ID, and an unknown ID gets UNKNOWN_TOPIC_ID.
func (e *Engine) uncommittedOffsets(
	requested []kmsg.OffsetFetchRequestGroupTopic, byID bool,
) (topics []kmsg.OffsetFetchResponseGroupTopic) {
	for _, t := range requested {
		topic := kmsg.NewOffsetFetchResponseGroupTopic()
		topic.Topic, topic.TopicID = t.Topic, t.TopicID
		code := int16(0)
		_, known := e.topics.name(t.TopicID)
		if byID && !known {
			code = kerr.UnknownTopicID.Code
		}
		for _, p := range t.Partitions {
			partition := kmsg.NewOffsetFetchResponseGroupTopicPartition()
			partition.Partition, partition.ErrorCode = p, code
			partition.Offset, partition.LeaderEpoch = -1, -1
			partition.Metadata = new("")
			topic.Partitions = append(topic.Partitions, partition)
		}
		topics = append(topics, topic)
	}
	return topics
}

// uncommittedOffsetsBeforeV8 builds OffsetFetch results with offset -1 for the requested partitions, in the
// single-group format of versions before 8.
func uncommittedOffsetsBeforeV8(requested []kmsg.OffsetFetchRequestTopic) (topics []kmsg.OffsetFetchResponseTopic) {
	for _, t := range requested {
		topic := kmsg.NewOffsetFetchResponseTopic()
		topic.Topic = t.Topic
		for _, p := range t.Partitions {
			partition := kmsg.NewOffsetFetchResponseTopicPartition()
			partition.Partition = p
			partition.Offset, partition.LeaderEpoch = -1, -1
			partition.Metadata = new("")
			topic.Partitions = append(topic.Partitions, partition)
		}
		topics = append(topics, topic)
	}
	return topics
}

func isMetadataTooLong(metadata *string) bool {
	return metadata != nil && utf8.RuneCountInString(*metadata) > maxOffsetMetadata
}

// planOffsetCommit rejects the offsets whose metadata is too long, which kfake would store, and forwards the others. An
// empty commit does not reach kfake, so it creates no group.
func planOffsetCommit(_ *Engine, req *kmsg.OffsetCommitRequest) (requestPlan, error) {
	if len(req.Topics) == 0 {
		return requestPlan{response: req.ResponseKind()}, nil
	}
	out := *req
	out.Topics = make([]kmsg.OffsetCommitRequestTopic, 0, len(req.Topics))
	var allRejected []kmsg.OffsetCommitResponseTopic
	for _, t := range req.Topics {
		accepted := t
		accepted.Partitions = make([]kmsg.OffsetCommitRequestTopicPartition, 0, len(t.Partitions))
		rejected := kmsg.NewOffsetCommitResponseTopic()
		rejected.Topic, rejected.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			if !isMetadataTooLong(p.Metadata) {
				accepted.Partitions = append(accepted.Partitions, p)
				continue
			}
			partition := kmsg.NewOffsetCommitResponseTopicPartition()
			partition.Partition, partition.ErrorCode = p.Partition, kerr.OffsetMetadataTooLarge.Code
			rejected.Partitions = append(rejected.Partitions, partition)
		}
		if len(rejected.Partitions) == 0 || len(accepted.Partitions) > 0 {
			out.Topics = append(out.Topics, accepted)
		}
		if len(rejected.Partitions) > 0 {
			allRejected = append(allRejected, rejected)
		}
	}
	if len(allRejected) == 0 {
		return requestPlan{req: req}, nil
	}
	if len(out.Topics) == 0 {
		resp, _ := req.ResponseKind().(*kmsg.OffsetCommitResponse)
		resp.Topics = allRejected
		return requestPlan{response: resp}, nil
	}
	return requestPlan{req: &out, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.OffsetCommitResponse)
		r.Topics = append(r.Topics, allRejected...)
		return r, nil
	}}, nil
}

// planOffsetDelete returns UNKNOWN_TOPIC_OR_PARTITION for partitions that do not exist. kfake would report success.
func planOffsetDelete(e *Engine, req *kmsg.OffsetDeleteRequest) (requestPlan, error) {
	out := *req
	out.Topics = make([]kmsg.OffsetDeleteRequestTopic, 0, len(req.Topics))
	var allUnknown []kmsg.OffsetDeleteResponseTopic
	for _, t := range req.Topics {
		existing := kmsg.OffsetDeleteRequestTopic{Topic: t.Topic}
		unknown := kmsg.NewOffsetDeleteResponseTopic()
		unknown.Topic = t.Topic
		partitionCount := int32(e.topics.partitionCount(t.Topic))
		for _, p := range t.Partitions {
			if p.Partition >= 0 && p.Partition < partitionCount {
				existing.Partitions = append(existing.Partitions, p)
				continue
			}
			partition := kmsg.NewOffsetDeleteResponseTopicPartition()
			partition.Partition, partition.ErrorCode = p.Partition, kerr.UnknownTopicOrPartition.Code
			unknown.Partitions = append(unknown.Partitions, partition)
		}
		if len(existing.Partitions) > 0 {
			out.Topics = append(out.Topics, existing)
		}
		if len(unknown.Partitions) > 0 {
			allUnknown = append(allUnknown, unknown)
		}
	}
	return requestPlan{req: &out, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.OffsetDeleteResponse)
		for _, t := range allUnknown {
			if r.ErrorCode != 0 {
				break
			}
			i := slices.IndexFunc(r.Topics, func(existing kmsg.OffsetDeleteResponseTopic) bool {
				return existing.Topic == t.Topic
			})
			if i < 0 {
				r.Topics = append(r.Topics, t)
				continue
			}
			r.Topics[i].Partitions = append(r.Topics[i].Partitions, t.Partitions...)
		}
		return r, nil
	}}, nil
}

// planConsumerGroupHeartbeat validates the fields that kfake would accept unchecked, with Kafka's error messages. It
// also clears the heartbeat interval of an error response.
func planConsumerGroupHeartbeat(_ *Engine, req *kmsg.ConsumerGroupHeartbeatRequest) (requestPlan, error) {
	if rejected := checkConsumerGroupHeartbeat(req); rejected != (rejection{}) {
		resp, _ := req.ResponseKind().(*kmsg.ConsumerGroupHeartbeatResponse)
		resp.ErrorCode, resp.ErrorMessage = rejected.err.Code, &rejected.message
		return requestPlan{response: resp}, nil
	}
	return requestPlan{req: withMemberID(req), rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.ConsumerGroupHeartbeatResponse)
		if r.ErrorCode != 0 {
			r.HeartbeatIntervalMillis = 0
		}
		return r, nil
	}}, nil
}

// checkConsumerGroupHeartbeat validates the fields of a ConsumerGroupHeartbeat request as Kafka does.
func checkConsumerGroupHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) rejection {
	const (
		joining       = 0
		leaving       = -1
		leavingStatic = -2 // the member epoch with which a static member leaves temporarily
	)
	isEmpty := func(s *string) bool { return s != nil && *s == "" }
	invalid := func(message string) rejection { return rejection{kerr.InvalidRequest, message} }
	switch {
	case req.MemberID == "" && (req.Version > 0 || req.MemberEpoch != joining):
		return invalid("MemberId can't be empty.")
	case req.Group == "":
		return invalid("GroupId can't be empty.")
	case isEmpty(req.InstanceID):
		return invalid("InstanceId can't be empty.")
	case isEmpty(req.RackID):
		return invalid("RackId can't be empty.")
	case req.MemberEpoch < leavingStatic:
		return invalid("MemberEpoch is invalid.")
	case req.MemberEpoch == leavingStatic && req.InstanceID == nil:
		return invalid("InstanceId can't be null.")
	case req.MemberEpoch == joining && req.RebalanceTimeoutMillis == -1:
		return invalid("RebalanceTimeoutMs must be provided in first request.")
	case req.MemberEpoch == joining && (req.Topics == nil || len(req.Topics) > 0):
		return invalid("TopicPartitions must be empty when (re-)joining.")
	}
	if pattern := req.SubscribedTopicRegex; pattern != nil && *pattern != "" && req.MemberEpoch > leaving {
		var syntaxErr *syntax.Error
		if _, err := regexp.Compile(*pattern); errors.As(err, &syntaxErr) {
			return rejection{
				kerr.InvalidRegularExpression,
				"SubscribedTopicRegex `" + *pattern + "` is not a valid regular expression: " +
					syntaxErr.Code.String() + ".",
			}
		}
	}
	return rejection{}
}
