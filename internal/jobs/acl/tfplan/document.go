package tfplan

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclfile"
)

// document holds the parts of Terraform's JSON plan that a review needs.
type document struct {
	FormatVersion string `json:"format_version"`
	Errored       bool   `json:"errored"`
	Complete      *bool  `json:"complete"` // nil from OpenTofu, and before Terraform 1.8

	Changes  []resourceChange `json:"resource_changes"`
	Deferred []jsontext.Value `json:"deferred_changes"`
	Actions  []jsontext.Value `json:"action_invocations"`

	// PriorState is the state after the refresh, so it includes what has changed outside of Terraform.
	PriorState struct {
		Values struct {
			Root stateModule `json:"root_module"`
		} `json:"values"`
	} `json:"prior_state"`
	Configuration struct {
		Providers map[string]providerConfig `json:"provider_config"`
		Root      configModule              `json:"root_module"`
	} `json:"configuration"`
}

// resource identifies an instance of a resource.
type resource struct {
	Address  string `json:"address"`
	Mode     string `json:"mode"`
	Type     string `json:"type"`
	Provider string `json:"provider_name"`
}

var instanceKey = regexp.MustCompile(`\[("(\\.|[^"\\])*"|\d+)\]`)

// blockAddress returns the address without the keys of count and for_each.
func (r *resource) blockAddress() string { return instanceKey.ReplaceAllString(r.Address, "") }

func (r *resource) isDataSource() bool { return r.Mode == "data" }

type resourceChange struct {
	resource

	Change change `json:"change"`
}

// change is what the plan does to an instance. The last three fields mirror the values, with true for each that they
// apply to.
type change struct {
	Actions         []string       `json:"actions"`
	Before          jsontext.Value `json:"before"`
	After           jsontext.Value `json:"after"`
	AfterUnknown    any            `json:"after_unknown"`
	BeforeSensitive any            `json:"before_sensitive"`
	AfterSensitive  any            `json:"after_sensitive"`
}

func (c *change) does(action string) bool { return slices.Contains(c.Actions, action) }

// leavesAlone reports whether the real object stays as it is. "forget" only takes it out of the state.
func (c *change) leavesAlone() bool {
	return len(c.Actions) == 1 && (c.does("no-op") || c.does("forget"))
}

type stateModule struct {
	Resources []stateResource `json:"resources"`
	Children  []stateModule   `json:"child_modules"`
}

type stateResource struct {
	resource

	Values    jsontext.Value `json:"values"`
	Sensitive any            `json:"sensitive_values"`
}

// allResources returns the resources of the module and of those below it.
func (m *stateModule) allResources() []stateResource {
	all := slices.Clone(m.Resources)
	for i := range m.Children {
		all = append(all, m.Children[i].allResources()...)
	}
	return all
}

type providerConfig struct {
	FullName string `json:"full_name"`
	Alias    string `json:"alias"`
}

type configModule struct {
	Resources []block               `json:"resources"`
	Calls     map[string]moduleCall `json:"module_calls"`
}

type repetition struct {
	Count   jsontext.Value `json:"count_expression"`
	ForEach jsontext.Value `json:"for_each_expression"`
}

func (r *repetition) isRepeated() bool { return r.Count != nil || r.ForEach != nil }

type moduleCall struct {
	repetition

	Module configModule `json:"module"`
}

// block is a resource block of the configuration.
type block struct {
	resource
	repetition

	ProviderKey  string           `json:"provider_config_key"`
	Provisioners []jsontext.Value `json:"provisioners"`

	mayHaveNoInstance bool
}

// addBlocks adds the managed resources of the module, and of those that it calls, by their full address.
func (m *configModule) addBlocks(blocks map[string]*block, prefix string, isRepeated bool) {
	for i := range m.Resources {
		if b := &m.Resources[i]; !b.isDataSource() {
			b.mayHaveNoInstance = isRepeated || b.isRepeated()
			blocks[prefix+b.Address] = b
		}
	}
	for name, call := range m.Calls {
		call.Module.addBlocks(blocks, prefix+"module."+name+".", isRepeated || call.isRepeated())
	}
}

// decode parses the content of a file. It returns [ErrNotAPlan] if the file does not look like a plan.
func decode(name string, content []byte) (*document, error) {
	if bytes.HasPrefix(content, []byte("PK\x03\x04")) && bytes.Contains(content, []byte("tfplan")) {
		return nil, fmt.Errorf("%s is a Terraform plan in binary form: run `terraform show -json %[1]s > plan.json` "+
			"and give plan.json", name)
	}
	text := textfile.UTF8(content)
	isPlan := bytes.Contains(text, []byte(`"planned_values"`)) || bytes.Contains(text, []byte(`"resource_changes"`))
	if !isPlan {
		return nil, ErrNotAPlan
	}
	text, err := textfile.ReadText(bytes.NewReader(content), name, aclfile.MaxBytes)
	if err != nil {
		return nil, err
	}
	var d document
	if err = json.Unmarshal(text, &d, textfile.JSONOptions()); err != nil {
		offset, mistake := textfile.JSONMistake(text, err)
		return nil, fmt.Errorf("%s:%d: invalid Terraform plan: %w. %s", name, textfile.LineAt(text, offset), mistake, Advice)
	}
	if major, _, _ := strings.Cut(d.FormatVersion, "."); major != "0" && major != "1" {
		return nil, fmt.Errorf("%s: the plan has format_version %.20q (supported: 0.x and 1.x). %s",
			name, d.FormatVersion, Advice)
	}
	if d.Errored {
		return nil, fmt.Errorf("%s: terraform plan failed, so changes are missing: fix its errors and plan again", name)
	}
	return &d, nil
}
