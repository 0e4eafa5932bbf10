package labconfig

import (
	"regexp"
	"slices"
	"strings"
)

// mask stands for one secret in a text.
const mask = "***"

// These patterns match a name in lower case, with a space around each of its words.
var (
	secretWord = regexp.MustCompile(`passw|passphrase|secret|credential|token|license|apikey|jaas config|user info|` +
		` (creds|(pg)?pass|pw|pwd|pin|psk|(src|dest)?(store|key)pass|pass(in|out)) |( auth| authorization| digest|\w key) \z`)
	// aboutSecret ends the name of a value that only locates or configures a secret.
	aboutSecret = regexp.MustCompile(` (file|filename|path|location|dir|name|type|ur[il]|class|ms|seconds|prefix|claim|mechanisms?|topology key|client auth) \z`)
	wordBorder  = regexp.MustCompile(`([a-z0-9])([A-Z])|[^a-zA-Z0-9]+`)
)

// namesSecret reports whether the name of a variable, an option or a field says that its value is a secret.
func namesSecret(name string) bool {
	words := strings.ToLower(wordBorder.ReplaceAllString(strings.TrimPrefix(name, "-D"), "$1 $2"))
	words = " " + strings.TrimSpace(words) + " "
	isPlainUser := strings.HasPrefix(name, "user_")
	isSecretItself := secretWord.MatchString(words) && !aboutSecret.MatchString(words)
	return isPlainUser || isSecretItself
}

const oneWord = `(\\"[^"]*"|"([^"\\]|\\.)*"|'[^']*'|\S)\S*`

var (
	pemBlock = regexp.MustCompile(`(?s)-{5}BEGIN .*?(-{5}END [\w ]*-{5}|\z)`)
	urlLogin = regexp.MustCompile(`://([^\s/]+|[^\s/:]+:[^\s@]+)@`)
	// introduction matches what may stand before a secret. It captures an option, a name that is assigned, or a scheme of
	// HTTP's authorization.
	introduction = regexp.MustCompile(`(?:\A|\s)(-[\w.-]+)[ \t]+|([\w.-]+)\\?["']?[ \t]*[=:][ \t]*|\b(Bearer|Basic)[ \t]+`)
	firstWord    = regexp.MustCompile(`\A((Bearer|Basic) +)?` + oneWord)
	// nextPart matches the start of another command or option inside a word.
	nextPart = regexp.MustCompile(`[;&|,]+[A-Za-z_][\w.]*=[^=]|&&|;/`)
	// userEntry matches an entry of a list of users that has a password.
	userEntry = regexp.MustCompile(`([\w.@-]+[:=])[^\s,;]+`)
	// noSecret matches the words that follow a secret's name without being its value: a port or a path after a colon.
	noSecret = regexp.MustCompile(`\A\w+:(\d{1,5}([/,\s]|\z)|/)`)
	// echoed captures a word that a shell writes to a file or a command, and that file or command.
	echoed = regexp.MustCompile(`\b((?:echo|printf)(?: -n| ["']?%s["']?)? +)` + oneWord + `( *(?:>+|\|) *(\S+))`)
)

// masked replaces each secret in a text by [mask], and keeps the other words.
func masked(text string) string {
	text = pemBlock.ReplaceAllLiteralString(text, mask)
	text = urlLogin.ReplaceAllLiteralString(text, "://"+mask+"@")
	text = echoed.ReplaceAllStringFunc(text, maskedEcho)
	var kept strings.Builder
	for {
		at := introduction.FindStringSubmatchIndex(text)
		if at == nil {
			return kept.String() + text
		}
		group := func(n int) string { return text[max(at[2*n], 0):max(at[2*n+1], 0)] }
		word := leadingWord(text[at[1]:])
		isAssigned := namesSecret(group(2)) && !noSecret.MatchString("x"+text[at[1]-1:])
		isSecret := isAssigned || group(3) != "" || isSecretArgument(group(1), word)
		end := at[1]
		if group(1) != "" && !isSecret {
			end = at[3] // the space may begin another option
		}
		kept.WriteString(text[:end])
		text = text[end:]
		if isSecret && word != "" && !isSwitch(word) {
			kept.WriteString(mask)
			text = text[len(word):]
		}
	}
}

// leadingWord returns the word at the start of a text. Outside quotes, it ends before another command or option.
func leadingWord(text string) string {
	m := firstWord.FindStringSubmatchIndex(text)
	if len(m) == 0 {
		return ""
	}
	endOfQuotes, end := m[7], m[1]
	if next := nextPart.FindStringIndex(text[endOfQuotes:end]); len(next) > 0 {
		end = endOfQuotes + next[0]
	}
	return text[:end]
}

// maskedValue is [masked] for the value of a name. A list of users may have their passwords.
func maskedValue(name, text string) string {
	name = strings.ToLower(name)
	if strings.HasSuffix(name, "users") && !strings.Contains(name, "super") {
		text = userEntry.ReplaceAllString(text, "${1}"+mask)
	}
	return masked(text)
}

func maskedEcho(command string) string {
	m := echoed.FindStringSubmatch(command)
	if target := m[5]; namesSecret(target) || target == "kinit" || target == "chpasswd" {
		return m[1] + mask + m[4]
	}
	return command
}

// isSecretArgument reports whether the word after an option of a command is a secret.
func isSecretArgument(option, word string) bool {
	switch {
	case !strings.HasPrefix(option, "-"), strings.HasPrefix(word, "--"), strings.Contains(option, "="):
		return false
	case option == "-u", option == "--user":
		return strings.Contains(word, ":")
	case option == "-p": // unless it is that of mkdir
		return !strings.Contains(word, "/")
	}
	return namesSecret(option)
}

var variableReference = regexp.MustCompile(`\$\{?(\w+)`)

// usesSecretVariable reports whether a text refers to a variable that is named as a secret.
func usesSecretVariable(text string) bool {
	return slices.ContainsFunc(variableReference.FindAllStringSubmatch(text, -1), func(m []string) bool { return namesSecret(m[1]) })
}
