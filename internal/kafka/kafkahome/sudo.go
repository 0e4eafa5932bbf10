package kafkahome

import (
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
)

// sudoHome returns the home directory of the user who ran sudo. It returns "" without sudo, and if nothing knows that
// user's home. A static binary reads only /etc/passwd, which lacks the accounts of LDAP and Active Directory.
func sudoHome() string {
	account, lookup := os.Getenv("SUDO_USER"), user.Lookup
	if account == "" {
		account, lookup = os.Getenv("SUDO_UID"), user.LookupId
	}
	if account == "" || os.Geteuid() != 0 {
		return ""
	}
	if u, err := lookup(account); err == nil {
		return u.HomeDir
	}
	if home := os.Getenv("SUDO_HOME"); filepath.IsAbs(home) {
		return home
	}
	entry, _ := exec.Command("getent", "passwd", "--", account).Output() //nolint:gosec,noctx // the name services have timeouts of their own
	const homeField = 5
	if fields := strings.Split(string(entry), ":"); len(fields) > homeField && filepath.IsAbs(fields[homeField]) {
		return fields[homeField]
	}
	return ""
}

// DirRemark says why [Dir] is root's although another user ran sudo, or returns "".
func DirRemark() string {
	name := os.Getenv("SUDO_USER")
	usesSudoUser := name != "" && os.Geteuid() == 0 && os.Getenv(Variable) == ""
	if !usesSudoUser || sudoHome() != "" {
		return ""
	}
	return "the home directory of the sudo user " + name + " is not known, so Kafka releases are in root's cache"
}
