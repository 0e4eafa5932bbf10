// Package aclcommand interprets a kafka-acls.sh command line as Kafka's AclCommand.java does. It is used by brokerlab's
// own kafka-acls.sh, and for the commands in shell scripts that brokerlab reads. It also writes such commands.
// It does no I/O.
package aclcommand

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// Args has the values of each option that is given, by its name without dashes.
type Args map[string][]string

// Has reports whether an option is given.
func (o Args) Has(name string) bool {
	_, given := o[name]
	return given
}

func (o Args) or(name, otherwise string) []string {
	if o.Has(name) {
		return o[name]
	}
	return []string{otherwise}
}

// IllegalArgumentError is what Kafka's tool throws, rather than refuses with its usage.
type IllegalArgumentError string

func (e IllegalArgumentError) Error() string { return string(e) }

// Change is the ACLs to add to one resource, or to remove from it. A removal without entries removes all.
type Change struct {
	Resource acl.Pattern
	Entries  []acl.Binding
}

// Filters select the ACLs to remove.
func (r Change) Filters() []acl.Filter {
	if len(r.Entries) == 0 {
		return []acl.Filter{r.Resource.Filter()}
	}
	filters := make([]acl.Filter, len(r.Entries))
	for i, b := range r.Entries {
		filters[i] = b.Filter()
	}
	return filters
}

// Plan validates the command line, with Kafka's error messages. It returns the pattern type and the changes that --add
// or --remove requests. For --list there are no changes.
func (o Args) Plan() (acl.PatternType, []Change, error) {
	patternTypes := o.or("resource-pattern-type", "literal") // the option's values, or this default
	patternType, err := acl.ParsePatternType(patternTypes[0])
	switch {
	case len(patternTypes) > 1:
		return 0, nil, IllegalArgumentError("Found multiple arguments for option resource-pattern-type, but you asked for only one")
	case err != nil:
		return 0, nil, IllegalArgumentError(fmt.Sprintf("Cannot parse argument '%s' of option resource-pattern-type", patternTypes[0]))
	case o.Has("bootstrap-server") && o.Has("bootstrap-controller"):
		return 0, nil, errors.New("Only one of --bootstrap-server or --bootstrap-controller must be specified") //nolint:staticcheck // the message is copied from Kafka
	case !o.Has("bootstrap-server") && !o.Has("bootstrap-controller"):
		return 0, nil, errors.New("One of --bootstrap-server or --bootstrap-controller must be specified") //nolint:staticcheck // the message is copied from Kafka
	}
	actions := 0
	for _, isSet := range []bool{o.Has("add"), o.Has("remove"), o.Has("list")} {
		if isSet {
			actions++
		}
	}
	lacksTopicOrGroup := len(o["topic"]) == 0 || len(o["group"]) == 0
	hasProducerResource := o.Has("cluster") || len(o["transactional-id"]) > 0
	switch {
	case actions != 1:
		err = errors.New("Command must include exactly one action: --list, --add, --remove. ") //nolint:staticcheck // the message is copied from Kafka
	case checkConflicts(o.Has) != nil:
		err = checkConflicts(o.Has)
	case o.Has("principal") && !o.Has("list"):
		err = errors.New("The --principal option is only available if --list is set") //nolint:staticcheck // the message is copied from Kafka
	case o.Has("producer") && len(o["topic"]) == 0:
		err = errors.New("With --producer you must specify a --topic") //nolint:staticcheck // the message is copied from Kafka
	case o.Has("idempotent") && !o.Has("producer"):
		err = errors.New("The --idempotent option is only available if --producer is set") //nolint:staticcheck // the message is copied from Kafka
	case o.Has("consumer") && (lacksTopicOrGroup || hasProducerResource && !o.Has("producer")):
		err = errors.New("With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option should be specified.") //nolint:revive,staticcheck // the message is copied from Kafka
	case o.Has("add") && patternType != acl.Literal && patternType != acl.Prefixed:
		err = fmt.Errorf("A '--resource-pattern-type' value of '%s' is not valid when adding acls.", patternType) //nolint:revive,staticcheck // the message is copied from Kafka
	}
	if err != nil || o.Has("list") {
		return patternType, nil, errors.Join(err, checkPrincipals(o["principal"]))
	}
	changes, err := o.changes(patternType)
	return patternType, changes, err
}

// checkConflicts rejects mutually exclusive options, as Kafka's AclCommandOptions.checkArgs does. The first option of
// each row below conflicts with the other options of that row.
func checkConflicts(hasOption func(string) bool) error {
	for _, row := range [][]string{
		{"list", "producer", "consumer", "allow-host", "allow-principal", "deny-host", "deny-principal"},
		{"producer", "operation", "deny-principal", "deny-host"},
		{"consumer", "operation", "deny-principal", "deny-host"},
	} {
		for _, conflicting := range row[1:] {
			if hasOption(row[0]) && hasOption(conflicting) {
				return fmt.Errorf("Option \"[%s]\" can't be used with option \"[%s]\"", row[0], conflicting) //nolint:staticcheck // the message is copied from Kafka
			}
		}
	}
	return nil
}

// checkPrincipals rejects any principal that does not have the form type:name.
func checkPrincipals(principals []string) error {
	for _, p := range principals {
		if p = strings.TrimSpace(p); !strings.Contains(p, ":") {
			return IllegalArgumentError("expected a string in format principalType:principalName but got " + p)
		}
	}
	return nil
}

// Resources returns the resource patterns that the command line names, without duplicates. The cluster resource is
// included only if patternType is LITERAL.
func (o Args) Resources(patternType acl.PatternType) []acl.Pattern {
	var resources []acl.Pattern
	add := func(t acl.ResourceType, names []string) {
		for _, name := range names {
			if t != acl.TransactionalID { // the only name that Kafka's tool does not trim
				name = strings.TrimSpace(name)
			}
			p := acl.Pattern{Type: t, Name: name, Kind: patternType}
			if !slices.Contains(resources, p) {
				resources = append(resources, p)
			}
		}
	}
	add(acl.Topic, o["topic"])
	if patternType == acl.Literal && (o.Has("cluster") || o.Has("idempotent")) {
		add(acl.Cluster, []string{acl.ClusterName})
	}
	add(acl.Group, o["group"])
	add(acl.TransactionalID, o["transactional-id"])
	add(acl.DelegationToken, o["delegation-token"])
	add(acl.User, o["user-principal"])
	return resources
}

// changes returns the ACLs to add or remove, grouped by resource.
func (o Args) changes(patternType acl.PatternType) ([]Change, error) {
	if err := checkPrincipals(slices.Concat(o["allow-principal"], o["deny-principal"])); err != nil {
		return nil, err
	}
	var explicitOps []acl.Operation
	for _, text := range o.or("operation", "All") { // the option's values, or this default
		explicitOps = append(explicitOps, parseOperation(text))
	}
	resources := o.Resources(patternType)
	if len(resources) == 0 {
		return nil, errors.New("You must provide at least one resource: --topic <topic> or --cluster or --group <group> or --delegation-token <Delegation Token ID>") //nolint:staticcheck // the message is copied from Kafka
	}
	if o.Has("idempotent") && patternType != acl.Literal {
		resources = append(resources, acl.Pattern{Type: acl.Cluster, Name: acl.ClusterName, Kind: acl.Literal})
	}
	var changes []Change
	for _, resource := range resources {
		ops := explicitOps
		if o.Has("producer") || o.Has("consumer") {
			ops = o.roleOperations(resource.Type)
		}
		if len(ops) == 0 {
			continue
		}
		entries := o.bindings(resource, ops)
		if err := checkOperations(resource.Type, entries); err != nil {
			return nil, err
		}
		if o.Has("add") && len(entries) == 0 {
			return nil, errors.New("You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.") //nolint:revive,staticcheck // the message is copied from Kafka
		}
		changes = append(changes, Change{resource, entries})
	}
	return changes, nil
}

// parseOperation parses an operation name as Kafka's tool does: case-insensitively, and without "_" or "-" between its
// words. It returns [acl.UnknownOperation] for an invalid name.
func parseOperation(text string) acl.Operation {
	op, err := acl.ParseOperation(strings.TrimSpace(text))
	if err != nil || strings.ContainsAny(text, "_-") {
		return acl.UnknownOperation
	}
	return op
}

// roleOperations returns the operations that --producer and --consumer imply for a resource type.
func (o Args) roleOperations(resourceType acl.ResourceType) []acl.Operation {
	var ops []acl.Operation
	if o.Has("producer") {
		switch resourceType {
		case acl.Topic:
			ops = append(ops, acl.Write, acl.Describe, acl.Create)
		case acl.TransactionalID:
			ops = append(ops, acl.Write, acl.Describe)
		case acl.Cluster:
			if o.Has("idempotent") {
				ops = append(ops, acl.IdempotentWrite)
			}
		default:
		}
	}
	if o.Has("consumer") {
		switch resourceType {
		case acl.Topic:
			ops = append(ops, acl.Read, acl.Describe)
		case acl.Group:
			ops = append(ops, acl.Read)
		default:
		}
	}
	return ops
}

// bindings returns the ACLs for one resource: every combination of principal, operation and host, first for Allow and
// then for Deny.
func (o Args) bindings(resource acl.Pattern, ops []acl.Operation) []acl.Binding {
	var bindings []acl.Binding
	add := func(permission acl.Permission, principals, hosts []string) {
		if len(hosts) == 0 {
			hosts = []string{"*"}
		}
		for _, p := range principals {
			for _, op := range ops {
				for _, host := range hosts {
					b := acl.Binding{Pattern: resource, Principal: strings.TrimSpace(p), Host: strings.TrimSpace(host), Operation: op, Permission: permission}
					if !slices.Contains(bindings, b) {
						bindings = append(bindings, b)
					}
				}
			}
		}
	}
	add(acl.Allow, o["allow-principal"], o["allow-host"])
	add(acl.Deny, o["deny-principal"], o["deny-host"])
	return bindings
}

// checkOperations rejects operations that resources of type t do not support.
func checkOperations(t acl.ResourceType, entries []acl.Binding) error {
	supported := append(slices.Clone(acl.Operations(t)), acl.All)
	for _, b := range entries {
		if slices.Contains(supported, b.Operation) {
			continue
		}
		if b.Operation == acl.AnyOperation {
			return IllegalArgumentError("operation must not be ANY")
		}
		names := make([]string, len(supported))
		for i, op := range supported {
			names[i] = op.String()
		}
		return fmt.Errorf("ResourceType %s only supports operations [%s]", t, strings.Join(names, ", "))
	}
	return nil
}
