package engine

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// prepareConfigChanges returns the changes to one resource as kfake must get them, or the reason to reject them. The
// caller must hold e.exclusiveMu until kfake has responded, because the changes may depend on the current values.
func (e *Engine) prepareConfigChanges(
	resource kmsg.IncrementalAlterConfigsRequestResource,
) (kmsg.IncrementalAlterConfigsRequestResource, rejection, error) {
	isTopic := resource.ResourceType == kmsg.ConfigResourceTypeTopic
	if !isTopic || !slices.ContainsFunc(resource.Configs, changesTopicList) {
		checked, rejected := checkConfigChanges(resource)
		return checked, rejected, nil
	}
	overrides, exists, err := e.topicOverrides(resource.ResourceName)
	if err != nil {
		return resource, rejection{}, err
	}
	var fits bool
	if resource.Configs, fits = resolveListOperations(resource.Configs, overrides); !fits {
		return resource, rejection{kerr.InvalidConfig, dynamicconfig.ValueTooLongMessage}, nil
	}
	checked, rejected := checkConfigChanges(resource)
	if rejected.err == nil && !exists {
		// This is not left to kfake: by then, the topic may have been created with other values.
		unknown := kerr.UnknownTopicOrPartition
		rejected = rejection{unknown, *missingTopicMessage(unknown.Code, resource.ResourceName, nil)}
	}
	return checked, rejected, nil
}

// changesTopicList reports whether change is an APPEND or a SUBTRACT on a topic config of type list.
func changesTopicList(change kmsg.IncrementalAlterConfigsRequestResourceConfig) bool {
	return dynamicconfig.IsListOperation(change.Op) && topicConfigTable()[change.Name].Type == kafkaconfig.List
}

// topicOverrides returns the configs that are set on the topic itself.
func (e *Engine) topicOverrides(topic string) (overrides map[string]*string, exists bool, err error) {
	info, err := e.topicInfo(topic)
	if info == nil {
		return nil, false, err
	}
	return info.Configs, true, nil
}

// topicInfo returns kfake's state of a topic, or nil if there is no such topic.
func (e *Engine) topicInfo(topic string) (*kfake.TopicInfo, error) {
	var info *kfake.TopicInfo
	backend, _ := e.backend.(*kfakeBackend)
	err := backend.call(func(cluster *kfake.Cluster) error {
		info = cluster.TopicInfo(topic)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return info, nil
}

// resolveListOperations returns a copy of changes in which each APPEND or SUBTRACT on a list is a SET of the result.
// Like Kafka's controller, it starts from the topic's override or else the topic default, and ignores the broker's
// value. kfake would start from an empty list, and let it grow without a bound. fits is false if a result is too long.
func resolveListOperations(
	changes []kmsg.IncrementalAlterConfigsRequestResourceConfig, overrides map[string]*string,
) (resolved []kmsg.IncrementalAlterConfigsRequestResourceConfig, fits bool) {
	resolved = slices.Clone(changes)
	for i, change := range changes {
		if !changesTopicList(change) {
			continue
		}
		resolved[i].Op = kmsg.IncrementalAlterConfigOpSet
		if change.Value == nil {
			continue // validation rejects the null
		}
		definition := topicConfigTable()[change.Name]
		current := definition.Canonical(link.Deref(cmp.Or(overrides[change.Name], definition.Default)))
		list, ok := dynamicconfig.ApplyListOperation(current, change.Op, *change.Value)
		if !ok {
			return nil, false
		}
		resolved[i].Value = &list
	}
	return resolved, true
}
