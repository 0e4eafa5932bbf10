package audit

import (
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// maxTopicName is the length of the longest topic name that Kafka accepts.
const maxTopicName = 249

// lintTopicName returns why no topic matches a pattern without an asterisk, or "" if one can (Topic.validate).
func lintTopicName(p acl.Pattern) (why, instead string) {
	what := "no topic can have the name"
	if p.Kind == acl.Prefixed {
		what = "no topic name can start with"
	}
	illegal := strings.IndexFunc(p.Name, isIllegalInTopic)
	switch {
	case illegal >= 0:
		if trimmed := strings.Trim(strings.TrimSpace(p.Name), `"'`); trimmed != "" && !strings.ContainsFunc(trimmed, isIllegalInTopic) {
			instead = fmt.Sprintf("name %q", trimmed)
		} else if strings.Contains(p.Name, ",") {
			instead = "one ACL for each topic"
		}
		return fmt.Sprintf("%s %+q: only ASCII letters, digits, '.', '_' and '-' are allowed", what, p.Name), instead
	case len(p.Name) > maxTopicName:
		return fmt.Sprintf("no topic name has %d characters: the maximum is %d", len(p.Name), maxTopicName), ""
	case p.Kind == acl.Literal && (p.Name == "." || p.Name == ".."):
		return fmt.Sprintf("%s %q", what, p.Name), ""
	}
	return "", ""
}

func isIllegalInTopic(r rune) bool {
	return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '.' && r != '_' && r != '-'
}
