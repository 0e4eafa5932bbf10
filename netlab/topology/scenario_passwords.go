package topology

import "strings"

func (r *stepResolver) resolvePasswordAction(path string, passwords map[string]Text, s *Step) {
	s.Names, s.Passwords = naturalKeys(passwords), toStringMap(passwords)
	for _, name := range s.Names {
		// The message does not quote the key: with an empty value, it may be part of an unquoted password.
		if password := s.Passwords[name]; password == "" ||
			strings.ContainsFunc(password, func(c rune) bool { return c < ' ' }) {
			r.errorAt(path,
				"a password is empty or has control characters: want NAME: PASSWORD, with quotes around a password that has a comma")
		} else if s.Action == ActionUsePassword {
			r.checkKnown(path+"."+name, "client group", name, r.scope.Groups)
		}
	}
}
