package textfmt

import "strings"

// ShellQuote returns s as one word of a POSIX shell command. It adds quotes only where they are needed.
func ShellQuote(s string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_@%+=:,./-"
	isZshCommand := strings.HasPrefix(s, "=") // zsh replaces =ls by the path of ls
	if s != "" && strings.Trim(s, plain) == "" && !isZshCommand {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
