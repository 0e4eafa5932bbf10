package aclfile

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/kafka/kubefile"
)

// API versions of KafkaUser resources.
const (
	StrimziV1Beta2 = "v1beta2"
	StrimziV1      = "v1"
)

// isObjectName reports whether Kubernetes accepts a name: a DNS subdomain of RFC 1123.
func isObjectName(name string) bool {
	for label := range strings.SplitSeq(name, ".") {
		hasOuterHyphen := strings.Trim(label, "-") != label
		hasIllegalChar := strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-") != ""
		if label == "" || hasOuterHyphen || hasIllegalChar {
			return false
		}
	}
	const maxSubdomainLen = 253
	return len(name) <= maxSubdomainLen
}

// findPrincipalConflicts returns an error for each name that has ACLs as both User:NAME and User:CN=NAME. Both map to
// the KafkaUser NAME, and Strimzi's User Operator deletes the ACLs of the principal that the KafkaUser does not use.
func findPrincipalConflicts(acls []acl.Binding) []error {
	var problems []error
	principals, byPrincipal := groupBy(acls, func(b acl.Binding) string { return b.Principal })
	for _, principal := range principals {
		if name, ok := strings.CutPrefix(principal, "User:CN="); ok && byPrincipal["User:"+name] != nil {
			problems = append(problems, fmt.Errorf("%s cannot keep both %q and %q: a KafkaUser named %q has one of these principals, "+
				"and Strimzi deletes the ACLs of the other. Remove or rename one of them", Strimzi,
				"User:"+name, principal, name))
		}
	}
	return problems
}

// strimziLimitation returns the reason why a KafkaUser cannot express b, or "" if it can.
func strimziLimitation(b acl.Binding) string {
	kind, name, _ := acl.SplitPrincipal(b.Principal)
	name = strings.TrimPrefix(name, "CN=")
	switch {
	case kind != "User":
		return "a KafkaUser's principal is of type User"
	case !isObjectName(name):
		return "a KafkaUser's name has lowercase letters, digits, '-' and '.' only (and CN= before it)"
	case !slices.Contains(commonTypes(), b.Type):
		return "a KafkaUser has no resource type " + b.Type.String()
	case b.Operation > acl.IdempotentWrite:
		return "a KafkaUser has no operation " + b.Operation.String()
	case b.Type == acl.Cluster && b.Kind != acl.Literal:
		return "a KafkaUser has no pattern type for the cluster"
	}
	return ""
}

const simpleAuthorization = "\n  authorization:\n    type: simple\n"

// newUserHeader returns the YAML of a new KafkaUser up to its list of ACLs. Only a User:CN= principal gets an
// authentication type, because Strimzi adds CN= to the principal only for a TLS user.
func newUserHeader(principal string, o Options) string {
	name, usesCertificate := strings.CutPrefix(strings.TrimPrefix(principal, "User:"), "CN=")
	text := fmt.Sprintf("apiVersion: kafka.strimzi.io/%s\nkind: KafkaUser\nmetadata:\n  name: %q\n",
		cmp.Or(o.StrimziAPIVersion, StrimziV1), name)
	if o.StrimziCluster != "" {
		text += fmt.Sprintf("  labels:\n    %s: %q\n", kubefile.ClusterLabel, o.StrimziCluster)
	}
	text += "spec:"
	if usesCertificate {
		text += "\n  authentication:\n    type: tls-external"
	}
	return text + simpleAuthorization
}

// writeStrimzi writes the users in [Options.KafkaUsers] with their new ACLs, and a new KafkaUser for each other
// principal. ACLs that differ only in their operation share one item of the "acls" list.
func writeStrimzi(w io.Writer, acls []acl.Binding, o Options) error {
	type entry struct {
		acl.Pattern

		host       string
		permission acl.Permission
	}
	principals, headers, err := o.KafkaUsers.buildHeaders(acls, o)
	if err != nil {
		return err
	}
	out := bufio.NewWriter(w)
	_, byPrincipal := groupBy(acls, func(b acl.Binding) string { return b.Principal })
	for _, principal := range append(principals, o.KafkaUsers.principalsWithoutUser(acls)...) {
		fmt.Fprint(out, "---\n", cmp.Or(headers[principal], newUserHeader(principal, o)))
		if len(byPrincipal[principal]) > 0 {
			fmt.Fprintln(out, "    acls:")
		} else if strings.HasSuffix(headers[principal], simpleAuthorization) {
			fmt.Fprintln(out, "    acls: []")
		}
		entries, byEntry := groupBy(byPrincipal[principal], func(b acl.Binding) entry {
			return entry{b.Pattern, b.Host, b.Permission}
		})
		for _, e := range entries {
			_, _ = fmt.Fprintf(out, "      - type: %s\n        host: %q\n        resource:\n          type: %s\n",
				strings.ToLower(e.permission.String()), e.host, strimziResourceType(e.Type))
			if e.Type != acl.Cluster {
				pattern := "literal"
				if e.Kind == acl.Prefixed {
					pattern = "prefix"
				}
				_, _ = fmt.Fprintf(out, "          name: %q\n          patternType: %s\n", e.Name, pattern)
			}
			_, _ = out.WriteString("        operations:\n")
			for _, b := range byEntry[e] {
				_, _ = fmt.Fprintf(out, "          - %s\n", camelCase(b.Operation.String()))
			}
		}
	}
	return out.Flush()
}

// strimziResourceType returns Strimzi's name of a resource type, such as transactionalId.
func strimziResourceType(t acl.ResourceType) string {
	name := camelCase(t.String())
	return strings.ToLower(name[:1]) + name[1:]
}
