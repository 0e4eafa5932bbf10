package principal

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// These errors report patterns that Java accepts but Go's regexp package does not support.
var (
	ErrLookAround    = errors.New("look-around, (?=…) (?!…) (?<=…) (?<!…), is not supported")
	ErrBackReference = errors.New("back-references in a pattern, \\1 or \\k<name>, are not supported")
	ErrPossessive    = errors.New("possessive quantifiers (*+ ++ ?+ }+) and atomic groups (?>…) are not supported")
	ErrClassAlgebra  = errors.New("a character class inside a character class, and && in one, are not supported")
)

// CompileWhole compiles a Java pattern that must match a whole text, as with Matcher.matches.
func CompileWhole(pattern string) (*regexp.Regexp, error) {
	translated, err := translateRegexp(pattern)
	if err != nil {
		return nil, err
	}
	if _, err = regexp.Compile(translated); err != nil { // the group below could balance a stray parenthesis
		return nil, err
	}
	return regexp.Compile(`\A(?:` + translated + `)\z`)
}

// translateRegexp converts a Java pattern to Go's syntax. It rewrites or rejects constructs that look the same in both
// but differ in meaning, so that a rule matches the same subjects as in Kafka.
func translateRegexp(pattern string) (string, error) {
	t := &regexpTranslator{in: pattern}
	for t.pos < len(t.in) {
		if err := t.translateNext(); err != nil {
			return "", fmt.Errorf("pattern `%s`: %w", pattern, err)
		}
	}
	return t.out.String(), nil
}

// regexpTranslator holds the state of [translateRegexp]: the Java pattern, the position in it, and the Go pattern so
// far.
type regexpTranslator struct {
	in     string
	pos    int
	out    strings.Builder
	dotAll bool // the inline flag (?s) has been seen
}

// consume returns the next n bytes of the input and advances past them.
func (t *regexpTranslator) consume(n int) string {
	s := t.in[t.pos : t.pos+n]
	t.pos += n
	return s
}

func (t *regexpTranslator) hasPrefix(prefix string) bool {
	return strings.HasPrefix(t.in[t.pos:], prefix)
}

// translateNext translates the next element of the pattern: an escape sequence, a character class, the start of a
// group, a dot, a quantifier or a literal byte.
func (t *regexpTranslator) translateNext() error {
	switch t.in[t.pos] {
	case '\\':
		t.pos++
		return t.translateEscape(false)
	case '[':
		return t.translateClass()
	case '(':
		return t.translateGroup()
	case '.':
		t.pos++
		if t.dotAll {
			t.out.WriteByte('.')
		} else {
			t.out.WriteString(javaDot)
		}
		return nil
	case '*', '+', '?':
		t.out.WriteString(t.consume(1))
		return t.finishQuantifier()
	case '{':
		end := strings.IndexByte(t.in[t.pos:], '}')
		if end < 0 || !regexp.MustCompile(`\A\{\d+(,\d*)?\}\z`).MatchString(t.in[t.pos:t.pos+end+1]) {
			return errors.New("illegal repetition")
		}
		t.out.WriteString(t.consume(end + 1))
		return t.finishQuantifier()
	}
	t.out.WriteString(t.consume(1))
	return nil
}

// finishQuantifier handles the input after a quantifier. It copies a reluctant "?", and rejects a possessive "+" or a
// second quantifier.
func (t *regexpTranslator) finishQuantifier() error {
	switch {
	case t.hasPrefix("+"):
		return ErrPossessive
	case t.hasPrefix("?"):
		t.out.WriteString(t.consume(1))
	}
	if t.pos < len(t.in) && strings.IndexByte("*+?{", t.in[t.pos]) >= 0 {
		return fmt.Errorf("dangling meta character '%c'", t.in[t.pos])
	}
	return nil
}

// translateGroup translates the opening of a group, or inline flags such as (?i). It rejects look-around, atomic groups
// and the flags that Go does not support.
func (t *regexpTranslator) translateGroup() error {
	if !t.hasPrefix("(?") {
		t.out.WriteString(t.consume(1))
		return nil
	}
	if slices.ContainsFunc([]string{"(?=", "(?!", "(?<=", "(?<!"}, t.hasPrefix) {
		return ErrLookAround
	}
	switch {
	case t.hasPrefix("(?>"):
		return ErrPossessive
	case t.hasPrefix("(?:"):
		t.out.WriteString(t.consume(len("(?:")))
		return nil
	case t.hasPrefix("(?<"):
		name := regexp.MustCompile(`\A\(\?<[A-Za-z][A-Za-z0-9]*>`).FindString(t.in[t.pos:])
		if name == "" {
			return errors.New("named capturing group is missing trailing '>'")
		}
		t.out.WriteString("(?P<" + strings.TrimPrefix(t.consume(len(name)), "(?<"))
		return nil
	}
	flags := regexp.MustCompile(`\A\(\?[a-zA-Z]*-?[a-zA-Z]*[:)]`).FindString(t.in[t.pos:])
	letters := strings.Trim(flags, "(?:)")
	if flags == "" || strings.Trim(letters, "ims-") != "" {
		return fmt.Errorf("inline flags other than i, m and s are not supported: `%s`", flags)
	}
	enabled, disabled, _ := strings.Cut(letters, "-")
	if strings.Contains(enabled, "s") {
		t.dotAll = true
	}
	if strings.Contains(disabled, "s") {
		return errors.New("the inline flag -s is not supported")
	}
	if letters == "" {
		t.pos += len(flags) // (?) has no effect
		return nil
	}
	t.out.WriteString(t.consume(len(flags)))
	return nil
}

// The characters that Java's \h, \v and \s match, written as the contents of a character class.
const (
	horizontalSpace = ` \t\x{a0}\x{1680}\x{180e}\x{2000}-\x{200a}\x{202f}\x{205f}\x{3000}`
	verticalSpace   = `\n\x0b\f\r\x{85}\x{2028}\x{2029}`
	whitespace      = ` \t\n\x0b\f\r`
)

// translateEscape translates the escape sequence after a backslash. inClass is true inside a character class.
func (t *regexpTranslator) translateEscape(inClass bool) error {
	if t.pos == len(t.in) {
		return errors.New("unexpected end after a backslash")
	}
	// writeSet writes the characters in inside as a class, or bare if a class is already open. A non-empty negated
	// selects the complement, which is requested only outside a class.
	writeSet := func(inside, negated string) {
		switch {
		case negated != "" && inClass:
			t.out.WriteString(negated)
		case negated != "":
			t.out.WriteString("[^" + inside + "]")
		case inClass:
			t.out.WriteString(inside)
		default:
			t.out.WriteString("[" + inside + "]")
		}
	}
	c := t.in[t.pos]
	switch c {
	case '1', '2', '3', '4', '5', '6', '7', '8', '9', 'k':
		return ErrBackReference
	case 'd', 'D', 'w', 'W', 'a', 't', 'n', 'r', 'f':
		t.out.WriteString(`\` + t.consume(1))
		return nil
	case 'e':
		t.pos++
		t.out.WriteString(`\x1b`)
		return nil
	case 's', 'h', 'v':
		t.pos++
		writeSet(map[byte]string{'s': whitespace, 'h': horizontalSpace, 'v': verticalSpace}[c], "")
		return nil
	case 'S', 'H', 'V':
		t.pos++
		if inClass {
			return fmt.Errorf(`\%c inside a character class is not supported`, c)
		}
		writeSet(map[byte]string{'S': whitespace, 'H': horizontalSpace, 'V': verticalSpace}[c], "-")
		return nil
	case '0', 'u', 'x', 'c':
		return t.translateCodePoint()
	case 'p', 'P':
		return t.translateProperty(inClass)
	case 'Q':
		t.pos++
		literal, _, _ := strings.Cut(t.in[t.pos:], `\E`)
		t.out.WriteString(regexp.QuoteMeta(literal))
		t.pos = min(t.pos+len(literal)+len(`\E`), len(t.in))
		return nil
	}
	if inClass && isLetter(c) {
		return fmt.Errorf(`illegal escape sequence \%c in a character class`, c)
	}
	switch c {
	case 'A', 'b', 'B', 'z':
		t.out.WriteString(`\` + t.consume(1))
	case 'Z':
		t.pos++
		t.out.WriteString(`\z`)
	case 'R':
		t.pos++
		t.out.WriteString(`(?:\r\n|[` + verticalSpace + `])`)
	default:
		if isLetter(c) {
			return fmt.Errorf(`escape sequence \%c is not supported`, c)
		}
		if c >= 0x80 {
			return nil // drop the backslash; the caller copies the non-ASCII character as a literal
		}
		t.pos++
		t.out.WriteString(regexp.QuoteMeta(string(c)))
		if inClass && strings.IndexByte(`-&^`, c) >= 0 {
			// These characters are special in a class, so replace the text just written with a hex escape.
			rewritten := t.out.String()
			t.out.Reset()
			t.out.WriteString(rewritten[:len(rewritten)-len(regexp.QuoteMeta(string(c)))] + fmt.Sprintf(`\x%02x`, c))
		}
	}
	return nil
}

// translateCodePoint translates \0n, \uhhhh, \xhh, \x{h} and \cX.
func (t *regexpTranslator) translateCodePoint() error {
	forms := []struct {
		re   *regexp.Regexp
		base int
	}{
		{regexp.MustCompile(`\A0([0-3][0-7]{2}|[0-7]{2}|[0-7])`), 8},
		{regexp.MustCompile(`\Au([0-9A-Fa-f]{4})`), 16},
		{regexp.MustCompile(`\Ax([0-9A-Fa-f]{2})`), 16},
		{regexp.MustCompile(`\Ax\{([0-9A-Fa-f]{1,6})\}`), 16},
	}
	for _, f := range forms {
		m := f.re.FindStringSubmatch(t.in[t.pos:])
		if m == nil {
			continue
		}
		n, err := strconv.ParseInt(m[1], f.base, 32)
		// Reject values beyond Unicode, and UTF-16 surrogates.
		if err != nil || n > 0x10ffff || (n >= 0xd800 && n <= 0xdfff) {
			return fmt.Errorf(`illegal code point \%s`, m[0])
		}
		t.pos += len(m[0])
		fmt.Fprintf(&t.out, `\x{%x}`, n)
		return nil
	}
	// \cX is the control character for the ASCII character X, which is X with bit 6 flipped.
	if t.hasPrefix("c") && t.pos+1 < len(t.in) && t.in[t.pos+1] < 0x80 {
		fmt.Fprintf(&t.out, `\x{%x}`, t.in[t.pos+1]^0x40)
		t.pos += 2
		return nil
	}
	return fmt.Errorf(`illegal escape sequence \%c`, t.in[t.pos])
}

// translateProperty translates \p{…} and \P{…}.
func (t *regexpTranslator) translateProperty(inClass bool) error {
	m := regexp.MustCompile(`\A[pP](?:\{(\w+)\}|(\w))`).FindStringSubmatch(t.in[t.pos:])
	if m == nil {
		return errors.New("unknown character property")
	}
	// The name is either in braces (group 1) or a single character (group 2).
	name := m[1] + m[2]
	negated := m[0][0] == 'P'
	posixClasses := map[string]string{
		"Lower": "a-z", "Upper": "A-Z", "ASCII": `\x00-\x7f`, "Alpha": "a-zA-Z", "Digit": "0-9", "Alnum": "a-zA-Z0-9",
		"Punct": "!-/:-@\\[-`{-~", "Graph": "!-~", "Print": " -~", "Blank": ` \t`, "Cntrl": `\x00-\x1f\x7f`,
		"XDigit": "0-9a-fA-F", "Space": whitespace,
	}
	if inside, ok := posixClasses[name]; ok {
		switch {
		case negated && inClass:
			return fmt.Errorf(`\P{%s} inside a character class is not supported`, name)
		case inClass:
			t.out.WriteString(inside)
		case negated:
			t.out.WriteString("[^" + inside + "]")
		default:
			t.out.WriteString("[" + inside + "]")
		}
		t.pos += len(m[0])
		return nil
	}
	translated := fmt.Sprintf(`\%c{%s}`, m[0][0], strings.TrimPrefix(name, "Is"))
	if _, err := regexp.Compile(translated); err != nil {
		return fmt.Errorf("character property {%s} is not supported", name)
	}
	t.pos += len(m[0])
	t.out.WriteString(translated)
	return nil
}

// translateClass translates a bracketed character class. It rejects nested classes and intersections.
func (t *regexpTranslator) translateClass() error {
	t.out.WriteString(t.consume(1))
	if t.hasPrefix("^") {
		t.out.WriteString(t.consume(1))
	}
	for first := true; ; first = false {
		if t.pos == len(t.in) {
			return errors.New("unclosed character class")
		}
		switch c := t.in[t.pos]; {
		case c == ']' && !first:
			t.out.WriteString(t.consume(1))
			return nil
		case c == ']':
			t.pos++
			t.out.WriteString(`\]`)
		case c == '[' || t.hasPrefix("&&"):
			return ErrClassAlgebra
		case c == '\\':
			t.pos++
			if err := t.translateEscape(true); err != nil {
				return err
			}
		default:
			t.out.WriteString(t.consume(1))
		}
	}
}
