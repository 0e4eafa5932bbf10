package aclfile

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// API versions of KafkaUser resources.
const (
	StrimziV1Beta2 = "v1beta2"
	StrimziV1      = "v1"
)

// isObjectName reports whether Kubernetes accepts a name: a DNS subdomain of RFC 1123.
func isObjectName(name string) bool {
	for label := range strings.SplitSeq(name, ".") {
		if label == "" || strings.Trim(label, "-") != label || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
			return false
		}
	}
	return len(name) <= 253
}

// strimziTwins refuses User:NAME together with User:CN=NAME. Both are the KafkaUser NAME, and the User Operator deletes the ACLs
// of the principal that the KafkaUser does not have.
func strimziTwins(rules []acl.Binding) []error {
	var problems []error
	users, of := grouped(rules, func(b acl.Binding) string { return b.Principal })
	for _, user := range users {
		if name, ok := strings.CutPrefix(user, "User:CN="); ok && of["User:"+name] != nil {
			problems = append(problems, fmt.Errorf("%s cannot keep both %q and %q: a KafkaUser named %q has one of these principals, "+
				"and Strimzi deletes the ACLs of the other. Remove or rename one of them", Strimzi, "User:"+name, user, name))
		}
	}
	return problems
}

func unkeptByStrimzi(b acl.Binding) string {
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

// writeStrimzi writes a KafkaUser for each principal. How it authenticates is said of those with certificates only, for
// it tells their principal.
func writeStrimzi(w io.Writer, rules []acl.Binding, o Options) error {
	type entry struct {
		acl.Pattern

		host       string
		permission acl.Permission
	}
	out := bufio.NewWriter(w)
	users, of := grouped(rules, func(b acl.Binding) string { return b.Principal })
	for _, user := range users {
		name, certificate := strings.CutPrefix(strings.TrimPrefix(user, "User:"), "CN=")
		fmt.Fprintf(out, "---\napiVersion: kafka.strimzi.io/%s\nkind: KafkaUser\nmetadata:\n  name: %q\n", cmp.Or(o.StrimziAPIVersion, StrimziV1Beta2), name)
		if o.StrimziCluster != "" {
			fmt.Fprintf(out, "  labels:\n    %s: %q\n", clusterLabel, o.StrimziCluster)
		}
		fmt.Fprintln(out, "spec:")
		if certificate {
			_, _ = out.WriteString("  authentication:\n    type: tls-external\n")
		}
		_, _ = out.WriteString("  authorization:\n    type: simple\n    acls:\n")
		entries, its := grouped(of[user], func(b acl.Binding) entry { return entry{b.Pattern, b.Host, b.Permission} })
		for _, e := range entries {
			kind := e.Type.String()
			_, _ = fmt.Fprintf(out, "      - type: %s\n        host: %q\n        resource:\n          type: %s\n",
				strings.ToLower(e.permission.String()), e.host, strings.ToLower(kind[:1])+camel(kind)[1:])
			if e.Type != acl.Cluster {
				pattern := "literal"
				if e.Kind == acl.Prefixed {
					pattern = "prefix"
				}
				_, _ = fmt.Fprintf(out, "          name: %q\n          patternType: %s\n", e.Name, pattern)
			}
			_, _ = out.WriteString("        operations:\n")
			for _, b := range its[e] {
				_, _ = fmt.Fprintf(out, "          - %s\n", camel(b.Operation.String()))
			}
		}
	}
	return out.Flush()
}
