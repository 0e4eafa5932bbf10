package principal

import (
	"encoding/asn1"
	"encoding/hex"
	"slices"
	"strings"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/unicode"
)

// attribute is one type and value of a relative distinguished name. The raw value keeps the ASN.1 string type, which
// encoding/asn1 would otherwise discard.
type attribute struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// relativeSET is a relative distinguished name. The suffix SET makes encoding/asn1 decode it as an ASN.1 SET.
type relativeSET []attribute

// Subject formats a certificate's DER-encoded subject in RFC 2253 form, exactly as X500Principal.getName of Java 25
// does. The components appear in reverse order, unknown attributes and non-string values appear as #hex, and some
// characters are escaped although RFC 2253 does not require it.
//
// It returns "" for an empty subject and for invalid DER, which [crypto/x509.ParseCertificate] rejects anyway.
func Subject(rawSubject []byte) string {
	var names []relativeSET
	if rest, err := asn1.Unmarshal(rawSubject, &names); err != nil || len(rest) > 0 {
		return ""
	}
	var b strings.Builder
	for i, name := range slices.Backward(names) {
		for j, a := range name {
			if j > 0 {
				b.WriteByte('+')
			}
			a.write(&b)
		}
		if i > 0 {
			b.WriteByte(',')
		}
	}
	return b.String()
}

// keyword returns the RFC 2253 keyword for an attribute OID, or "" if there is none.
func keyword(oid string) string {
	switch oid {
	case "2.5.4.3":
		return "CN"
	case "2.5.4.6":
		return "C"
	case "2.5.4.7":
		return "L"
	case "2.5.4.8":
		return "ST"
	case "2.5.4.9":
		return "STREET"
	case "2.5.4.10":
		return "O"
	case "2.5.4.11":
		return "OU"
	case "0.9.2342.19200300.100.1.1":
		return "UID"
	case "0.9.2342.19200300.100.1.25":
		return "DC"
	}
	return ""
}

// write appends TYPE=VALUE to b. The value is written as #hex if its type has no keyword or it is not a string.
func (a attribute) write(b *strings.Builder) {
	typeKeyword := keyword(a.Type.String())
	if typeKeyword != "" {
		b.WriteString(typeKeyword)
	} else {
		b.WriteString(a.Type.String())
	}
	b.WriteByte('=')
	text, isString := decodeString(a.Value)
	if typeKeyword == "" || !isString {
		b.WriteString("#" + hex.EncodeToString(a.Value.FullBytes))
		return
	}
	writeEscaped(b, []rune(string(text)))
}

// decodeString returns a value as UTF-8, if Java prints its type as text. The decoders do not fail: like Java's, they
// replace invalid bytes.
func decodeString(value asn1.RawValue) (text []byte, isString bool) {
	if value.Class != asn1.ClassUniversal {
		return nil, false
	}
	switch value.Tag {
	case asn1.TagUTF8String:
		text = value.Bytes
	case asn1.TagBMPString:
		text, _ = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM).NewDecoder().Bytes(value.Bytes)
	case asn1.TagPrintableString, asn1.TagT61String, asn1.TagIA5String, asn1.TagGeneralString:
		text, _ = charmap.ISO8859_1.NewDecoder().Bytes(value.Bytes)
	default:
		return nil, false
	}
	return text, true
}

func writeEscaped(b *strings.Builder, text []rune) {
	isBlank := func(r rune) bool { return r == ' ' || r == '\r' }
	lead, trail := 0, len(text)
	for lead < len(text) && isBlank(text[lead]) {
		lead++
	}
	for trail > lead && isBlank(text[trail-1]) {
		trail--
	}
	for i, r := range text {
		switch {
		case r == 0:
			b.WriteString(`\00`)
			continue
		case i < lead || i >= trail || strings.ContainsRune(`,=+<>#;"\`, r):
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
}
