package kafkahome

import (
	"os"
	"path/filepath"
	"testing"
)

// sudoAsDirectoryUser imitates sudo for a user who is not in /etc/passwd. getent prints the given entry.
func sudoAsDirectoryUser(t *testing.T, sudoHome, entry string) {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("it needs user ID 0")
	}
	bin := t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "getent"), []byte("#!/bin/sh\necho '"+entry+"'\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{
		"SUDO_USER": "directory-user", "SUDO_UID": "54321", "SUDO_GID": "54321", "SUDO_HOME": sudoHome,
		"PATH": bin + ":" + os.Getenv("PATH"), "HOME": "/root", "XDG_CACHE_HOME": "", Variable: "",
	} {
		t.Setenv(name, value)
	}
}

func TestASudoUserFromADirectoryServiceHasACache(t *testing.T) {
	for _, c := range []struct{ sudoHome, entry, want string }{
		{"/home/from-sudo", "", "/home/from-sudo"},
		{"", "directory-user:*:54321:54321:A User:/home/from-ldap:/bin/sh", "/home/from-ldap"},
		{"", "", "/root"},
	} {
		sudoAsDirectoryUser(t, c.sudoHome, c.entry)
		dir, err := Dir()
		if want := c.want + "/.cache/brokerlab/kafka"; err != nil || dir != want || (DirRemark() != "") != (c.want == "/root") {
			t.Errorf("Dir() = %q, %v with the remark %q, want %q", dir, err, DirRemark(), want)
		}
	}
}
