package aclscript

import (
	"regexp"
	"slices"
	"strings"
)

// followedOptions matches the options of set and shopt that the reader applies, and those that cannot change a value that it knows.
var followedOptions = regexp.MustCompile(`^(errexit|nounset|pipefail|inherit_errexit|nullglob|failglob|nocasematch|` +
	`[abfhlmvxCHPT]|allexport|noglob|verbose|xtrace|errtrace|functrace|monitor|notify|noclobber|hashall|physical|history|` +
	`histexpand|histappend|checkwinsize|expand_aliases|extglob|globstar|dotglob|nocaseglob|xpg_echo|huponexit)$`)

func isFlag(text string) bool { return strings.IndexAny(text, "-+") == 0 }

// setOption takes a long name or a letter.
func (s *shell) setOption(name string, on truth) {
	switch name {
	case "e":
		name = "errexit"
	case "E":
		name = "errtrace"
	case "u":
		name = "nounset"
	}
	if !followedOptions.MatchString(name) {
		s.refuseConstruct("the shell option " + name)
	}
	s.options[name] = on
}

// applyFlags follows the flags of set or of a new shell, such as -euo pipefail. It returns the words after them.
func (s *shell) applyFlags(args []string) (rest []string) {
	for len(args) > 0 && isFlag(args[0]) && args[0] != "--" {
		flags := args[0]
		args = args[1:]
		if slices.Contains([]string{"--login", "--noprofile", "--norc"}, flags) {
			continue
		}
		on := truthOf(flags[0] == '-')
		for _, letter := range show(flags[1:]) {
			switch {
			case letter == 'c', letter == 'i':
			case letter != 'o':
				s.setOption(string(letter), on)
			case len(args) > 0:
				s.setOption(args[0], on)
				args = args[1:]
			}
		}
	}
	return args
}

// applyShebang follows #!/bin/bash -e. The flags do not apply if the script is started as "bash FILE".
func (s *shell) applyShebang(text string) {
	firstLine, _, _ := strings.Cut(text, "\n")
	if interpreter := shebang.FindString(firstLine); interpreter != "" {
		s.perhaps(func() { s.applyFlags(strings.Fields(firstLine[len(interpreter):])) })
	}
}

func (s *shell) setBuiltin(args []word) {
	rest := s.applyFlags(texts(args))
	if len(rest) == 0 {
		return
	}
	if rest[0] == "--" {
		rest = rest[1:]
	}
	s.setArguments(args[len(args)-len(rest):])
}

func (s *shell) shopt(args []string) {
	if len(args) == 0 || !isFlag(args[0]) || !strings.ContainsAny(args[0], "su") {
		s.status = unknownStatus()
		return
	}
	for _, name := range args[1:] {
		if !isFlag(name) {
			s.setOption(name, truthOf(strings.Contains(args[0], "s")))
		}
	}
}
