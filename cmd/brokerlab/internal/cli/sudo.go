package cli

import "os"

// Sudo is what a printed command that needs root begins with: "sudo ", or nothing in a root shell, which may have no sudo.
func Sudo() string {
	if os.Geteuid() == 0 && os.Getenv("SUDO_USER") == "" {
		return ""
	}
	return "sudo "
}
