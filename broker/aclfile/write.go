package aclfile

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// Write writes rules in a format, or nothing: then the error names each rule that the format cannot keep.
func Write(w io.Writer, f Format, rules []acl.Binding) error {
	if _, err := ParseFormat(string(f)); err != nil {
		return err
	}
	var problems []error
	for i, b := range rules {
		if reason := unkept(f, b); reason != "" {
			if len(problems) == maxProblems {
				problems = append(problems, errors.New("and perhaps more"))
				break
			}
			problems = append(problems, fmt.Errorf("row %d, %q: %s cannot keep it: %s", i+1, b.String(), f, reason))
		}
	}
	if len(problems) > 0 {
		return errors.Join(problems...)
	}
	switch f {
	case Strimzi:
		return writeStrimzi(w, rules)
	case KSM:
		return writeKSM(w, rules)
	case Terraform:
		return writeTerraform(w, rules)
	case JSONLines:
		return writeJSONLines(w, rules)
	case KafkaACLs:
	}
	return writeKafkaACLs(w, rules)
}

// unkept is why a format cannot express a rule; "" where it can.
func unkept(f Format, b acl.Binding) string {
	for _, text := range []string{b.Name, b.Principal, b.Host} {
		if !utf8.ValidString(text) {
			return "its text is not UTF-8"
		}
		if (f == KafkaACLs || f == KSM) && strings.ContainsFunc(text, unicode.IsControl) {
			return "it has a control character"
		}
	}
	if problems := valid(b); problems != nil {
		return problems[0].Error()
	}
	switch f {
	case KafkaACLs:
		return unkeptInList(b)
	case Strimzi:
		return unkeptByStrimzi(b)
	case Terraform:
		return unkeptByTerraform(b)
	case KSM, JSONLines:
	}
	return ""
}

// camel is Kafka's word for an enumerated value in camel case: DESCRIBE_CONFIGS is DescribeConfigs.
func camel(word string) string {
	var b strings.Builder
	for part := range strings.SplitSeq(word, "_") {
		b.WriteString(part[:1] + strings.ToLower(part[1:]))
	}
	return b.String()
}
