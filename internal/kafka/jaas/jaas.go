// Package jaas parses the login modules in which Kafka's users are configured: the value of sasl.jaas.config, and a
// JVM's JAAS file.
package jaas

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// LoginModule is one entry of a JAAS configuration.
type LoginModule struct {
	Class   string // fully qualified class name, as written
	Flag    string // required, requisite, sufficient or optional, in lower case
	Options map[string]string
}

// The login modules of the supported mechanisms.
const (
	PlainLoginModule = "org.apache.kafka.common.security.plain.PlainLoginModule"
	ScramLoginModule = "org.apache.kafka.common.security.scram.ScramLoginModule"
)

// OAuthBearerLoginModule is the login module of OAUTHBEARER, which only Apache Kafka has.
const OAuthBearerLoginModule = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"

// LoginModuleFor returns the login module of a supported mechanism.
func LoginModuleFor(mechanism string) string {
	if mechanism == "PLAIN" {
		return PlainLoginModule
	}
	return ScramLoginModule
}

// Quote returns s as a quoted JAAS string.
func Quote(s string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"`
}

// PlainUsers returns the passwords by user name from the user_<name>="<password>" options of PlainLoginModule entries.
// The first entry for a user wins.
func PlainUsers(modules []LoginModule) map[string]string {
	users := map[string]string{}
	for _, m := range modules {
		if m.Class != PlainLoginModule {
			continue
		}
		for k, v := range m.Options {
			if name, ok := strings.CutPrefix(k, "user_"); ok {
				if _, exists := users[name]; !exists {
					users[name] = v
				}
			}
		}
	}
	return users
}

// Parse parses the value of a sasl.jaas.config property as Kafka does, with Kafka's error messages. The value is a
// sequence of login modules, each with a class, a control flag, options and a closing semicolon.
func Parse(text string) ([]LoginModule, error) {
	t := &tokenizer{input: []rune(text)}
	var modules []LoginModule
	for t.next(); t.kind != tokenEOF; t.next() {
		m, err := parseModule(t)
		if err != nil {
			return nil, err
		}
		modules = append(modules, m)
	}
	if len(modules) == 0 {
		return nil, errors.New("Login module not specified in JAAS config") //nolint:staticcheck // the capitalized message is Kafka's exact text
	}
	return modules, nil
}

// WithoutSecrets redacts the quoted parts of a JAAS error message, except for known option names. A misplaced quotation
// mark can make the parser quote parts of a password.
func WithoutSecrets(text string) string {
	return regexp.MustCompile(`'[^']*'`).ReplaceAllStringFunc(text, func(quoted string) string {
		name := strings.Trim(quoted, "'")
		if strings.HasPrefix(name, "user_") || name == "username" || name == "password" {
			return quoted
		}
		return "'…'"
	})
}

// parseModule parses one login module of sasl.jaas.config. The current token is the class name on entry, and the
// closing semicolon after success.
func parseModule(t *tokenizer) (LoginModule, error) {
	module := LoginModule{Class: t.text, Options: map[string]string{}}
	hasClass := t.text != ""
	t.next()
	if t.kind == tokenEOF {
		return module, errors.New("Login module control flag not specified in JAAS config") //nolint:staticcheck // the capitalized message is Kafka's exact text
	}
	if !t.hasText {
		return module, errors.New("Login module control flag is not available in the JAAS config") //nolint:staticcheck // the capitalized message is Kafka's exact text
	}
	module.Flag = strings.ToLower(t.text)
	switch module.Flag {
	case "required", "requisite", "sufficient", "optional":
	default:
		return module, fmt.Errorf("Invalid login module control flag '%s' in JAAS config", t.text) //nolint:staticcheck // the capitalized message is Kafka's exact text
	}
	for t.next(); t.kind != tokenEOF && t.kind != ';'; t.next() {
		key := t.text
		if !t.hasText {
			key = "null" // as Java prints a token without text
		}
		t.next()
		if t.kind == '=' {
			t.next()
		} else {
			t.hasText = false
		}
		if !t.hasText {
			return module, fmt.Errorf("Value not specified for key '%s' in JAAS config", key) //nolint:staticcheck // the capitalized message is Kafka's exact text
		}
		module.Options[key] = t.text
	}
	if t.kind != ';' {
		return module, errors.New("JAAS config entry not terminated by semi-colon")
	}
	if !hasClass {
		return module, errors.New("login module without a class name in JAAS config")
	}
	return module, nil
}

// Token kinds. Any other kind is a character: the quotation mark that encloses a string token, or the character of a
// single-character token.
const (
	tokenEOF    rune = -1
	tokenNumber rune = -2
	tokenWord   rune = -3
)

// tokenizer splits text like the java.io.StreamTokenizer that Kafka configures for JAAS. Words consist of letters,
// digits and the characters ".", "-", "_" and "$". A number token has no text. Strings are in double or single quotes,
// and end at the end of the line at the latest. Comments start with // or /* or, as is Java's default, with a single
// slash.
type tokenizer struct {
	input        []rune
	pos          int
	kind         rune
	text         string
	hasText      bool // true for words and strings
	starIsLetter bool // if set, "*" counts as a letter, as it does in a JAAS file
}

// peek returns the character at the given distance after the current position, or tokenEOF.
func (t *tokenizer) peek(ahead int) rune {
	if t.pos+ahead < len(t.input) {
		return t.input[t.pos+ahead]
	}
	return tokenEOF
}

// isWordStart reports whether a word can start with r. As in Java, every character from U+00A0 up counts as a letter.
func (t *tokenizer) isWordStart(r rune) bool {
	isLetter := r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= 0xa0
	return isLetter || r == '-' || r == '_' || r == '$' || t.starIsLetter && r == '*'
}

func isDigit(r rune) bool { return r >= '0' && r <= '9' }

// isNumeral reports whether r can be part of a number token.
func isNumeral(r rune) bool { return isDigit(r) || r == '.' || r == '-' }

// next reads the next token into t.kind, t.text and t.hasText.
func (t *tokenizer) next() {
	t.text, t.hasText = "", false
	t.skipSpaceAndComments()
	r := t.peek(0)
	switch {
	case r == tokenEOF:
		t.kind = tokenEOF
	case isNumeral(r):
		t.scanNumber()
	case t.isWordStart(r):
		start := t.pos
		for t.isWordStart(t.peek(0)) || isNumeral(t.peek(0)) {
			t.pos++
		}
		t.kind, t.text, t.hasText = tokenWord, string(t.input[start:t.pos]), true
	case r == '"' || r == '\'':
		t.scanString(r)
	default:
		t.kind = r
		t.pos++
	}
}

// skipSpaceAndComments advances to the start of the next token.
func (t *tokenizer) skipSpaceAndComments() {
	for {
		switch r := t.peek(0); {
		case r >= 0 && r <= ' ':
			t.pos++
		case r == '/' && t.peek(1) == '*':
			t.pos += 2
			for t.peek(0) != tokenEOF && (t.peek(0) != '*' || t.peek(1) != '/') {
				t.pos++
			}
			t.pos = min(t.pos+2, len(t.input))
		case r == '/':
			// This is a line comment. As in Java, the character after the slash is skipped even if it ends the line.
			t.pos += 2
			for t.peek(0) != tokenEOF && t.peek(0) != '\n' && t.peek(0) != '\r' {
				t.pos++
			}
		default:
			return
		}
	}
}

// scanNumber consumes an optional minus sign followed by digits with at most one dot. A minus sign that starts no
// number becomes a token of its own.
func (t *tokenizer) scanNumber() {
	t.kind = tokenNumber
	if t.peek(0) == '-' {
		t.pos++
		if r := t.peek(0); r != '.' && !isDigit(r) {
			t.kind = '-'
			return
		}
	}
	for dots := 0; ; t.pos++ {
		r := t.peek(0)
		if r == '.' {
			dots++
		}
		if !isDigit(r) && (r != '.' || dots > 1) {
			return
		}
	}
}

// scanString reads a string token up to its closing quote or the end of the line, and resolves its escape sequences.
func (t *tokenizer) scanString(quote rune) {
	var text strings.Builder
	t.pos++
	for {
		r := t.peek(0)
		if r == tokenEOF || r == '\n' || r == '\r' {
			break
		}
		t.pos++
		if r == quote {
			break
		}
		if r == '\\' {
			r = t.scanEscape()
		}
		if r != tokenEOF {
			text.WriteRune(r)
		}
	}
	t.kind, t.text, t.hasText = quote, text.String(), true
}

// scanEscape reads the escape sequence after a backslash in a string and returns its character. The sequence is an
// octal number up to 377, a letter such as n, or any other character, which stands for itself.
func (t *tokenizer) scanEscape() rune {
	r := t.peek(0)
	if r == tokenEOF {
		return r
	}
	t.pos++
	if r >= '0' && r <= '7' {
		// An octal escape has up to three digits if the first is 0 to 3, and otherwise up to two.
		value, digitsLeft := r-'0', 1
		if r <= '3' {
			digitsLeft = 2
		}
		for ; digitsLeft > 0 && t.peek(0) >= '0' && t.peek(0) <= '7'; digitsLeft-- {
			value = value<<3 + t.peek(0) - '0'
			t.pos++
		}
		return value
	}
	if i := strings.IndexRune("abfnrtv", r); i >= 0 {
		return rune("\a\b\f\n\r\t\v"[i])
	}
	return r
}
