package topology

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// maxLogin is the length in bytes of the longest SASL user name.
const maxLogin = 1024

var userName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.@-]*$`)

// ValidUserName reports whether a user of a lab can have this name, which is also a file name.
func ValidUserName(name string) bool { return len(name) <= maxName && userName.MatchString(name) }

// ValidLogin reports whether a user of a lab can have this SASL user name.
func ValidLogin(name string) bool {
	return name != "" && len(name) <= maxLogin && !strings.ContainsFunc(name, unicode.IsControl)
}

// SASLName is the user name that the user authenticates with over SASL.
func (u *User) SASLName() string { return cmp.Or(u.Login, u.Name) }

// userLine is one line of user-file.
type userLine struct {
	FileUser

	Name string `json:"name"`
}

// users resolves the key users and the entries of the file at userFile.
func (r *resolver) users(f *File, userFile string) []User {
	users := f.Users
	if users == nil && f.UserFile == "" {
		users = map[string]FileUser{"admin": {}, "alice": {}, "bob": {}}
	}
	all := make([]User, 0, len(users))
	names, logins := map[string]bool{}, map[string]string{}
	add := func(at *resolver, path, name string, given FileUser) {
		u := at.user(path, name, given)
		switch other, taken := logins[u.SASLName()]; {
		case names[name]:
			at.at(path, "user %.100q is defined twice", name)
		case taken:
			at.at(path, "users %s and %s have the same SASL user name %.100q", other, name, u.SASLName())
		}
		names[name], logins[u.SASLName()] = true, name
		all = append(all, u)
	}
	for _, name := range natural(users) {
		add(r, "users."+name, name, users[name])
	}
	readLines(r, "user-file", userFile, maxUserLines, func(at *resolver, _ int, u *userLine) { add(at, "", u.Name, u.FileUser) })
	slices.SortFunc(all, func(a, b User) int { return compareNatural(a.Name, b.Name) })
	return all
}

func (r *resolver) user(path, name string, u FileUser) User {
	if !ValidUserName(name) {
		r.at(path, "user %q: want at most %d letters, digits and _ . @ - (the key login takes any other SASL user name)", name, maxName)
	}
	if u.Login != "" && !ValidLogin(u.Login) {
		r.at(path+".login", "login %.100q: want at most %d bytes and no control characters", u.Login, maxLogin)
	}
	password := cmp.Or(u.Password, name+"-secret")
	if strings.ContainsFunc(password, func(c rune) bool { return c < ' ' }) {
		r.at(path+".password", "the password has control characters")
	}
	if u.DN != "" {
		if _, err := ParseDN(u.DN); err != nil {
			r.at(path+".dn", "%v", err)
		}
	}
	return User{Name: name, Password: password, DN: u.DN, Login: u.Login}
}
