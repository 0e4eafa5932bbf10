package kafkaconfig

import (
	"fmt"
	"strings"
)

// MaxTopicName is the length of the longest topic name that Kafka accepts.
const MaxTopicName = 249

// CheckTopicName returns Kafka's message for an invalid topic name (Topic.validate), or "" for a valid one.
func CheckTopicName(name string) string {
	switch {
	case name == "":
		return "Topic name is invalid: the empty string is not allowed"
	case name == "." || name == "..":
		return fmt.Sprintf("Topic name is invalid: '%s' is not allowed", name)
	case len(name) > MaxTopicName:
		return fmt.Sprintf("Topic name is invalid: the length of '%s' is longer than the max allowed length %d", name, MaxTopicName)
	case strings.ContainsFunc(name, IllegalInTopic):
		return fmt.Sprintf("Topic name is invalid: '%s' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'", name)
	}
	return ""
}

// IllegalInTopic reports whether no topic name can contain r.
func IllegalInTopic(r rune) bool {
	return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && r != '.' && r != '_' && r != '-'
}
