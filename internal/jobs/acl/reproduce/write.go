package reproduce

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// YAML returns the whole lab as one file. For a large setup, that exceeds the size that package topology accepts: use
// [Setup.Files].
func (s *Setup) YAML() []byte { return s.yaml(nil) }

// printer writes one line of a lab file.
type printer func(format string, args ...any)

// yaml returns the text of the lab file. sideFileNames maps keys such as "acl-file" to the names of side files. If it
// is empty, the users, ACLs and expectations are written inline.
func (s *Setup) yaml(sideFileNames map[string]string) []byte {
	var b bytes.Buffer
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("# yaml-language-server: $schema=https://raw.githubusercontent.com/brokerlab/brokerlab/main/docs/lab.schema.json")
	s.writeUsage(line)
	line("name: %s", textfmt.YAMLQuote(s.Name))
	if s.KafkaVersion != "" {
		line("kafka-version: %s", textfmt.YAMLQuote(s.KafkaVersion))
	}
	s.writeNotes(line)
	s.writeNode(line)
	s.writeSubnets(line)
	if len(s.Topics) > 0 {
		line("\ntopics:")
		for _, t := range s.Topics {
			line("  %s: {partitions: %d}", textfmt.YAMLQuote(t.Name), t.Partitions)
		}
	}
	if len(sideFileNames) > 0 {
		line("\n# JSON lines. The number of an ACL is its line in acl-file.")
		for _, key := range slices.Sorted(maps.Keys(sideFileNames)) {
			line("%s: %s", key, textfmt.YAMLQuote(sideFileNames[key]))
		}
	} else {
		s.writeUsers(line)
		s.writeACLs(line)
		s.writeExpect(line)
	}
	if s.Replay != nil {
		s.Replay.write(line)
	}
	return b.Bytes()
}

// writeUsage writes the comment at the top of the lab file, with the commands that can run the file.
func (s *Setup) writeUsage(line printer) {
	switch {
	case s.Replay == nil && slices.Contains(s.Notes, serverconfig.IgnoredACLs):
		line("# Written by brokerlab lab init: a lab that enforces ACLs which their cluster ignores.\n#")
	case s.Replay == nil:
		line("# Written by brokerlab lab init: a lab in which a cluster's ACLs decide as they do there.\n#")
	default:
		line("# Written by brokerlab lab init: a scenario with the clients of a cluster. The notes say what is not reproduced.\n#")
		line("#   brokerlab run FILE        connects the clients and restarts a broker; --target %s does that on Apache Kafka",
			strings.TrimSuffix("kafka:"+s.Replay.Release, ":"))
	}
	if s.Replay == nil || len(s.Expect) > 0 {
		line("#   brokerlab check FILE      checks every expected decision over real connections")
	}
	line("#   brokerlab lab up FILE     leaves the lab running")
}

func (s *Setup) writeNotes(line printer) {
	const maxNotes = 50
	if len(s.Notes) > 0 {
		line("\nnotes:")
	}
	for _, note := range s.Notes[:min(len(s.Notes), maxNotes)] {
		line("  - %s", textfmt.YAMLQuote(note))
	}
	if len(s.Notes) > maxNotes {
		line("  - lab init printed %d more notes", len(s.Notes)-maxNotes)
	}
}

// writeNode writes the section "nodes", with a single broker or with the cluster of a replay.
func (s *Setup) writeNode(line printer) {
	if s.Replay != nil && s.Replay.Brokers() > 1 {
		s.writeCluster(line)
		return
	}
	line("\nnodes:\n  %s:\n    kind: broker", s.Node)
	if len(s.Addresses) > 0 {
		line("    addresses: [%s]", quoteAll(s.Addresses))
	}
	s.writeBroker(line)
}

// writeBroker writes the broker's "listeners" and "config" keys.
func (s *Setup) writeBroker(line printer) {
	line("    listeners:")
	for i, l := range s.Listeners {
		if i == len(s.Listeners)-1 && strings.HasPrefix(l, adminListener) {
			line("      - %s # the lab's own, for %s", textfmt.YAMLQuote(l), adminUser)
			continue
		}
		line("      - %s", textfmt.YAMLQuote(l))
	}
	line("    config:")
	for _, key := range slices.Sorted(maps.Keys(s.Config)) {
		line("      %s: %s", textfmt.YAMLQuote(key), textfmt.YAMLQuote(s.Config[key]))
	}
}

func (s *Setup) writeSubnets(line printer) {
	if len(s.Subnets) > 0 {
		line("\nsubnets:")
	}
	for _, subnet := range s.Subnets {
		if len(subnet.Prefixes) == 1 {
			line("  %s: {cidr: %s}", subnet.Name, quoteAll(subnet.Prefixes))
			continue
		}
		line("  %s: {cidr: [%s]}", subnet.Name, quoteAll(subnet.Prefixes))
	}
}

func (s *Setup) writeUsers(line printer) {
	line("\nusers:")
	for _, u := range s.Users {
		var parts []string
		if u.DN != "" {
			parts = append(parts, "dn: "+textfmt.YAMLQuote(u.DN))
		}
		if u.Login != "" {
			parts = append(parts, "login: "+textfmt.YAMLQuote(u.Login))
		}
		line("  %s: {%s}", textfmt.YAMLQuote(u.Name), strings.Join(parts, ", "))
	}
}

func (s *Setup) writeACLs(line printer) {
	if len(s.Rules) > 0 {
		line("\nacls:")
		for _, b := range s.Rules {
			line("  - {%s}", aclFields(b))
		}
	}
	if len(s.Omitted) > 0 {
		line("\n# These ACLs have no effect in the cluster, and the lab does not create them.\nomitted-acls:")
	}
	for _, b := range s.Omitted {
		line("  - {%s}", aclFields(b))
	}
}

// aclFields formats an ACL as the fields of a YAML flow mapping, without the braces.
func aclFields(b acl.Binding) string {
	parts := []string{
		"principal: " + textfmt.YAMLQuote(b.Principal), "host: " + textfmt.YAMLQuote(b.Host), "operation: " + b.Operation.String(),
	}
	if b.Permission == acl.Deny {
		parts = append(parts, "permission: DENY")
	}
	parts = append(parts, "resource: "+textfmt.YAMLQuote(resourceText(b.Type, b.Name)))
	if b.Kind == acl.Prefixed {
		parts = append(parts, "pattern: PREFIXED")
	}
	return strings.Join(parts, ", ")
}

func (s *Setup) writeExpect(line printer) {
	if len(s.Expect) > 0 {
		line("\n# The expected decisions.\nexpect:")
	}
	for i := range s.Expect {
		r := &s.Expect[i]
		cells := make([]string, len(r.Cells))
		for k, c := range r.Cells {
			cells[k] = c.Operation.String() + ": " + decisionText(c.Allow)
		}
		line("  - {principal: %s, from: %s, resource: %s, listener: %s, operations: {%s}}",
			textfmt.YAMLQuote(r.Principal), textfmt.YAMLQuote(r.From.String()),
			textfmt.YAMLQuote(resourceText(r.Type, r.Name)), textfmt.YAMLQuote(r.Listener), strings.Join(cells, ", "))
	}
}

// quoteAll returns the values as YAML scalars, separated by commas.
func quoteAll[T fmt.Stringer](values []T) string {
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = textfmt.YAMLQuote(v.String())
	}
	return strings.Join(quoted, ", ")
}

// resourceText formats a resource as in a lab file.
func resourceText(t acl.ResourceType, name string) string {
	typeNames := map[acl.ResourceType]string{
		acl.Topic:           "Topic",
		acl.Group:           "Group",
		acl.TransactionalID: "TransactionalId",
		acl.DelegationToken: "DelegationToken",
		acl.User:            "User",
	}
	if t == acl.Cluster {
		return "Cluster"
	}
	return typeNames[t] + ":" + name
}
