package topology

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// maxLogin is the maximum length of a SASL user name, in bytes.
const maxLogin = 1024

var userNamePattern = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.@-]*$`)

// ValidUserName reports whether a user of a lab can have this name, which is also a file name.
func ValidUserName(name string) bool {
	return len(name) <= maxNameLength && userNamePattern.MatchString(name)
}

// ValidLogin reports whether a user of a lab can have this SASL user name.
func ValidLogin(name string) bool {
	return name != "" && len(name) <= maxLogin && !strings.ContainsFunc(name, unicode.IsControl)
}

// SASLName returns the name that the user authenticates with over SASL.
func (u *User) SASLName() string { return cmp.Or(u.Login, u.Name) }

// userLine is one line of the file that the "user-file" key names.
type userLine struct {
	FileUser

	Name string `json:"name"`
}

// resolveUsers returns the users under the "users" key and in the file at userFile, sorted by name. A lab with neither
// gets admin, alice and bob. Names and SASL user names must be unique.
func (r *resolver) resolveUsers(f *File, userFile string) (_ []User, statedPasswords map[string]bool) {
	statedPasswords = map[string]bool{}
	users := f.Users
	if users == nil && f.UserFile == "" {
		users = map[string]FileUser{"admin": {}, "alice": {}, "bob": {}}
	}
	resolved := make([]User, 0, len(users))
	names, usersByLogin := map[string]bool{}, map[string]string{}
	add := func(res *resolver, path, name string, fileUser FileUser) {
		u := res.resolveUser(path, name, fileUser)
		otherUser, taken := usersByLogin[u.SASLName()]
		switch {
		case names[name]:
			res.errorAt(path, "user %.100q is defined twice", name)
		case taken:
			res.errorAt(path, "users %s and %s have the same SASL user name %.100q", otherUser, name, u.SASLName())
		}
		names[name] = true
		if fileUser.Password != "" {
			statedPasswords[name] = true
		}
		usersByLogin[u.SASLName()] = name
		resolved = append(resolved, u)
	}
	for _, name := range naturalKeys(users) {
		add(r, "users."+name, name, users[name])
	}
	readJSONLines(r, "user-file", userFile, maxUserLines, func(res *resolver, _ int, u *userLine) {
		add(res, "", u.Name, u.FileUser)
	})
	slices.SortFunc(resolved, func(a, b User) int { return compareNatural(a.Name, b.Name) })
	return resolved, statedPasswords
}

// DefaultPassword returns the password that a lab makes up for a user, if no file states one.
func DefaultPassword(user string) string { return user + "-secret" }

// resolveUser validates one user.
func (r *resolver) resolveUser(path, name string, u FileUser) User {
	if !ValidUserName(name) {
		r.errorAt(
			path, "user %q: want at most %d letters, digits and _ . @ - (the key login takes any other SASL user name)",
			name, maxNameLength,
		)
	}
	if u.Login != "" && !ValidLogin(u.Login) {
		r.errorAt(path+".login", "login %.100q: want at most %d bytes and no control characters", u.Login, maxLogin)
	}
	password := cmp.Or(u.Password, DefaultPassword(name))
	if strings.ContainsFunc(password, func(c rune) bool { return c < ' ' }) {
		r.errorAt(path+".password", "the password has control characters")
	}
	if u.DN != "" {
		if _, err := ParseDN(u.DN); err != nil {
			r.errorAt(path+".dn", "%v", err)
		}
	}
	return User{Name: name, Password: password, DN: u.DN, Login: u.Login}
}
