package aclfile

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// Options are the settings of [Export]. The zero value is valid.
type Options struct {
	StrimziAPIVersion string // [StrimziV1] or, by default, [StrimziV1Beta2]
	StrimziCluster    string // the value of the label strimzi.io/cluster; no label if empty

	// KafkaUsers are written back with the new ACLs, also those without any. They keep their API version and label unless
	// the fields above are set. Other formats ignore them.
	KafkaUsers *KafkaUsers
}

// Validate checks the options.
func (o Options) Validate() error {
	const longestLabel = 63
	if v := o.StrimziAPIVersion; v != "" && v != StrimziV1 && v != StrimziV1Beta2 {
		return fmt.Errorf("unknown Strimzi API version %q: one of %s, %s", v, StrimziV1, StrimziV1Beta2)
	}
	if c := o.StrimziCluster; c != "" && (!isObjectName(c) || len(c) > longestLabel) {
		return fmt.Errorf("invalid Strimzi cluster name %q: want the name of a Kafka resource, up to %d lowercase letters, digits, '-' and '.'", c, longestLabel)
	}
	return nil
}

// Write is [Export] with default options and without warnings.
func Write(w io.Writer, f Format, rules []acl.Binding) error {
	_, err := Export(w, f, rules, Options{})
	return err
}

// Export writes ACLs in a format, or nothing: then the error names each ACL that the format cannot keep. It returns
// warnings, which callers print on standard error.
func Export(w io.Writer, f Format, rules []acl.Binding, o Options) ([]string, error) {
	_, unknown := ParseFormat(string(f))
	if err := errors.Join(unknown, o.Validate()); err != nil {
		return nil, err
	}
	if err := allKept(f, rules); err != nil {
		return nil, err
	}
	switch f {
	case Strimzi:
		o.KafkaUsers = cmp.Or(o.KafkaUsers, &KafkaUsers{})
		return o.KafkaUsers.warnings(rules), writeStrimzi(w, rules, o)
	case KSM:
		return formulaWarnings(rules), writeKSM(w, rules)
	case KSMYAML:
		return nil, writeKSMYAML(w, rules)
	case Terraform:
		return nil, writeTerraform(w, rules)
	case JSONLines:
		return nil, writeJSONLines(w, rules)
	case KafkaACLs, Table, List: // ParseFormat refuses the last two
	}
	return nil, writeKafkaACLs(w, rules)
}

func allKept(f Format, rules []acl.Binding) error {
	var problems []error
	scratch := &reading{}
	for i := 0; i < len(rules) && len(problems) <= maxProblems; i++ {
		if reason := unkept(scratch, f, rules[i]); reason != "" {
			problems = append(problems, fmt.Errorf("row %d, %q: %s cannot keep it: %s", i+1, rules[i].String(), f, reason))
		}
	}
	if f == Strimzi {
		problems = append(problems, strimziTwins(rules)...)
	}
	if len(problems) > maxProblems {
		problems = append(problems[:maxProblems], errors.New("more problems are not shown"))
	}
	return errors.Join(problems...)
}

// unkept is why a format cannot express a rule; "" where it can.
func unkept(scratch *reading, f Format, b acl.Binding) string {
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
		return unkeptInList(scratch, b)
	case Strimzi:
		return unkeptByStrimzi(b)
	case Terraform:
		return unkeptByTerraform(b)
	case KSMYAML:
		return unkeptByKSMYAML(b)
	case KSM, JSONLines, Table, List:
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
