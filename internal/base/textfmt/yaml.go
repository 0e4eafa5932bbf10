package textfmt

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// plainScalar matches the names, paths and IPv4 addresses or ranges that need no quotes in YAML. It also matches
// keywords such as true and null, which do need them; [YAMLQuote] checks for those separately.
var plainScalar = regexp.MustCompile(`^[A-Za-z/][A-Za-z0-9_./-]*$|^\d+\.\d+\.\d+\.\d+(/\d+)?$`)

// YAMLQuote returns text as a YAML scalar, quoted and escaped if necessary, so that any text is read back unchanged.
func YAMLQuote(text string) string {
	yamlKeywords := []string{"true", "false", "null", "yes", "no", "on", "off", "y", "n"}
	if plainScalar.MatchString(text) && !slices.Contains(yamlKeywords, strings.ToLower(text)) {
		return text
	}
	var b strings.Builder
	b.WriteByte('"')
	for _, r := range text {
		switch {
		case r == '"' || r == '\\':
			b.WriteByte('\\')
			b.WriteRune(r)
		case r < 0x100 && !unicode.IsPrint(r):
			fmt.Fprintf(&b, `\x%02x`, r)
		case r < 0x10000 && !unicode.IsPrint(r):
			fmt.Fprintf(&b, `\u%04x`, r)
		case !unicode.IsPrint(r):
			fmt.Fprintf(&b, `\U%08x`, r)
		default:
			b.WriteRune(r)
		}
	}
	b.WriteByte('"')
	return b.String()
}
