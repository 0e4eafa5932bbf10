package aclsource

import (
	"path"
	"regexp"
	"strings"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclscript"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/pathrefs"
)

// This file lets --exclude name a file that a script runs.

var (
	// readsScript matches a program whose first argument is a script.
	readsScript = regexp.MustCompile(`^(\.|source)$|(^|/)(ba|da|k|z)?sh$`)
	scriptName  = regexp.MustCompile(`\.(ba|k|z)?sh$`)
)

// includedFile returns the file whose code a call runs, or "" if the call does not show its name.
func includedFile(call aclscript.Call) string {
	for i, word := range call.Words {
		isProgram := i == 0 && strings.Contains(word, "/") && !readsScript.MatchString(word)
		isArgumentOfShell := i > 0 && readsScript.MatchString(call.Words[i-1]) && !strings.HasPrefix(word, "-")
		if !isProgram && !isArgumentOfShell && !scriptName.MatchString(word) {
			continue
		}
		if strings.ContainsAny(path.Base(word), "$`()") {
			return ""
		}
		return word
	}
	return ""
}

// excludeFlagFor returns the flag that matches an included file in any directory.
func excludeFlagFor(name string) string {
	return strings.Replace(pathrefs.ExcludeFlag(path.Base(name)), "./", "", 1)
}

// isExcluded reports whether --exclude matches a file that a script names.
func (r *reader) isExcluded(script *input, name string) bool {
	return name != "" && pathrefs.Excludes(r.options.Exclude, r.options.Files, path.Join(path.Dir(script.relPath), name))
}
