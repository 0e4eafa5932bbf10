package engine

import (
	"cmp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/broker/internal/wire"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// planMetadata turns off automatic topic creation, which the API layer does with CreateTopics instead. It builds the
// results for unknown topic IDs itself, because kfake would report only one of them. In the response it names the
// engine's node as the controller, and applies [Engine.correctTopic] to each topic.
func planMetadata(e *Engine, req *kmsg.MetadataRequest) (requestPlan, error) {
	out := *req
	out.AllowAutoTopicCreation = false
	if req.Version == 0 { // in v0 an empty list means all topics; kfake needs the null list of v1 for that
		out.Version = 1
		if len(req.Topics) == 0 {
			out.Topics = nil
		}
	}
	var unknown []kmsg.MetadataResponseTopic
	if out.Topics != nil {
		out.Topics, unknown = e.splitKnownTopics(out.Topics, req.Version)
	}
	return requestPlan{req: &out, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.MetadataResponse)
		r.Version = req.Version
		r.ControllerID = e.nodeID
		r.Topics = append(r.Topics, unknown...)
		for i := range r.Topics {
			e.correctTopic(&r.Topics[i])
		}
		return r, nil
	}}, nil
}

// correctTopic corrects one topic of kfake's Metadata response: it sets IsInternal, gives an illegal name Kafka's error
// code, sorts the partitions, and fills in the replicas that clients chose.
func (e *Engine) correctTopic(t *kmsg.MetadataResponseTopic) {
	t.IsInternal = IsInternalTopic(link.Deref(t.Topic))
	t.ErrorCode = correctInvalidNameCode(t.ErrorCode, t.Topic)
	slices.SortFunc(t.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int {
		return cmp.Compare(a.Partition, b.Partition)
	})
	id, _ := e.topics.id(link.Deref(t.Topic)) // looked up by name, because a response before v10 has no topic ID
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if replicas := e.chosenReplicas(id, p.Partition); replicas != nil {
			p.Replicas, p.ISR = slices.Clone(replicas), slices.Clone(replicas)
		}
	}
}

// splitKnownTopics splits the topics of a Metadata request into those to send to kfake and error results for the rest.
// The rest are unknown IDs, and the empty name, for which kfake would return a null name.
func (e *Engine) splitKnownTopics(
	requested []kmsg.MetadataRequestTopic, version int16,
) (known []kmsg.MetadataRequestTopic, unknown []kmsg.MetadataResponseTopic) {
	const firstVersionWithIDs = 10
	known = make([]kmsg.MetadataRequestTopic, 0, len(requested)) // not nil, which would mean all topics
	emptyNameResult := kmsg.NewMetadataResponseTopic()
	emptyNameResult.Topic, emptyNameResult.ErrorCode = new(""), kerr.UnknownTopicOrPartition.Code
	hasEmptyName := false
	seenIDs := map[[16]byte]bool{}
	for _, t := range requested {
		switch {
		case version >= firstVersionWithIDs && t.TopicID != [16]byte{}:
			if seenIDs[t.TopicID] {
				continue
			}
			seenIDs[t.TopicID] = true
			if _, exists := e.topics.name(t.TopicID); exists {
				known = append(known, t)
				continue
			}
			failure := kmsg.NewMetadataResponseTopic()
			failure.TopicID, failure.ErrorCode = t.TopicID, kerr.UnknownTopicID.Code
			unknown = append(unknown, failure)
		case t.Topic != nil && *t.Topic == "":
			hasEmptyName = true
		default:
			known = append(known, t)
		}
	}
	if hasEmptyName {
		unknown = append(unknown, emptyNameResult)
	}
	return known, unknown
}

// correctInvalidNameCode replaces UNKNOWN_TOPIC_OR_PARTITION with INVALID_TOPIC_EXCEPTION if name is not a legal topic
// name.
func correctInvalidNameCode(code int16, name *string) int16 {
	if code == kerr.UnknownTopicOrPartition.Code && name != nil && kafkaconfig.CheckTopicName(*name) != "" {
		return kerr.InvalidTopicException.Code
	}
	return code
}

// planDescribeCluster reports the engine's node as the controller, because kfake's controller may be a node that
// clients do not know.
func planDescribeCluster(e *Engine, req *kmsg.DescribeClusterRequest) (requestPlan, error) {
	return requestPlan{req: req, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.DescribeClusterResponse)
		r.ControllerID = e.nodeID
		return r, nil
	}}, nil
}

// planDescribeTopicPartitions rejects a request with an invalid cursor, for which kfake would close the connection. It
// applies [Engine.correctDescribedTopic] to each topic of the response.
func planDescribeTopicPartitions(e *Engine, req *kmsg.DescribeTopicPartitionsRequest) (requestPlan, error) {
	if cursor := req.Cursor; cursor != nil {
		if cursor.Partition < 0 {
			return requestPlan{}, refuse(req, kerr.InvalidRequest, "the cursor's partition is negative")
		}
		cursorTopicIsValid := len(req.Topics) == 0 || cursor.Topic == "" || slices.ContainsFunc(req.Topics,
			func(t kmsg.DescribeTopicPartitionsRequestTopic) bool { return t.Topic == cursor.Topic })
		if !cursorTopicIsValid {
			return requestPlan{}, refuse(req, kerr.InvalidRequest, "the cursor's topic is not among the topics")
		}
	}
	return requestPlan{req: req, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.DescribeTopicPartitionsResponse)
		for i := range r.Topics {
			e.correctDescribedTopic(&r.Topics[i])
		}
		return r, nil
	}}, nil
}

// correctDescribedTopic corrects a topic of a DescribeTopicPartitions response, much like [Engine.correctTopic]. It
// also replaces null lists of eligible leader replicas with empty ones, because Java's admin client fails on null.
func (e *Engine) correctDescribedTopic(t *kmsg.DescribeTopicPartitionsResponseTopic) {
	t.IsInternal = t.ErrorCode == 0 && IsInternalTopic(link.Deref(t.Topic))
	t.ErrorCode = correctInvalidNameCode(t.ErrorCode, t.Topic)
	for i := range t.Partitions {
		p := &t.Partitions[i]
		if replicas := e.chosenReplicas(t.TopicID, p.Partition); replicas != nil {
			p.Replicas, p.ISR = slices.Clone(replicas), slices.Clone(replicas)
		}
		if p.EligibleLeaderReplicas == nil {
			p.EligibleLeaderReplicas = []int32{}
		}
		if p.LastKnownELR == nil {
			p.LastKnownELR = []int32{}
		}
	}
}

// planListGroups converts the type and state filters to the capitalization that kfake expects, because kfake compares
// them exactly. Java sends the types as "Classic" and "Consumer", and Kafka has ignored the case of states since 4.0.
// In the response it sets the protocol type of groups that use the consumer protocol.
func planListGroups(_ *Engine, req *kmsg.ListGroupsRequest) (requestPlan, error) {
	out := *req
	out.Version = 5 // the first version with group types
	out.TypesFilter = make([]string, 0, len(req.TypesFilter))
	for _, t := range req.TypesFilter {
		out.TypesFilter = append(out.TypesFilter, wire.Shorten(strings.ToLower(t))) // lower case can take more bytes
	}
	out.StatesFilter = make([]string, 0, len(req.StatesFilter))
	for _, s := range req.StatesFilter {
		out.StatesFilter = append(out.StatesFilter, canonicalGroupState(s))
	}
	return requestPlan{req: &out, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.ListGroupsResponse)
		r.Version = req.Version
		for i := range r.Groups {
			if g := &r.Groups[i]; g.GroupType == "consumer" {
				g.ProtocolType = "consumer"
			}
		}
		return r, nil
	}}, nil
}

// canonicalGroupState returns a group state in kfake's capitalization. It returns an unknown state unchanged.
func canonicalGroupState(s string) string {
	states := []string{
		"Empty", "Stable", "PreparingRebalance", "CompletingRebalance", "Assigning", "Reconciling", "Dead",
	}
	for _, known := range states {
		if strings.EqualFold(s, known) {
			return known
		}
	}
	return s
}

// planDescribeGroups removes duplicate groups from the request.
func planDescribeGroups(_ *Engine, req *kmsg.DescribeGroupsRequest) (requestPlan, error) {
	out := *req
	out.Groups = link.Distinct(req.Groups, link.Identity)
	return requestPlan{req: &out}, nil
}

// planConsumerGroupDescribe removes duplicate groups from the request. In the response it adds the names of assigned
// topics, which kfake reports only by ID, fills in the default assignor, and sets the assignment epoch of an empty
// group to the group's epoch.
func planConsumerGroupDescribe(e *Engine, req *kmsg.ConsumerGroupDescribeRequest) (requestPlan, error) {
	out := *req
	out.Groups = link.Distinct(req.Groups, link.Identity)
	return requestPlan{req: &out, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.ConsumerGroupDescribeResponse)
		for i := range r.Groups {
			if g := &r.Groups[i]; g.ErrorCode == 0 {
				g.AssignorName = cmp.Or(g.AssignorName, "uniform")
				if len(g.Members) == 0 {
					g.AssignmentEpoch = g.Epoch
				}
			}
			for j := range r.Groups[i].Members {
				m := &r.Groups[i].Members[j]
				e.fillTopicNames(m.Assignment.TopicPartitions)
				e.fillTopicNames(m.TargetAssignment.TopicPartitions)
			}
		}
		return r, nil
	}}, nil
}

// fillTopicNames sets the missing names of an assignment's topics from their IDs.
func (e *Engine) fillTopicNames(topics []kmsg.AssignmentTopicPartition) {
	for i := range topics {
		if t := &topics[i]; t.Topic == "" {
			t.Topic, _ = e.topics.name(t.TopicID)
		}
	}
}

// planShareGroupDescribe removes duplicate groups from the request.
func planShareGroupDescribe(_ *Engine, req *kmsg.ShareGroupDescribeRequest) (requestPlan, error) {
	out := *req
	out.GroupIDs = link.Distinct(req.GroupIDs, link.Identity)
	return requestPlan{req: &out}, nil
}

// planDescribeShareGroupOffsets removes duplicate groups from the request.
func planDescribeShareGroupOffsets(_ *Engine, req *kmsg.DescribeShareGroupOffsetsRequest) (requestPlan, error) {
	out := *req
	out.Groups = link.Distinct(req.Groups, func(g *kmsg.DescribeShareGroupOffsetsRequestGroup) string {
		return g.GroupID
	})
	return requestPlan{req: &out}, nil
}

// planFindCoordinator removes duplicate keys from the request.
func planFindCoordinator(_ *Engine, req *kmsg.FindCoordinatorRequest) (requestPlan, error) {
	out := *req
	out.CoordinatorKeys = link.Distinct(req.CoordinatorKeys, link.Identity)
	return requestPlan{req: &out}, nil
}

// planDescribeLogDirs reports the engine's data directory and the size of its file system.
func planDescribeLogDirs(e *Engine, req *kmsg.DescribeLogDirsRequest) (requestPlan, error) {
	return requestPlan{req: req, rewrite: func(resp kmsg.Response) (kmsg.Response, error) {
		r, _ := resp.(*kmsg.DescribeLogDirsResponse)
		path, total, usable := e.dir.Disk()
		if len(r.Dirs) == 0 { // the directory is listed even if it has no partitions
			r.Dirs = append(r.Dirs, kmsg.NewDescribeLogDirsResponseDir())
		}
		for i := range r.Dirs {
			d := &r.Dirs[i]
			d.Dir, d.TotalBytes, d.UsableBytes = path, total, usable
		}
		return r, nil
	}}, nil
}
