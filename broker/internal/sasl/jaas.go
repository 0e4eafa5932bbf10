package sasl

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

// LoginModuleFor returns the login module of a supported mechanism.
func LoginModuleFor(mechanism string) string {
	if mechanism == Plain {
		return PlainLoginModule
	}
	return ScramLoginModule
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
				if _, have := users[name]; !have {
					users[name] = v
				}
			}
		}
	}
	return users
}

// ParseJAAS parses the value of a sasl.jaas.config property as Kafka does, with Kafka's error messages. The value is a
// sequence of login modules, each with a class, a control flag, options and a closing semicolon.
func ParseJAAS(text string) ([]LoginModule, error) {
	t := &tokenizer{in: []rune(text)}
	var modules []LoginModule
	for t.next(); t.kind != tokenEOF; t.next() {
		m, err := parseModule(t)
		if err != nil {
			return nil, err
		}
		modules = append(modules, m)
	}
	if len(modules) == 0 {
		return nil, errors.New("Login module not specified in JAAS config") //nolint:staticcheck // Kafka's text
	}
	return modules, nil
}

// WithoutSecrets redacts the quoted parts of a JAAS error message, except for known option names. A misplaced quotation
// mark can make the parser quote parts of a password.
func WithoutSecrets(text string) string {
	return regexp.MustCompile(`'[^']*'`).ReplaceAllStringFunc(text, func(quoted string) string {
		if name := strings.Trim(quoted, "'"); strings.HasPrefix(name, "user_") || name == "username" ||
			name == "password" {
			return quoted
		}
		return "'…'"
	})
}

func parseModule(t *tokenizer) (LoginModule, error) {
	m := LoginModule{Class: t.text, Options: map[string]string{}}
	named := t.text != ""
	t.next()
	if t.kind == tokenEOF {
		return m, errors.New("Login module control flag not specified in JAAS config") //nolint:staticcheck // Kafka's text
	}
	if !t.hasText {
		return m, errors.New("Login module control flag is not available in the JAAS config") //nolint:staticcheck // Kafka's text
	}
	m.Flag = strings.ToLower(t.text)
	switch m.Flag {
	case "required", "requisite", "sufficient", "optional":
	default:
		return m, fmt.Errorf("Invalid login module control flag '%s' in JAAS config", t.text) //nolint:staticcheck // Kafka's text
	}
	for t.next(); t.kind != tokenEOF && t.kind != ';'; t.next() {
		key := t.text
		if !t.hasText {
			key = "null"
		}
		t.next()
		if t.kind == '=' {
			t.next()
		} else {
			t.hasText = false
		}
		if !t.hasText {
			return m, fmt.Errorf("Value not specified for key '%s' in JAAS config", key) //nolint:staticcheck // Kafka's text
		}
		m.Options[key] = t.text
	}
	if t.kind != ';' {
		return m, errors.New("JAAS config entry not terminated by semi-colon")
	}
	if !named {
		return m, errors.New("login module without a class name in JAAS config")
	}
	return m, nil
}

// Token kinds. Any other kind is a character: the quote of a string, or a single-character token.
const (
	tokenEOF    rune = -1
	tokenNumber rune = -2
	tokenWord   rune = -3
)

// tokenizer splits text like the java.io.StreamTokenizer that Kafka configures for JAAS. Words consist of letters,
// digits and . - _ $. Numbers have no text. Strings are in double or single quotes, and end at the end of the line at
// the latest. Comments start with // or /* or, as is Java's default, with a single slash.
type tokenizer struct {
	in           []rune
	pos          int
	kind         rune
	text         string
	hasText      bool // true for words and strings
	starIsLetter bool // * is part of words, as in a JAAS file
}

func (t *tokenizer) peek(ahead int) rune {
	if t.pos+ahead < len(t.in) {
		return t.in[t.pos+ahead]
	}
	return tokenEOF
}

func (t *tokenizer) isWordStart(r rune) bool {
	return t.starIsLetter && r == '*' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= 0xa0 || r == '-' ||
		r == '_' || r == '$'
}

func isDigit(r rune) bool { return r >= '0' && r <= '9' }

func isNumeral(r rune) bool { return isDigit(r) || r == '.' || r == '-' }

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
		t.kind, t.text, t.hasText = tokenWord, string(t.in[start:t.pos]), true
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
			t.pos = min(t.pos+2, len(t.in))
		case r == '/':
			t.pos += 2 // as in Java, the second character is skipped even if it ends the line
			for t.peek(0) != tokenEOF && t.peek(0) != '\n' && t.peek(0) != '\r' {
				t.pos++
			}
		default:
			return
		}
	}
}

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

// scanEscape reads the escape sequence after a backslash in a string and returns its character.
func (t *tokenizer) scanEscape() rune {
	r := t.peek(0)
	if r == tokenEOF {
		return r
	}
	t.pos++
	if r >= '0' && r <= '7' {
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
