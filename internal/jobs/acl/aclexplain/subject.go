package aclexplain

import (
	"encoding/asn1"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/principal"
)

var (
	// certificateOrder matches a subject that starts with its most general attribute and has a common name later.
	certificateOrder = regexp.MustCompile(`^(C|DC|ST|L|O|OU)=.*[^\\],CN=`)
	// toolDependent matches an attribute that Kafka prints in hexadecimal, other than those with a fixed string type.
	toolDependent = regexp.MustCompile(`(^|[,+])2\.5\.4\.([0-46-9]|[0-35-9]\d|4[0-5789])=#`)
	// In openssl's form, / separates the names and + their attributes, unless a backslash escapes it.
	slashedName      = regexp.MustCompile(`(?s)(\\.|[^/])+`)
	slashedAttribute = regexp.MustCompile(`(?s)(\\.|[^+])+`)
	escaped          = regexp.MustCompile(`(?s)\\(.)`)
)

// readSubject returns a distinguished name as Kafka prints it. It accepts the order of RFC 2253 and keytool, and the form of
// openssl's -subj option.
func readSubject(text string) (subject string, notes []string, err error) {
	if strings.HasPrefix(text, "subject=") {
		return "", nil, fmt.Errorf("the order of the attributes in %q depends on openssl's options: give what follows \"subject=\" "+
			"in the output of \"openssl x509 -noout -subject -nameopt RFC2253\"", text)
	}
	slashed := strings.HasPrefix(text, "/")
	if slashed {
		text = fromSlashes(text)
	}
	if subject, err = principal.Canonical(text); err != nil {
		return "", nil, err
	}
	if !slashed && certificateOrder.MatchString(subject) {
		notes = append(notes, "the attributes are taken in the order given; openssl prints them in reverse unless it gets -nameopt RFC2253")
	}
	if !strings.Contains(text, "#") && toolDependent.MatchString(subject) {
		notes = append(notes, "the #hex value includes the attribute's string type, which depends on the tool that made the certificate: "+
			"compare it with the principal in the broker's authorizer log")
	}
	return subject, notes, nil
}

// fromSlashes converts /O=Example/CN=ann to CN=ann,O=Example.
func fromSlashes(text string) string {
	var names []string
	for _, name := range slashedName.FindAllString(text, -1) {
		attributes := slashedAttribute.FindAllString(name, -1)
		for i, attribute := range attributes {
			attributes[i] = fromOpenSSL(escaped.ReplaceAllString(attribute, "$1"))
		}
		names = append(names, strings.Join(attributes, "+"))
	}
	slices.Reverse(names)
	return strings.Join(names, ",")
}

// fromOpenSSL converts one type=value without escapes to RFC 2253 form.
func fromOpenSSL(attribute string) string {
	keyword, value, ok := strings.Cut(attribute, "=")
	if !ok {
		return attribute
	}
	// Java prints these types as numbers, and openssl encodes their values as UTF8String.
	number := map[string]int{
		"SN": 4, "surname": 4, "title": 12, "description": 13, "businessCategory": 15, "postalCode": 17, "name": 41, "GN": 42, "givenName": 42,
		"initials": 43, "generationQualifier": 44, "pseudonym": 65, "organizationIdentifier": 97,
	}[keyword]
	if der, err := asn1.MarshalWithParams(value, "utf8"); err == nil && number != 0 {
		return fmt.Sprintf("2.5.4.%d=#%x", number, der)
	}
	return keyword + `="` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(value) + `"`
}
