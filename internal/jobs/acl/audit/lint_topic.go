package audit

import (
	"fmt"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// lintTopicName checks a pattern without an asterisk against Kafka's rules for topic names (Topic.validate). If no
// topic can match the pattern, it returns the reason and possibly a suggested replacement. Otherwise both results are
// "".
func lintTopicName(p acl.Pattern) (problem, suggestion string) {
	messageStart := "no topic can have the name"
	if p.Kind == acl.Prefixed {
		messageStart = "no topic name can start with"
	}
	illegalIndex := strings.IndexFunc(p.Name, kafkaconfig.IllegalInTopic)
	switch {
	case illegalIndex >= 0:
		trimmed := strings.Trim(strings.TrimSpace(p.Name), quotes)
		if trimmed != "" && !strings.ContainsFunc(trimmed, kafkaconfig.IllegalInTopic) {
			suggestion = fmt.Sprintf("name %q", trimmed)
		} else if strings.Contains(p.Name, ",") {
			suggestion = "one ACL for each topic"
		}
		return fmt.Sprintf("%s %+q: only ASCII letters, digits, '.', '_' and '-' are allowed",
			messageStart, p.Name), suggestion
	case len(p.Name) > kafkaconfig.MaxTopicName:
		return fmt.Sprintf("no topic name has %d characters: the maximum is %d",
			len(p.Name), kafkaconfig.MaxTopicName), ""
	case p.Kind == acl.Literal && (p.Name == "." || p.Name == ".."):
		return fmt.Sprintf("%s %q", messageStart, p.Name), ""
	}
	return "", ""
}
