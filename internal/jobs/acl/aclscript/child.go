package aclscript

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// child describes a child shell that gets its script on the command line, as in bash -c 'script'.
type child struct {
	prefix []string // all the words before the script
	flags  []string // the child shell's own flags
	script word
	args   []word // $0 and the following arguments
	direct bool   // the current shell starts the child directly, so the child inherits the exported variables
}

var (
	commandFlag = regexp.MustCompile(`^-[a-zA-Z]*c[a-zA-Z]*$`)
	optionFlag  = regexp.MustCompile(`^[-+][a-zA-Z]*o[a-zA-Z]*$`)
)

// childAt finds "sh -c SCRIPT" or "su -c SCRIPT" at one word of a command.
func childAt(words []word, at int) (child, bool) {
	text := words[at].text
	if shells.MatchString(text) {
		return shellAt(words, at)
	}
	if !strings.Contains(text, "kafka-acls") {
		return child{}, false
	}
	c := child{prefix: texts(words[:at]), script: words[at]}
	if at > 1 && commandFlag.MatchString(words[at-1].text) && strings.ContainsAny(text, defaultIFS) {
		c.args = words[at+1:]
		return c, true
	}
	return child{}, false
}

func shellAt(words []word, at int) (child, bool) {
	end := at + 1 // of the flags
	for end < len(words) && (isFlag(words[end].text) || optionFlag.MatchString(words[end-1].text)) {
		end++
	}
	flags := texts(words[at+1 : end])
	if end == len(words) || !slices.ContainsFunc(flags, commandFlag.MatchString) {
		return child{}, false
	}
	direct := at == 0 || at == 1 && path.Base(words[0].text) == "env"
	return child{prefix: texts(words[:end]), flags: flags, script: words[end], args: words[end+1:], direct: direct}, true
}

func (s *shell) childShell(c child) {
	if kafkaTool.MatchString(c.script.text) && len(c.args) > 0 {
		s.refuse("the shell runs kafka-acls without the words after it: put the whole command in quotes, and for ssh in two levels of them")
	}
	if !c.direct {
		beforeShell := slices.DeleteFunc(slices.Clone(c.prefix), shells.MatchString)
		s.noteCall(c.prefix, !slices.ContainsFunc(beforeShell, launchers.MatchString))
	}
	defer s.restore(s.surroundings)
	p := &process{checksPass: s.failureEndsScript()}
	parent := s.state
	line := s.line
	s.state = s.childState(c.direct)
	args, known := dropFirst(c.args, 1)
	if !known {
		args = changedArguments()
	}
	s.setArguments(args)
	s.applyFlags(c.flags)
	s.prefix = slices.Concat(s.prefix, c.prefix)
	s.assumedText = c.script.assumed
	s.function = nil
	s.tested = false

	result := s.runScript(p, c.script.text, c.script.line-1)

	s.state = parent
	s.line = line
	s.status = result
	if !c.direct { // the prefix has a status of its own
		s.status = result.merge(s.usualSuccess())
	}
}

func (s *shell) childState(direct bool) *state {
	started := newState(s.lookedUp)
	started.failedLine = s.failedLine
	started.anySet = s.anySet || !direct
	if !direct {
		return started
	}
	for _, variables := range s.scopes {
		for name := range variables {
			s.spend(0)
			v := s.variable(name)
			if v.exported && !v.isArray && len(v.values) == 1 {
				started.inherit(name, v.values[0])
			} else {
				started.inherit(name, unknownWord("$"+name)) // the script's own environment may have exported it
			}
		}
	}
	return started
}
