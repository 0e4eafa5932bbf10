package principal

import (
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// attributeTypes returns the OIDs of the attribute keywords that RFC 2253 and Java's X500Principal accept.
func attributeTypes() map[string]asn1.ObjectIdentifier {
	return map[string]asn1.ObjectIdentifier{
		"CN": {2, 5, 4, 3}, "L": {2, 5, 4, 7}, "ST": {2, 5, 4, 8}, "O": {2, 5, 4, 10}, "OU": {2, 5, 4, 11}, "C": {2, 5, 4, 6},
		"STREET": {2, 5, 4, 9},
		"DC":     {0, 9, 2342, 19200300, 100, 1, 25},
		"UID":    {0, 9, 2342, 19200300, 100, 1, 1},
		// Java accepts the following keywords, but prints the OID instead, except for S, which is an alias of ST.
		"EMAILADDRESS": {1, 2, 840, 113549, 1, 9, 1}, "SERIALNUMBER": {2, 5, 4, 5}, "T": {2, 5, 4, 12}, "GIVENNAME": {2, 5, 4, 42},
		"SURNAME": {2, 5, 4, 4}, "DNQUALIFIER": {2, 5, 4, 46}, "DNQ": {2, 5, 4, 46}, "INITIALS": {2, 5, 4, 43}, "GENERATION": {2, 5, 4, 44},
		"EMAIL": {1, 2, 840, 113549, 1, 9, 1}, "S": {2, 5, 4, 8},
	}
}

// maxDN is the length in bytes of the longest distinguished name that is parsed.
const maxDN = 1 << 15

// Canonical returns a distinguished name as Kafka prints the subject of a certificate that has it.
func Canonical(dn string) (string, error) {
	der, err := MarshalDN(dn)
	if err != nil {
		return "", err
	}
	return Subject(der), nil
}

// MarshalDN returns a distinguished name in DER, for the RawSubject of a certificate.
func MarshalDN(dn string) ([]byte, error) {
	name, err := ParseDN(dn)
	if err != nil {
		return nil, err
	}
	der, err := asn1.Marshal(name)
	if err != nil {
		return nil, fmt.Errorf("encode distinguished name %.200q: %w", dn, err)
	}
	return der, nil
}

// ParseDN parses a distinguished name in RFC 2253 form, with the most specific part first, as Kafka prints the subject
// of a certificate. The result is in the reverse order, as in a certificate.
//
// Each value is a string, or an [asn1.RawValue] if its encoding is fixed: a #hex value keeps its bytes, and ASCII
// values of EMAILADDRESS and DC are IA5Strings, as openssl and keytool write them. [Text] returns the text of both
// kinds of value.
func ParseDN(text string) (pkix.RDNSequence, error) {
	invalid := func(err error) (pkix.RDNSequence, error) {
		return nil, fmt.Errorf("invalid distinguished name %.200q (example: CN=alice,OU=billing): %w", text, err)
	}
	if len(text) > maxDN {
		return invalid(fmt.Errorf("it has %d bytes (limit: %d)", len(text), maxDN))
	}
	allValuesEmpty := true
	var name pkix.RDNSequence
	// Each pass parses one relative name, whose attributes are joined by "+".
	for remaining := text; ; {
		var rdn pkix.RelativeDistinguishedNameSET
		for {
			attribute, after, err := parseAttribute(remaining)
			if err != nil {
				return invalid(err)
			}
			rdn = append(rdn, attribute)
			remaining = after
			allValuesEmpty = allValuesEmpty && Text(attribute) == ""
			if !strings.HasPrefix(remaining, "+") {
				break
			}
			remaining = remaining[1:]
		}
		name = append(name, rdn)
		if remaining == "" {
			break
		}
		remaining = remaining[1:] // skip the comma or semicolon
	}
	if allValuesEmpty {
		return invalid(errors.New("it has no value"))
	}
	slices.Reverse(name)
	return name, nil
}

// parseAttribute parses TYPE=VALUE up to the next separator.
func parseAttribute(text string) (attribute pkix.AttributeTypeAndValue, rest string, err error) {
	keyword, rest, ok := strings.Cut(text, "=")
	keyword = strings.TrimSpace(keyword)
	if !ok {
		return attribute, "", fmt.Errorf("%.100q has no =", text)
	}
	attribute.Type, err = attributeType(keyword)
	if err != nil {
		return attribute, "", err
	}
	rest = strings.TrimLeft(rest, " ")
	if encoded, ok := strings.CutPrefix(rest, "#"); ok {
		end := strings.IndexAny(encoded, ",;+")
		if end < 0 {
			end = len(encoded)
		}
		attribute.Value, err = parseDER(strings.TrimSpace(encoded[:end]))
		if err != nil {
			return attribute, "", fmt.Errorf("the value of %s: %w", keyword, err)
		}
		return attribute, encoded[end:], nil
	}
	value, rest, err := parseValue(rest)
	if err != nil {
		return attribute, "", fmt.Errorf("the value of %s: %w", keyword, err)
	}
	attribute.Value = value
	types := attributeTypes()
	ascii := utf8.RuneCountInString(value) == len(value)
	if ascii && (attribute.Type.Equal(types["EMAILADDRESS"]) || attribute.Type.Equal(types["DC"])) {
		attribute.Value = asn1.RawValue{Tag: asn1.TagIA5String, Bytes: []byte(value)}
	}
	return attribute, rest, nil
}

// Text is the value of an attribute from [ParseDN] as text.
func Text(attribute pkix.AttributeTypeAndValue) string {
	text, _ := attribute.Value.(string)
	if raw, ok := attribute.Value.(asn1.RawValue); ok {
		if der, err := asn1.Marshal(raw); err == nil {
			_, _ = asn1.Unmarshal(der, &text) // ParseDN accepts only strings
		}
	}
	return text
}

// parseDER reads a DER string of any type, written in hexadecimal digits.
func parseDER(digits string) (asn1.RawValue, error) {
	var raw asn1.RawValue
	der, err := hex.DecodeString(digits)
	if err != nil {
		return raw, err
	}
	trailing, err := asn1.Unmarshal(der, new(string))
	if err != nil || len(trailing) > 0 {
		return raw, errors.New("it is not a DER string")
	}
	_, err = asn1.Unmarshal(der, &raw)
	return raw, err
}

func attributeType(keyword string) (asn1.ObjectIdentifier, error) {
	if oid, ok := attributeTypes()[strings.ToUpper(keyword)]; ok {
		return oid, nil
	}
	var oid asn1.ObjectIdentifier
	for part := range strings.SplitSeq(strings.TrimPrefix(strings.ToUpper(keyword), "OID."), ".") {
		n, err := strconv.ParseUint(part, 10, 31)
		if err != nil {
			return nil, fmt.Errorf("unknown attribute %.100q", keyword)
		}
		oid = append(oid, int(n))
	}
	if len(oid) < 2 || oid[0] > 2 || oid[0] < 2 && oid[1] > 39 {
		return nil, fmt.Errorf("unknown attribute %.100q", keyword)
	}
	return oid, nil
}

// parseValue parses a quoted or escaped value up to the next separator.
func parseValue(text string) (value, rest string, err error) {
	if inner, quoted := strings.CutPrefix(text, `"`); quoted {
		value, rest, err = unescape(inner, `"`)
		if err != nil {
			return "", "", err
		}
		if rest == "" {
			return "", "", errors.New("a quote is not closed")
		}
		rest = strings.TrimLeft(rest[1:], " ")
		if rest != "" && !strings.ContainsRune(",;+", rune(rest[0])) {
			return "", "", fmt.Errorf("text follows its closing quote: %.100q", rest)
		}
	} else {
		value, rest, err = unescape(text, ",;+")
		if err != nil {
			return "", "", err
		}
	}
	consumed := text[:len(text)-len(rest)]
	hasRawNUL := strings.ContainsRune(consumed, 0)
	if !utf8.ValidString(value) || hasRawNUL {
		return "", "", errors.New("it is not UTF-8 text")
	}
	return value, rest, nil
}

// unescape decodes text up to the first unescaped separator. A backslash either escapes the next character or
// introduces a byte as two hexadecimal digits. Trailing spaces are kept only if they are escaped or in quotes.
func unescape(text, separators string) (value, rest string, err error) {
	var b []byte
	trimmedLen := 0 // length of b without the trailing spaces that will be dropped
	for i := 0; i < len(text); i++ {
		c := text[i]
		if strings.IndexByte(separators, c) >= 0 {
			return string(b[:trimmedLen]), text[i:], nil
		}
		if c != '\\' {
			b = append(b, c)
			if c != ' ' || separators == `"` {
				trimmedLen = len(b)
			}
			continue
		}
		i++
		if i == len(text) {
			return "", "", errors.New("it ends in a backslash")
		}
		if decoded, err := hex.DecodeString(text[i:min(i+2, len(text))]); err == nil {
			b = append(b, decoded...)
			i++
		} else {
			b = append(b, text[i])
		}
		trimmedLen = len(b)
	}
	return string(b[:trimmedLen]), "", nil
}
