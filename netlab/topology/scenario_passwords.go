package topology

import "strings"

// resolvePasswordAction resolves the new passwords of a "password" action, which are keyed by user, or of a
// "use-password" action, which are keyed by client group.
func (r *stepResolver) resolvePasswordAction(path string, passwords map[string]Text, step *Step) {
	step.Names, step.Passwords = naturalKeys(passwords), toStringMap(passwords)
	for _, name := range step.Names {
		// The message does not quote the key: with an empty value, it may be part of an unquoted password.
		password := step.Passwords[name]
		hasControlChars := strings.ContainsFunc(password, func(c rune) bool { return c < ' ' })
		if password == "" || hasControlChars {
			r.errorAt(path,
				"a password is empty or has control characters: want NAME: PASSWORD, with quotes around a password that has a comma")
		} else if step.Action == ActionUsePassword {
			r.checkKnown(path+"."+name, "client group", name, r.scope.Groups)
		}
	}
}
