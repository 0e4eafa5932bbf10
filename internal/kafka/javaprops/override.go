package javaprops

import "strings"

// CutOverride splits a KEY=VALUE argument at its first equals sign, and trims neither part. If ok is false, any part
// of the argument may be a secret, so an error must name the argument by its position.
//
// A key has no colon and no inner whitespace. In a properties file these end the key too, so the rest is a value that
// happens to contain an equals sign, as in ssl.key.password:c2VjcmV0MQ==.
func CutOverride(text string) (key, value string, ok bool) {
	key, value, hasEquals := strings.Cut(text, "=")
	isOneWord := len(strings.Fields(key)) == 1 && !strings.Contains(key, ":")
	if !hasEquals || !isOneWord {
		return "", "", false
	}
	return key, value, true
}
