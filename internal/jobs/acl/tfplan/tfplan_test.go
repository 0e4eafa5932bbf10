package tfplan_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/tfplan"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// grant returns the attributes of a kafka_acl on a topic, or null without a topic.
func grant(topic string) string {
	if topic == "" {
		return "null"
	}
	return fmt.Sprintf(`{"acl_principal": "User:ann", "acl_host": "*", "acl_operation": "Read",
		"acl_permission_type": "Allow", "resource_type": "Topic", "resource_name": %q}`, topic)
}

// change returns an element of resource_changes. actions are separated by commas, before and after are the topics of
// [grant], and marks are further members such as after_unknown.
func change(address, actions, before, after string, marks ...string) string {
	parts := strings.Split(address, ".")
	mode := "managed"
	if parts[0] == "data" {
		mode = "data"
	}
	list := `["` + strings.ReplaceAll(actions, ",", `","`) + `"]`
	members := append([]string{`"before": ` + grant(before), `"after": ` + grant(after)}, marks...)
	return fmt.Sprintf(`{"address": %q, "mode": %q, "type": %q, "provider_name": "mongey/kafka",
		"change": {"actions": %s, %s}}`,
		address, mode, parts[len(parts)-2], list, strings.Join(members, ","))
}

// planCase is a plan that also keeps an ACL on the topic k, and the review that it must give.
type planCase struct {
	changes []string
	blocks  string // the resource blocks of the configuration; a second provider exists if they name kafka.dev
	members string // further members of the plan; they replace "complete": true
	exclude []string

	before, after string // the topics of the ACLs, one letter each
	doubts        []aclsource.Weight
}

func checkPlans(t *testing.T, cases map[string]*planCase) {
	t.Helper()
	for name, c := range cases {
		if c.members == "" {
			c.members = `"complete": true`
		}
		changes := append([]string{change("kafka_acl.kept", "no-op", "k", "k")}, c.changes...)
		providers := `"kafka": {"full_name": "mongey/kafka"}`
		if strings.Contains(c.blocks, "kafka.dev") {
			providers += `, "kafka.dev": {"full_name": "mongey/kafka", "alias": "dev"}`
		}
		text := fmt.Sprintf(`{"format_version": "1.2", "resource_changes": [%s], %s,
			"configuration": {"provider_config": {%s}, "root_module": {"resources": [%s]}}}`,
			strings.Join(changes, ","), c.members, providers, c.blocks)
		plan, err := tfplan.Read(strings.NewReader(text), "plan.json", c.exclude)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		review := &aclsource.Review{Before: &aclsource.Setup{Config: &serverconfig.Config{}}, After: &aclsource.Setup{Config: &serverconfig.Config{}}}
		plan.AddTo(review)
		if before, after := topics(review.Before), topics(review.After); before != c.before || after != c.after {
			t.Errorf("%s: topics = %q to %q, want %q to %q", name, before, after, c.before, c.after)
		}
		hasWeight := func(d aclsource.Doubt, w aclsource.Weight) bool { return d.Weight == w }
		if !slices.EqualFunc(review.Doubts, c.doubts, hasWeight) {
			t.Errorf("%s: Doubts = %+v, want the weights %v", name, review.Doubts, c.doubts)
		}
	}
}

func topics(s *aclsource.Setup) string {
	var names strings.Builder
	for _, b := range s.ACLs {
		names.WriteString(b.Name)
	}
	return names.String()
}

var (
	minor      = []aclsource.Weight{aclsource.Minor}
	uncompared = []aclsource.Weight{aclsource.Uncompared}
)

func TestActionsDecideWhichSideHasAnACL(t *testing.T) {
	one := func(actions, before, after string, marks ...string) []string {
		return []string{change("kafka_acl.a", actions, before, after, marks...)}
	}
	const unknown, sensitive = `"after_unknown": {"acl_principal": true}`, `"after_sensitive": {"acl_principal": true}`
	checkPlans(t, map[string]*planCase{
		"create":            {changes: one("create", "", "a"), before: "k", after: "ka"},
		"delete":            {changes: one("delete", "a", ""), before: "ka", after: "k"},
		"update":            {changes: one("update", "a", "b"), before: "ka", after: "kb"},
		"replace":           {changes: one("delete,create", "a", "b"), before: "ka", after: "kb"},
		"forget":            {changes: one("forget", "a", ""), before: "ka", after: "ka"},
		"create and forget": {changes: one("create,forget", "a", "b"), before: "ka", after: "kba"},
		"unknown action":    {changes: one("revoke", "a", ""), before: "k", after: "k", doubts: uncompared},

		// Kafka stores an ACL only once, so the last action decides.
		"delete, then create": {changes: one("delete,create", "a", "a"), before: "ka", after: "ka"},
		"create, then delete": {changes: one("create,delete", "a", "a"), before: "ka", after: "ka", doubts: uncompared},
		"delete a duplicate":  {changes: one("delete", "k", ""), before: "kk", after: "k", doubts: uncompared},

		// An ACL whose new values are not read does not seem to be revoked.
		"unknown value":   {changes: one("update", "a", "b", unknown), before: "ka", after: "ka", doubts: uncompared},
		"sensitive value": {changes: one("update", "a", "b", sensitive), before: "ka", after: "ka", doubts: uncompared},
		"unknown ID":      {changes: one("create", "", "a", `"after_unknown": {"id": true}`), before: "k", after: "ka"},
		"sensitive credentials": {
			changes: one("create", "", "a", `"after_sensitive": {"credentials": [{"secret": true}], "host": false}`),
			before:  "k", after: "ka",
		},
		"unknown cluster": {
			changes: one("create", "", "a", `"after_unknown": {"kafka_cluster": [{"id": true}]}`),
			before:  "k", after: "k", doubts: uncompared,
		},
	})
}

func TestPlanIsADoubtIfItMayChangeAccessInAnotherWay(t *testing.T) {
	create := func(address string) []string { return []string{change(address, "create", "", "x")} }
	const withoutComplete = `"terraform_version": "1.5.0"`
	cases := map[string]*planCase{
		"nothing":            {},
		"topic":              {changes: create("kafka_topic.a")},
		"data source":        {changes: []string{change("data.http.a", "read", "", "x")}},
		"unchanged resource": {changes: []string{change("aws_s3_bucket.a", "no-op", "x", "x")}},
		"login":              {changes: create("kafka_user_scram_credential.a"), doubts: minor},
		"role binding":       {changes: create("confluent_role_binding.a"), doubts: uncompared},
		"other type":         {changes: create("aws_s3_bucket.a"), doubts: uncompared},
		"excluded type":      {changes: create("aws_s3_bucket.a"), exclude: []string{"aws_s3_*"}},
		"excluded module":    {changes: create("module.dev[0].kafka_acl.a"), exclude: []string{"module.dev.*"}},
		"excluded instance":  {changes: create("kafka_acl.a[0]"), exclude: []string{"kafka_acl.a[0]"}},
		"not excluded":       {changes: create("aws_iam_role.a"), exclude: []string{"aws_s3_*"}, doubts: uncompared},
		"provisioner": {
			changes: create(`kafka_topic.a["x"]`), blocks: `{"address": "kafka_topic.a", "provisioners": [{}]}`,
			doubts: uncompared,
		},
		"provisioner that does not run": {blocks: `{"address": "kafka_acl.kept", "provisioners": [{}]}`},

		"action":     {members: `"action_invocations": [{}]`, doubts: uncompared},
		"deferred":   {members: `"deferred_changes": [{}]`, doubts: uncompared},
		"incomplete": {members: `"complete": false`, doubts: uncompared},
		"state outside of the target": {
			members: `"prior_state": {"values": {"root_module": {"child_modules": [{"resources":
				[{"address": "module.m.kafka_topic.a", "type": "kafka_topic", "values": {}}]}]}}}`,
			doubts: uncompared,
		},
		"block outside of the target": {
			members: withoutComplete, blocks: `{"address": "kafka_acl.a"}`, doubts: uncompared,
		},
		"block with a count of 0": {
			members: withoutComplete, blocks: `{"address": "kafka_acl.a", "count_expression": {"constant_value": 0}}`,
		},
	}
	for _, c := range cases {
		c.before, c.after = "k", "k"
	}
	checkPlans(t, cases)
}

func TestChangedACLIsADoubtIfOthersMayHideItsEffect(t *testing.T) {
	const twoClusters = `{"address": "kafka_acl.kept", "provider_config_key": "kafka"},
		{"address": "kafka_acl.prod", "provider_config_key": "kafka"},
		{"address": "kafka_acl.dev", "provider_config_key": "kafka.dev"}`
	prod, dev := change("kafka_acl.prod", "create", "", "a"), change("kafka_acl.dev", "delete", "a", "")
	keptInDev := change("kafka_acl.dev", "no-op", "a", "a")
	secret := change("kafka_acl.secret", "no-op", "s", "s", `"before_sensitive": {"resource_name": true}`)
	checkPlans(t, map[string]*planCase{
		"no cluster changes": {changes: []string{keptInDev}, blocks: twoClusters, before: "ka", after: "ka"},
		"one of two changes": {
			changes: []string{prod, keptInDev}, blocks: twoClusters, before: "k", after: "ka", doubts: minor,
		},
		"both change": {
			changes: []string{prod, dev}, blocks: twoClusters, before: "ka", after: "ka", doubts: uncompared,
		},
		"one is excluded": {
			changes: []string{prod, dev}, blocks: twoClusters, exclude: []string{"*.dev"}, before: "k", after: "ka",
		},
		"a sensitive ACL stays":  {changes: []string{secret}, before: "k", after: "k"},
		"beside a sensitive ACL": {changes: []string{secret, prod}, before: "k", after: "ka", doubts: minor},
		"no ACL is left":         {exclude: []string{"kafka_acl"}, doubts: uncompared},
	})
}

func TestOnlyANewLoginTakesNoPermissionAway(t *testing.T) {
	for actions, want := range map[string]bool{"create": true, "delete": false, "delete,create": false} {
		login := change("confluent_api_key.a", actions, "x", "x")
		text := `{"format_version": "1.2", "resource_changes": [` + login + `]}`
		plan, err := tfplan.Read(strings.NewReader(text), "plan.json", nil)
		if err != nil {
			t.Fatal(err)
		}
		review := &aclsource.Review{Before: &aclsource.Setup{Config: &serverconfig.Config{}}, After: &aclsource.Setup{Config: &serverconfig.Config{}}}
		plan.AddTo(review)
		if len(review.Doubts) != 1 || review.Doubts[0].OnlyGains != want {
			t.Errorf("%s: Doubts = %+v, want one with OnlyGains %t", actions, review.Doubts, want)
		}
	}
}

// A caller reads a file as ACLs after ErrNotAPlan, so a plan that cannot be used must give another error.
func TestUnusablePlanIsRefusedAsAPlan(t *testing.T) {
	for text, isPlan := range map[string]bool{
		``:                                false,
		`{"version": 4, "resources": []}`: false,
		"PK\x03\x04tfplan":                true,
		`{"format_version": "1.2", "resource_changes": [`:                    true,
		`{"format_version": "2.0", "resource_changes": []}`:                  true,
		`{"format_version": "1.2", "resource_changes": [], "errored": true}`: true,

		`{"format_version": "1.2", "resource_changes": [], "Errored": true}`:                   true,
		`{"format_version": "1.2", "resource_changes": [], "errored": true, "errored": false}`: true,
	} {
		_, err := tfplan.Read(strings.NewReader(text), "plan.json", nil)
		if err == nil || errors.Is(err, tfplan.ErrNotAPlan) == isPlan {
			t.Errorf("Read(%q) = %v, want an error that is ErrNotAPlan: %t", text, err, !isPlan)
		}
	}
}
