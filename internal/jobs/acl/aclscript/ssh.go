package aclscript

import (
	"regexp"
	"slices"
	"strings"
)

var (
	sshSwitches = regexp.MustCompile(`^(--|-[46AaCKkqnTtvXxY]+)$`)
	sshOption   = regexp.MustCompile(`^-[46AaCKkqnTtvXxY]*[BbcDEeFIiJLlmopRS](.*)$`)
)

func isToolOrShell(w word) bool {
	return strings.Contains(w.text, "kafka-acls") || kafkaTool.MatchString(w.text) || shells.MatchString(w.text)
}

// ssh follows a command in which the word at an index is ssh, and a later one has Kafka's tool or a shell. ssh joins the words
// after the host with spaces, and a remote shell parses them again.
func (s *shell) ssh(words []word, at int) {
	args := words[at+1:]
	start, known := remoteCommand(args)
	if !known { // the words before the tool are then a prefix like any other, if parsing them again changes nothing
		start = slices.IndexFunc(args, isToolOrShell)
		if strings.ContainsAny(joinWords(args[:start], "").text, defaultIFS+"&|;()<>#$`'\"\\") {
			s.refuse("it is not known where the remote command of ssh begins: write out its options, and put the host in double quotes")
		}
	}
	script := joinWords(args[start:], " ")
	script.line = args[start].line
	s.childShell(child{prefix: texts(words[:at+1+start]), script: script})
}

// remoteCommand returns the index of the first argument of ssh after the options and the host.
func remoteCommand(args []word) (start int, known bool) {
	hasHost := false
	for i := 0; i < len(args); i++ {
		text := args[i].text
		option := sshOption.FindStringSubmatch(text)
		mayBeOptions := args[i].spreads && !strings.Contains(text, "@")
		switch {
		case sshSwitches.MatchString(text):
		case option != nil:
			if option[1] == "" { // its value is the next word
				i++
			}
		case isFlag(text):
			return 0, false
		case hasHost:
			return i, true
		case mayBeOptions, kafkaTool.MatchString(text):
			return 0, false
		default:
			hasHost = true
		}
	}
	return 0, false
}
