package tfplan

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclfile"
)

// readValues reads the values of one instance with the reader of states. It returns no ACL for a resource that has
// none, and an error for one that may grant permissions but cannot be read.
func readValues(resourceType string, values json.RawMessage) ([]acl.Binding, error) {
	const name = "state"
	quotedType, err := json.Marshal(resourceType)
	if err != nil {
		return nil, err
	}
	var state bytes.Buffer
	fmt.Fprintf(&state, `{"values":{"root_module":{"resources":[{"type":%s,"values":`, quotedType)
	if err = json.Compact(&state, values); err != nil {
		return nil, errors.New("the plan lacks its values")
	}
	state.WriteString("}]}}}")
	entries, err := aclfile.Read(&state, name, aclfile.Terraform)
	if err != nil {
		reason, _, _ := strings.Cut(err.Error(), "\n")
		return nil, errors.New(strings.TrimPrefix(reason, name+":1: "))
	}
	var acls []acl.Binding
	for _, e := range entries {
		acls = append(acls, e.Binding)
	}
	return acls, nil
}

// markedAttribute returns an attribute of an ACL that is true in after_unknown or a similar field, or "". It ignores
// those that say neither what the ACL is nor which cluster has it.
func markedAttribute(marks any) string {
	attributes, isObject := marks.(map[string]any)
	if !isObject && hasMark(marks) {
		return "every attribute"
	}
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		isIgnored := name == "id" || name == "credentials" || name == "rest_endpoint"
		if !isIgnored && hasMark(attributes[name]) {
			return name
		}
	}
	return ""
}

func hasMark(marks any) bool {
	switch marks := marks.(type) {
	case bool:
		return marks
	case []any:
		return slices.ContainsFunc(marks, hasMark)
	case map[string]any:
		return slices.ContainsFunc(slices.Collect(maps.Values(marks)), hasMark)
	}
	return false
}

// storedACL is an ACL in a cluster.
type storedACL struct {
	acl.Binding

	cluster string // see [Plan.clusterOf]
}

// readACL reads one side of the change of an ACL resource. It refuses sensitive values, because the result of a review
// is often published.
func (p *Plan) readACL(r *resource, values json.RawMessage, sensitive any) (storedACL, error) {
	if name := markedAttribute(sensitive); name != "" {
		return storedACL{}, fmt.Errorf("%s is sensitive: if it may be shown, wrap it in nonsensitive()", name)
	}
	acls, err := readValues(r.Type, values)
	if err != nil {
		return storedACL{}, err
	}
	return storedACL{acls[0], p.clusterOf(r, values)}, nil // the reader gives one ACL for these types, or an error
}

// unknownCluster stands for the cluster of a resource whose block was deleted, if several providers could have it.
const unknownCluster = "a provider that the plan does not name"

// clusterOf names the cluster of an ACL resource: by its Confluent ID, or else by the provider's configuration.
func (p *Plan) clusterOf(r *resource, values json.RawMessage) string {
	var confluent struct {
		Cluster []struct {
			ID string `json:"id"`
		} `json:"kafka_cluster"`
	}
	if json.Unmarshal(values, &confluent) == nil && len(confluent.Cluster) > 0 && confluent.Cluster[0].ID != "" {
		return confluent.Cluster[0].ID
	}
	if b := p.blocks[r.blockAddress()]; b != nil && b.ProviderKey != "" {
		return b.ProviderKey
	}
	var keys []string
	for key, provider := range p.providers {
		if provider.FullName == r.Provider {
			keys = append(keys, key)
		}
	}
	if len(keys) == 1 {
		return keys[0]
	}
	return unknownCluster
}
