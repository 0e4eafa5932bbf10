package aclscript

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// What is known about programs, by their names.
var (
	kafkaTool = regexp.MustCompile(`^((\S*/)?kafka-acls(\.sh)?|\S*kafka-acls\.bat|\S*\.AclCommand)$`)
	shells    = regexp.MustCompile(`(^|/)(ba|da|a|k|z)?sh$`)
	printers  = regexp.MustCompile(`^(:|echo|printf|rem|REM)$`)
	// fileTools do not run the files that they name.
	fileTools = regexp.MustCompile(`^(cp|ln|mv|chmod|chown|ls|rm|which|dirname|basename|realpath|readlink)$`)
	// scripts are code that may call Kafka's tool, unless they are also knownPrograms.
	scripts       = regexp.MustCompile(`\.((ba|k|z)?sh|py)$|^ssh$`)
	knownPrograms = regexp.MustCompile(`^(/usr)?/s?bin/[\w-]+$|(^|/)(` +
		`kafka-(topics|configs|console-\w+|consumer-groups|broker-api-versions|storage)|` +
		`(kafka|zookeeper)-server-\w+|wait-for-it)(\.sh)?$`)
	// otherKafkaTools are known only in PATH or a bin directory, because ./kafka-cluster.sh is likely to be the user's own script.
	otherKafkaTools = regexp.MustCompile(`(^|(?i:bin)(_\w+)?/)kafka-(client-metrics|cluster|delegation-tokens|delete-records|dump-log|` +
		`e2e-latency|features|get-offsets|(share-|streams-)?groups|jmx|leader-election|log-dirs|metadata-(quorum|shell)|` +
		`(producer|(share-)?consumer)-perf-test|console-share-consumer|reassign-partitions|replica-verification|` +
		`streams-application-reset|transactions|verifiable-(producer|(share-)?consumer))(\.sh)?$`)
)

// What is known about programs, by their whole command lines.
var (
	// setupCommands prepare the cluster or wait for it. They are not questions, so they are presumed to succeed.
	setupCommands = regexp.MustCompile(`^(sleep|mkdir -p|cp|ln|mv|chmod|chown|touch|rm -r?f|tee) |^cat$|` +
		`kafka-topics.* --(create|list)\b|kafka-configs.* --alter\b|kafka-acls.* --list\b|kafka-broker-api-versions|` +
		`\bcub (kafka|zk)-ready |\bwait-for-it|^(docker|podman)[ -]compose (.* )?up\b`)
	// leavesInput matches commands that do not read their standard input. docker compose exec and ssh do.
	leavesInput = regexp.MustCompile(`^((docker|podman) exec [^-\s]\S* |(kubectl|oc) exec( -[nc]| [^-\s]\S*)+ -- )?` +
		`(\S*/)?(sleep|date|kafka-(acls|topics|configs)(\.sh)?)( |$)`)
	waitsForever  = regexp.MustCompile(`^(sleep infinity|tail -[fF] /dev/null)$`)
	rpkACLs       = regexp.MustCompile(`\brpk\b.* acl (create|delete)\b`)
	confluentACLs = regexp.MustCompile(`\b(confluent|ccloud)\b.* acl (create|delete)\b`)
	kafkactlACLs  = regexp.MustCompile(`\bkafkactl\b.* (create|delete) (acl|access-control-list)\b`)
)

// program follows a command that is neither a function nor a builtin. Kafka's tool, or a shell with its script, may stand
// anywhere in it, after a prefix such as "docker exec kafka".
func (s *shell) program(words []word) {
	all := texts(words)
	if waitsForever.MatchString(strings.Join(all, " ")) {
		s.noteHang()
	}
	if !leavesInput.MatchString(strings.Join(all, " ")) {
		s.input.known = false
	}
	if printers.MatchString(all[0]) {
		s.printBuiltin(all)
		return
	}
	if fileTools.MatchString(all[0]) {
		s.noteCall(all, false)
		s.status = s.programStatus(all)
		return
	}
	for i, text := range all {
		if kafkaTool.MatchString(text) {
			s.kafkaACLs(all, i)
			return
		}
		if path.Base(text) == "ssh" && slices.ContainsFunc(words[i+1:], isToolOrShell) {
			s.ssh(words, i)
			return
		}
		if c, ok := childAt(words, i); ok {
			s.childShell(c)
			return
		}
	}
	s.refuseIfChangesACLs(all)
	s.noteCall(all, runsCode(all))
	s.noteMayEnd()
	s.status = s.programStatus(all)
	if all[0] == "kill" && slices.Contains(all, Unknown("$$")) {
		s.fork(s.process.end)
	}
}

func (s *shell) programStatus(words []string) status {
	if setupCommands.MatchString(strings.Join(words, " ")) {
		return s.setupStatus()
	}
	return unknownStatus()
}

// setupStatus presumes that a setup command succeeds, unless the script asks whether it does.
func (s *shell) setupStatus() status {
	result := s.usualSuccess()
	result.ofSetup = result.presumed
	return result
}

// usualSuccess is the status of a step that rarely fails, such as opening a log file. Only in a condition is it unknown.
func (s *shell) usualSuccess() status {
	if s.inCondition {
		return unknownStatus()
	}
	return presumedSuccess()
}

// refuseIfChangesACLs checks a command that is not known to be Kafka's tool.
func (s *shell) refuseIfChangesACLs(words []string) {
	const otherTool = "the ACL commands of %s are not read: use the output of %q"
	line := strings.Join(words, " ")
	name := commandName(words)
	hasAction := slices.Contains(words, "--add") || slices.Contains(words, "--remove")
	switch {
	case rpkACLs.MatchString(line):
		s.refuse(otherTool, "rpk", "rpk security acl list")
	case confluentACLs.MatchString(line):
		s.refuse(otherTool, "confluent", "confluent kafka acl list")
	case kafkactlACLs.MatchString(line):
		s.refuse(otherTool, "kafkactl", "kafkactl get acl")
	case strings.HasPrefix(name, "--") && s.sawTool:
		s.refuse("%.100s may change ACLs, but bash runs it as a command of its own. "+
			"If it continues a command, end the line above with \\ and put no comment between them", name)
	case changesACLs.MatchString(line), isUnknown(words[0]) && hasAction:
		s.refuse("%.100s may change ACLs, but is not known to be kafka-acls: call kafka-acls directly, or %s", name, useList)
	}
}

// runsCode reports whether a command runs a shell, a script, or a program that is not known.
func runsCode(words []string) bool {
	const longestPrefix = 20
	for i, text := range words {
		mayBeOwnProgram := isUnknown(text) || strings.Contains(text, "/")
		isRun := mayBeOwnProgram && i < longestPrefix && certainPrefix.MatchString(strings.Join(words[:i], " "))
		isCode := isRun || scripts.MatchString(text)
		isKnown := knownPrograms.MatchString(text) || otherKafkaTools.MatchString(show(text))
		if shells.MatchString(text) || isCode && !isKnown {
			return true
		}
	}
	return false
}
