package command

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// plannedChange returns an entry of resource_changes. An address is "type.name", optionally in a module, and actions
// are separated by spaces. Each of more is a further member of the change.
func plannedChange(address, actions, before, after string, more ...string) string {
	parts := strings.Split(address, ".")
	members := append([]string{
		fmt.Sprintf(`"actions":[%s],"before":%s,"after":%s`, `"`+strings.ReplaceAll(actions, " ", `","`)+`"`, before, after),
	}, more...)
	return fmt.Sprintf(`{"address":%q,"mode":"managed","type":%q,"provider_name":"mongey/kafka","change":{%s}}`,
		address, parts[len(parts)-2], strings.Join(members, ","))
}

func plannedACL(principal, operation string) string {
	return fmt.Sprintf(`{"acl_principal":%q,"acl_host":"*","acl_operation":%q,"acl_permission_type":"Allow",`+
		`"resource_type":"Topic","resource_name":"t","resource_pattern_type_filter":"Literal"}`, principal, operation)
}

func plannedConfluentACL(cluster string) string {
	return fmt.Sprintf(`{"principal":"User:a","host":"*","operation":"READ","permission":"ALLOW","resource_type":"TOPIC",`+
		`"resource_name":"t","pattern_type":"LITERAL","kafka_cluster":[{"id":%q}]}`, cluster)
}

// Top-level members of a plan.
const (
	oneProvider = `"configuration":{"provider_config":{"kafka":{"full_name":"mongey/kafka"}}}`
	wholePlan   = `"complete":true,` + oneProvider
	// The module "prod" has the second provider, and kafka_topic.run has a provisioner.
	twoProviders = `"complete":true,"configuration":{"provider_config":{"kafka":{"full_name":"mongey/kafka"},` +
		`"kafka.prod":{"full_name":"mongey/kafka","alias":"prod"}},"root_module":{"resources":[` +
		`{"address":"kafka_acl.a","provider_config_key":"kafka"},{"address":"kafka_topic.run","provisioners":[{}]}],` +
		`"module_calls":{"prod":{"module":{"resources":[{"address":"kafka_acl.a","provider_config_key":"kafka.prod"}]}}}}}`
)

func writePlan(t *testing.T, members string, changes ...string) string {
	t.Helper()
	text := fmt.Sprintf(`{"format_version":"1.2","terraform_version":"1.11.4","planned_values":{},%s,"resource_changes":[%s]}`,
		members, strings.Join(changes, ","))
	return filepath.Join(directoryWith(t, "plan.json", text), "plan.json")
}

func TestAPlanIsTheSameOnlyIfAllOfItsChangesAreUnderstood(t *testing.T) {
	testenv.SkipUnderRace(t, "it only reads and compares files")
	t.Parallel()
	const none, prod = "null", `module.prod["eu[1]"].kafka_acl.a[0]`
	read := plannedACL("User:a", "Read")
	all := plannedACL("User:a", "All")
	hidden := plannedACL("User:hidden", "Read")
	dev := plannedConfluentACL("lkc-dev")
	kept := plannedChange("kafka_acl.a", "no-op", read, read)
	create := func(address, values string, more ...string) string {
		return plannedChange(address, "create", none, values, more...)
	}
	role := plannedChange("confluent_role_binding.r", "no-op", "{}", "{}")
	blocks := func(members string) string {
		return `"configuration":{"root_module":{"resources":[{"address":"kafka_acl.new"` + members + `}]}}`
	}
	state := func(mode string) string {
		return wholePlan + `,"prior_state":{"values":{"root_module":{"child_modules":[{"resources":[` +
			`{"address":"module.m.kafka_acl.b","type":"kafka_acl","mode":"` + mode + `","values":` + read + `}]}]}}}`
	}
	for name, c := range map[string]struct {
		members string
		changes []string
		flags   string
		status  int
	}{
		"nothing changes":      {wholePlan, []string{kept}, "", 0},
		"a topic is new":       {wholePlan, []string{kept, create("kafka_topic.t", "{}")}, "", 0},
		"an ACL adds nothing":  {wholePlan, []string{kept, create("kafka_acl.b", plannedACL("User:a", "Describe"))}, "", 0},
		"an ACL is forgotten":  {wholePlan, []string{plannedChange("kafka_acl.a", "forget", read, none)}, "", 0},
		"an ACL is tainted":    {wholePlan, []string{plannedChange("kafka_acl.a", "delete create", read, read)}, "", 0},
		"the first ACL":        {wholePlan, []string{create(prod, read, `"after_unknown":{"id":true}`)}, "", 1},
		"an ACL is replaced":   {wholePlan, []string{plannedChange("kafka_acl.a", "delete create", read, all)}, "", 1},
		"the last ACL is gone": {wholePlan, []string{plannedChange("kafka_acl.a", "delete", read, none)}, "", 1},
		"a setting changes":    {wholePlan, []string{kept}, "--set super.users= --new-set super.users=User:b", 1},

		"an unknown value": {wholePlan, []string{
			kept, create("kafka_acl.b", read, `"after_unknown":{"resource_pattern_type_filter":true}`),
		}, "", 2},
		"an unknown replacement": {wholePlan, []string{
			plannedChange("kafka_acl.a", "delete create", read, "{}", `"after_unknown":true`),
		}, "", 2},
		"an unknown cluster": {wholePlan, []string{
			kept, create("confluent_kafka_acl.b", plannedConfluentACL(""), `"after_unknown":{"kafka_cluster":[{"id":true}]}`),
		}, "", 2},
		"a sensitive value": {wholePlan, []string{kept, create("kafka_acl.b", hidden, `"after_sensitive":{"acl_principal":true}`)}, "", 2},
		"sensitive credentials": {wholePlan, []string{
			create("confluent_kafka_acl.a", dev, `"after_sensitive":{"credentials":[{"secret":true}]}`),
		}, "", 1},
		"an invalid ACL":    {wholePlan, []string{kept, create("kafka_acl.b", plannedACL("User:a", "Any"))}, "", 2},
		"an unknown action": {wholePlan, []string{plannedChange("kafka_acl.a", "migrate", read, read)}, "", 2},

		"one of two equal ACLs is deleted": {wholePlan, []string{kept, plannedChange("kafka_acl.b", "delete", read, none)}, "", 2},
		"it is deleted after its creation": {wholePlan, []string{plannedChange("kafka_acl.a", "create delete", read, read)}, "", 2},

		"a new login":                  {wholePlan, []string{kept, create("kafka_user_scram_credential.u", "{}")}, "", 2},
		"a new role":                   {wholePlan, []string{kept, create("confluent_role_binding.r", "{}")}, "", 2},
		"an unchanged role":            {wholePlan, []string{kept, role}, "", 0},
		"an ACL changes beside a role": {wholePlan, []string{kept, role, create("kafka_acl.b", read)}, "", 2},
		"another type":                 {wholePlan, []string{kept, create("aws_s3_bucket.b", "{}")}, "", 2},
		"an excluded type":             {wholePlan, []string{kept, create("aws_s3_bucket.b", "{}")}, "--exclude aws_s3_*", 0},
		"a provisioner":                {twoProviders, []string{kept, create("kafka_topic.run", "{}")}, "", 2},
		"an action":                    {wholePlan + `,"action_invocations":[{}]`, []string{kept}, "", 2},

		"two providers, no change": {twoProviders, []string{kept, plannedChange(prod, "no-op", all, all)}, "", 0},
		"a grant is promoted":      {twoProviders, []string{kept, create(prod, read)}, "", 1},
		"a grant moves":            {twoProviders, []string{plannedChange("kafka_acl.a", "delete", read, none), create(prod, read)}, "", 2},
		"one cluster is left":      {twoProviders, []string{kept, create(prod, all)}, "--exclude module.prod.*", 0},
		"a deleted block":          {twoProviders, []string{kept, plannedChange("kafka_acl.old", "delete", read, none)}, "", 1},
		"another Confluent cluster": {wholePlan, []string{
			plannedChange("confluent_kafka_acl.a", "no-op", dev, dev), create("confluent_kafka_acl.b", plannedConfluentACL("lkc-prod")),
		}, "", 1},
		"an alias may have instances": {
			`"configuration":{"provider_config":{"kafka.env":{"full_name":"mongey/kafka","alias":"env"}}}`,
			[]string{kept, create("kafka_acl.b", read)},
			"", 2,
		},

		"no ACL":                     {wholePlan, []string{create("kafka_topic.t", "{}")}, "", 2},
		"all ACLs are excluded":      {wholePlan, []string{kept}, "--exclude kafka_acl", 2},
		"incomplete":                 {`"complete":false,` + oneProvider, []string{kept}, "", 2},
		"deferred":                   {wholePlan + `,"deferred_changes":[{}]`, []string{kept}, "", 2},
		"a resource is not planned":  {state("managed"), []string{kept}, "", 2},
		"a data source in the state": {state("data"), []string{kept}, "", 0},
		"a block is not planned":     {blocks(""), []string{kept}, "", 2},
		"a block has a count of 0":   {blocks(`,"count_expression":{"constant_value":0}`), []string{kept}, "", 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			texts := []string{"!User:hidden"}
			if c.status == 2 { // and not an error
				texts = append(texts, "Not compared")
			}
			expectACLs(t, "diff --format json "+writePlan(t, c.members, c.changes...)+" "+c.flags, c.status, texts...)
		})
	}
}

func TestAPlanIsCheckedAgainstALog(t *testing.T) {
	testenv.SkipUnderRace(t, "it only reads and compares files")
	t.Parallel()
	read := plannedACL("User:a", "Read")
	kept := plannedChange("kafka_acl.a", "no-op", read, read)
	other := plannedACL("User:b", "Read")
	diff := "diff --log " + writeAuthorizerLog(t, fetchOfA) + " "
	expectACLs(t, diff+writePlan(t, wholePlan, kept, plannedChange("kafka_acl.b", "create", "null", other)), 0)
	expectACLs(t, diff+writePlan(t, wholePlan, plannedChange("kafka_acl.a", "delete create", read, other)), 1)
	const login = "kafka_user_scram_credential.u"
	expectACLs(t, diff+writePlan(t, wholePlan, kept, plannedChange(login, "create", "null", "{}")), 0)
	expectACLs(t, diff+writePlan(t, wholePlan, kept, plannedChange(login, "delete", "{}", "null")), 2)
	unknown := plannedChange("kafka_acl.a", "delete create", read, "{}", `"after_unknown":{"acl_principal":true}`)
	expectACLs(t, diff+writePlan(t, wholePlan, unknown), 2, "acl_principal")
}

func TestAnACLWithAProvisionerGetsNoAdviceThatWouldHideItsChange(t *testing.T) {
	t.Parallel()
	members := strings.Replace(twoProviders, "kafka_topic.run", "kafka_acl.run", 1)
	changed := plannedChange("kafka_acl.run", "delete create", plannedACL("User:a", "Read"), plannedACL("User:a", "All"))
	expectACLs(t, "diff "+writePlan(t, members, changed), 1, "provisioner", "!--exclude kafka_acl")
}

func TestOtherTerraformFilesGetTheCommandForAPlan(t *testing.T) {
	t.Parallel()
	dir := directoryWith(t,
		"tfplan", "PK\x03\x04\x14\x00tfplan\x00",
		"main.tf", `resource "kafka_acl" "a" {}`,
		"events.json", `{"@level":"info","type":"version"}`,
		"cut.json", `{"format_version":"1.2","planned_values":{`,
		"errored.json", `{"format_version":"1.2","planned_values":{},"errored":true}`,
		"newer.json", `{"format_version":"2.0","planned_values":{}}`)
	for _, name := range []string{"tfplan", "main.tf", "events.json", "cut.json", "newer.json"} {
		expectACLs(t, "diff "+filepath.Join(dir, name), 2, "terraform show -json")
	}
	expectACLs(t, "diff "+filepath.Join(dir, "main.tf")+" "+filepath.Join(dir, "main.tf"), 2, "acls diff plan.json")
	expectACLs(t, "diff "+filepath.Join(dir, "errored.json"), 2, "terraform plan failed")
	plan := writePlan(t, wholePlan)
	expectACLs(t, "diff "+plan+" "+plan, 2, "acls diff plan.json")
}
