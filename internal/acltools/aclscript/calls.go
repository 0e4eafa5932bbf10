package aclscript

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

var (
	tool      = regexp.MustCompile(`^((\S*/)?kafka-acls(\.sh)?|\S*kafka-acls\.bat|\S*\.AclCommand)$`)
	toolAlias = regexp.MustCompile(`^kafka-acls(\.sh)?=(\S*/)?kafka-acls(\.sh)?$`)
	prints    = regexp.MustCompile(`^(:|echo|printf|rem|REM|cp|ln|mv|chmod)( |$)`)
	setsArgs  = regexp.MustCompile(`^(read|mapfile|readarray|getopts|printf -v)\b`)
	succeeds  = regexp.MustCompile(`^(cd|sleep) |kafka-topics.* --create\b`)
	dashC     = regexp.MustCompile(`^-[a-z]*c[a-z]*$`)
	shells    = regexp.MustCompile(`(^|/)(ba|da|a|k|z)?sh$`)
	scripts   = regexp.MustCompile(`\.((ba|k|z)?sh|py)$|^ssh$`)
	harmless  = regexp.MustCompile(`^(/usr)?/s?bin/[\w-]+$|(^|/)(kafka-(topics|configs|console-\w+|consumer-groups|broker-api-versions|storage)|` +
		`(kafka|zookeeper)-server-\w+|wait-for-it)(\.sh)?$`)
)

// local makes a variable return to its value when the running function ends.
func (s *shell) local(name string) {
	old, decided := s.vars[name]
	s.restore = append(s.restore, func() {
		delete(s.vars, name)
		if decided {
			s.vars[name] = old
		}
	})
}

func (s *shell) declare(c *syntax.DeclClause) {
	flags := map[string]string{"readonly": "gr", "export": "g"}[c.Variant.Value]
	for _, a := range c.Args {
		if a.Name != nil {
			s.declareOne(a, flags)
		} else if word := s.literal(a.Value); strings.HasPrefix(word, "-") {
			flags += word
		} else {
			s.forgetAll()
		}
	}
}

func (s *shell) declareOne(a *syntax.Assign, flags string) {
	name, local := a.Name.Value, s.restore != nil && !strings.Contains(flags, "g")
	if strings.Contains(flags, "n") {
		panic("it has a name reference")
	}
	if local {
		s.local(name)
	}
	if !a.Naked {
		s.assign(a)
	} else if local {
		s.set(name, expand.Variable{})
	}
	if strings.Trim(flags, "-agrx") != "" { // an attribute that changes its values
		s.forget(name)
	}
	if strings.Trim(flags, "-agx") != "" {
		v := s.Get(name)
		v.ReadOnly = true
		s.vars[name] = v
	}
}

func (s *shell) define(c *syntax.FuncDecl) {
	body := c.Body
	if s.doubt() > 0 { // this or an earlier definition may run, so neither is followed
		either := &syntax.Block{Stmts: []*syntax.Stmt{cmp.Or(s.funcs[c.Name.Value], body), body}}
		body = &syntax.Stmt{Position: c.Pos(), Cmd: either, Background: true}
	}
	s.funcs[c.Name.Value] = body
}

func (s *shell) call(c *syntax.CallExpr) {
	words := s.fields(c.Args...)
	if len(words) == 0 {
		for _, a := range c.Assigns {
			s.assign(a)
		}
		return
	}
	outer := s.restore
	s.restore = []func(){}
	for _, a := range c.Assigns {
		s.local(a.Name.Value)
		s.assign(a)
	}
	if body := s.funcs[words[0]]; body != nil {
		s.function(body, words[1:])
		if body.Background { // a program of this name may run instead
			s.doubtful(func() { s.program(words) })
		}
	} else if !s.builtin(words[0], words[1:]) {
		s.program(words)
	}
	for _, undo := range slices.Backward(s.restore) {
		undo()
	}
	s.restore = outer
}

// function gives ACLs the line of the outermost call with arguments of its own, which main "$@" is not.
func (s *shell) function(body *syntax.Stmt, args []string) {
	caller, doubt := s.caller, s.doubts[inFunction]
	if len(args) > 0 && args[0] != Unknown("$@") {
		s.caller = cmp.Or(caller, s.line)
	}
	s.local("@")
	s.vars["@"] = array(args)
	s.stmt(body)
	s.caller, s.doubts[inFunction] = caller, doubt
}

// builtin reports whether there is nothing more to a command than what it does to the shell.
func (s *shell) builtin(name string, args []string) bool {
	switch first := cmp.Or(args...); name {
	case "continue", "break", "return", "exit":
		s.jump(name, first)
	case "exec":
		if len(args) > 0 {
			s.program(args)
			s.doubts[inShell] = s.line
		}
	case "shift":
		s.shift(cmp.Or(first, "1"))
	case "set":
		if slices.Contains(args, "--") || strings.IndexAny(first, "-+") != 0 && first != "" {
			s.set("@", array(args[slices.Index(args, "--")+1:]))
		}
	case "trap":
		s.doubtful(func() { s.source(first, s.line-1) })
	case "source", ".", "eval", "alias":
		if name == "alias" && toolAlias.MatchString(strings.Join(args, " ")) {
			return true
		}
		s.unread(name)
		s.forgetAll()
		return false
	case "unset":
		maps.DeleteFunc(s.funcs, func(f string, _ *syntax.Stmt) bool { return slices.Contains(args, f) })
		s.forget(identifier.FindAllString(strings.Join(args, " "), -1)...)
	default:
		return false
	}
	return true
}

func (s *shell) shift(count string) {
	n, err := strconv.Atoi(count)
	if all := s.Get("@").List; err != nil || n < 0 || slices.Contains(all[:min(n, len(all))], Unknown("$@")) {
		s.forget("@")
	} else if n <= len(all) {
		s.set("@", array(all[n:]))
	}
}

// jump puts all that it may leave out in doubt. A check that ends in "exit 1" is assumed to pass.
func (s *shell) jump(name, arg string) {
	s.checks, s.mayEnd = s.checks+1, cmp.Or(s.mayEnd, s.line)
	switch {
	case name == "exit" && (arg == "0" || s.doubt() == 0):
		s.doubts[inShell] = s.line
	case name == "exit":
	case name == "return", arg != "" && arg != "1":
		s.doubts[inFunction] = s.line
	default:
		s.doubts[inLoop] = s.line
	}
}

// program finds Kafka's tool among the words of a command, or in the text that the command gives to another shell.
func (s *shell) program(words []string) {
	name, text := words[0], strings.Join(words, " ")
	if setsArgs.MatchString(text) {
		s.forget(identifier.FindAllString(text+" REPLY OPTARG MAPFILE", -1)...)
	}
	if prints.MatchString(name) && (!s.captured || !changes.MatchString(text)) {
		if s.captured || name != "echo" && name != "printf" && name != ":" {
			s.addOther(words)
		}
		return
	}
	for i, word := range words {
		switch {
		case prints.MatchString(name), name == "eval":
		case tool.MatchString(word):
			s.kafkaACLs(slices.Concat(s.prefix, words[:i]), words[i+1:])
			return
		case i > 1 && dashC.MatchString(words[i-1]) && (strings.Contains(word, "kafka-acls ") || shells.MatchString(words[i-2])):
			s.child(words[:i], word, words[min(i+2, len(words)):])
			return
		case strings.Contains(word, "kafka-acls") && slices.Contains(words[:i], "ssh"):
			s.child(words[:i], strings.Join(words[i:], " "), nil)
			return
		}
	}
	s.other(words, text)
}

// other checks a command that is not known to be Kafka's tool.
func (s *shell) other(words []string, text string) {
	if s.mayEnd = cmp.Or(s.mayEnd, s.line); !succeeds.MatchString(text) {
		s.checks++
	}
	name, _, _ := strings.Cut(words[0], "=")
	if changes.MatchString(text) || strings.HasPrefix(name, "--") || isUnknown(name) && (slices.Contains(words, "--add") || slices.Contains(words, "--remove")) {
		s.refuse("%.100s may change ACLs, but is not known to be kafka-acls. If it continues the line above, end that one with \\", name)
	}
	for i, word := range words {
		const longestPrefix = 20
		code := scripts.MatchString(word) || (isUnknown(word) || strings.Contains(word, "/")) && i < longestPrefix && runs.MatchString(strings.Join(words[:i], " "))
		if (code && !harmless.MatchString(word) || shells.MatchString(word)) && name != "[" && name != "test" {
			s.unread(name)
		}
	}
	s.addOther(words)
}

func (s *shell) addOther(words []string) {
	call := Call{Line: s.line, Input: show(s.input), Conditional: s.doubt() > 0}
	for _, word := range slices.Concat(words, s.redirections) {
		call.Words = append(call.Words, show(word))
	}
	call.RunsCode = slices.ContainsFunc(s.Unread, func(n Note) bool { return n.Line == s.line })
	s.Others = append(s.Others, call)
}

func (s *shell) note(text string) {
	s.Partial = true
	if note := (Note{s.line, text}); !slices.Contains(s.Unread, note) {
		s.Unread = append(s.Unread, note)
	}
	s.warn("%s", text)
}

func (s *shell) unread(command string) {
	s.note(fmt.Sprintf("the code that %.100q runs is not read, and may change ACLs", show(command)))
}

// forgetAll follows code that may set any variable.
func (s *shell) forgetAll() {
	s.inherits = true
	s.forget(slices.DeleteFunc(slices.Sorted(maps.Keys(s.vars)), func(name string) bool { return name == "@" })...)
}

// child follows the script of another shell, which knows none of the variables of this one.
func (s *shell) child(prefix []string, script string, args []string) {
	defer func(outer scope) { s.scope = outer }(s.scope)
	outer := s.vars
	s.vars, s.funcs, s.restore = map[string]expand.Variable{"@": array(args)}, map[string]*syntax.Stmt{}, nil
	s.prefix = slices.Concat(s.prefix, prefix)
	direct := shells.MatchString(prefix[0])
	s.inherits = s.inherits || !direct
	for name, v := range outer {
		if direct && v.Exported {
			s.vars[name] = v
		} else if name != "@" && name != "IFS" {
			s.forget(name)
		}
	}
	s.source(script, s.line-1)
}
