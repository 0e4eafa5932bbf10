// Package aclscript reads the kafka-acls commands of shell scripts. It follows constant variables, for loops over known words,
// functions and sh -c. It never runs a command, and reads neither the environment nor a file.
//
// One rule covers every other construct: an ACL command in it is refused, and what it assigns is unknown. A script is assumed to
// succeed as far as its grants are concerned: an "exit 1" under a condition is not reached.
package aclscript

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"

	"github.com/brokerlab/brokerlab/internal/acltools/aclcommand"
)

// Limits of one script.
const (
	maxBytes    = 16 << 20
	maxWork     = 64 << 20 // bytes of expanded text, and stepWork for each word and statement
	stepWork    = 32
	maxValue    = 256 << 10 // a longer value is unknown
	maxFrames   = 5000      // of the Go stack, which nesting and recursion fill
	maxProblems = 20
)

// Command is a call of kafka-acls with --add or --remove.
type Command struct {
	Line    int             // of the command, or of the outermost function call that gives arguments to it
	Words   []string        // after kafka-acls
	Args    aclcommand.Args // unknown values of connection options are as the script writes them
	Prefix  string          // the words before kafka-acls, such as "docker exec kafka"; they may have a password
	Changes []aclcommand.Change
	Guess   string // why a removal may not take effect
}

// Script is what a script does.
type Script struct {
	Commands []Command // in the order in which they run
	Warnings []string
	Partial  bool     // a warning says that ACLs may be missing
	Assumed  []string // the variables that are assumed not to be set when the script starts
	Unread   []Note   // each place where ACLs may be missing: the reasons for Partial
	Others   []Call   // every other simple command that may run, in order
}

// Note is a remark about one line. Its text does not name the file or the line.
type Note struct {
	Line int
	Text string
}

// Call is a simple command that is not a [Command]. Builtins that only affect the shell are left out, and so are echo and printf
// if they only print to the terminal. Words and Input may contain passwords.
type Call struct {
	Line int
	// Words are expanded, with unknown pieces as the script writes them. Each redirection to or from a file follows as two
	// words, such as ">" and "client.properties".
	Words       []string
	Input       string // its here-document or here-string
	RunsCode    bool   // it has a note in [Script.Unread]
	Conditional bool   // it is not certain to run
}

// Options say how a script is started. With the zero value, its environment and arguments are not known, but defaults apply.
type Options struct {
	Env        map[string]string // exported variables that are set when the script starts
	Unknown    []string          // variables that may be set, to a value that is not known; a default does not apply
	AnyUnknown bool              // any variable outside Env may be set
	Args       []string          // $1 and those after it, if HasArgs
	HasArgs    bool
	LinesAbove int // the text begins on line LinesAbove+1 of the file
}

var (
	shebang   = regexp.MustCompile(`\A#!.*\b(ba|da|k|z)?sh\b`)
	changes   = regexp.MustCompile(`--(allow|deny)-principal\b|kafka-acls.*--(add|remove)\b|\bacls? (create|delete) +-`)
	otherText = regexp.MustCompile("ACLs for resource `|(?m)^(services|apiVersion):|^```")
)

// Is reports whether a file is a shell script, or a text file with nothing but commands.
func Is(name string, text []byte) bool {
	switch strings.ToLower(filepath.Ext(name)) {
	case ".sh", ".bash", ".ksh", ".zsh", ".bat", ".cmd":
		return !strings.Contains(string(text), "\nCurrent ACLs for resource `")
	case "", ".txt":
		return shebang.Match(text) || changes.Match(text[:min(len(text), 1<<16)]) && !otherText.Match(text)
	}
	return shebang.Match(text)
}

// Read reads a whole script or refuses it. Each problem and warning begins with name:line.
func Read(name, text string) (*Script, error) {
	return ReadWith(name, text, Options{})
}

// ReadWith is [Read] for a script whose environment or arguments are known.
func ReadWith(name, text string, o Options) (script *Script, err error) {
	s := &shell{name: name, said: map[string]bool{}, reached: map[*syntax.Stmt]bool{}}
	s.scope = scope{vars: map[string]expand.Variable{}, funcs: map[string]*syntax.Stmt{}}
	defer func() {
		if p := recover(); p != nil { // a limit, or a construct at which package expand gives up
			script, err = nil, fmt.Errorf("%s:%d: the script cannot be followed: %v", name, s.line, p)
		}
	}()
	if len(text) > maxBytes {
		return nil, fmt.Errorf("%s: the script is larger than the limit of %d MiB: split it into several files", name, maxBytes>>20)
	}
	s.inherits = o.AnyUnknown
	for variable, value := range o.Env {
		s.vars[variable] = expand.Variable{Set: true, Exported: true, Kind: expand.String, Str: value}
	}
	s.forget(o.Unknown...)
	if o.HasArgs {
		s.vars["@"] = array(o.Args)
	}
	s.source(text, o.LinesAbove)
	defaults := name + ": these are assumed not to be set when the script starts, so their defaults apply: $" + strings.Join(s.Assumed, ", $")
	if len(s.problems) > 0 && len(s.Assumed) > 0 {
		s.problems = append(s.problems, errors.New(defaults))
	}
	if len(s.problems) > 0 {
		return nil, errors.Join(s.problems...)
	}
	if len(s.Assumed) > 0 && len(s.Commands) > 0 {
		s.Warnings = append(s.Warnings, defaults)
	}
	return &s.Script, nil
}

// source parses and runs a script. One that is inside of another begins on a line after the first.
func (s *shell) source(text string, linesAbove int) {
	file, err := syntax.NewParser().Parse(shallowReader{strings.NewReader(text)}, "")
	if err != nil {
		if at, ok := errors.AsType[syntax.ParseError](err); ok {
			s.line, err = linesAbove+int(at.Pos.Line()), errors.New(at.Text)
		}
		s.refuse("invalid shell syntax: %v", err)
		return
	}
	defer func(outer int) { s.linesAbove = outer }(s.linesAbove)
	s.linesAbove = linesAbove
	s.list(file.Stmts)
	for node := range syntax.Preorder(file) {
		if st, ok := node.(*syntax.Stmt); ok && !s.reached[st] && is[*syntax.CallExpr](st.Cmd) && changes.MatchString(written(st.Cmd)) && !prints.MatchString(written(st.Cmd)) {
			if s.line, s.Partial = linesAbove+int(st.Pos().Line()), true; len(s.Commands)+len(s.problems) == 0 {
				s.refuse("the script never runs this command, and no other that changes ACLs: if another script calls it, join the two")
			}
			s.note("the script never runs this command, so it is not read")
		}
	}
}

// shallowReader stops the recursive parser before it fills the stack.
type shallowReader struct{ *strings.Reader }

func (r shallowReader) Read(p []byte) (int, error) {
	checkDepth()
	return r.Reader.Read(p)
}

func checkDepth() {
	if runtime.Callers(maxFrames, make([]uintptr, 1)) > 0 {
		panic("it nests or recurses too deeply")
	}
}

func (s *shell) spend(bytes int) {
	if s.work += stepWork + bytes; s.work > maxWork {
		panic(fmt.Sprintf("its loops and variables expand to more than %d MiB", maxWork>>20))
	}
}

func is[T any](v any) bool {
	_, ok := v.(T)
	return ok
}

// written is a node as the script has it, on one line.
func written(node syntax.Node) string {
	var text strings.Builder
	_ = syntax.NewPrinter(syntax.SingleLine(true)).Print(&text, node) // a Builder does not fail
	return text.String()
}

// say returns a message with its place, and whether it is the first of its kind on this line.
func (s *shell) say(format string, args []any) (string, bool) {
	key := fmt.Sprint(s.line, format)
	first := !s.said[key]
	s.said[key] = true
	return show(fmt.Sprintf("%s:%d: %s", s.name, s.line, fmt.Sprintf(format, args...))), first
}

func (s *shell) refuse(format string, args ...any) {
	if text, first := s.say(format, args); first && len(s.problems) < maxProblems {
		s.problems = append(s.problems, errors.New(text))
	}
}

func (s *shell) warn(format string, args ...any) {
	if text, first := s.say(format, args); first && len(s.Warnings) < maxProblems {
		s.Warnings = append(s.Warnings, text)
	}
}

const (
	switches    = " add remove list cluster producer consumer idempotent force help version "
	connections = " bootstrap-server bootstrap-controller command-config authorizer authorizer-properties zk-tls-config-file "
	aclOptions  = " topic group transactional-id delegation-token user-principal resource-pattern-type operation principal " +
		"allow-principal deny-principal allow-host deny-host "
	setIt = "set it in the script, or use the output of kafka-acls.sh --list"
)

var (
	placeholder = regexp.MustCompile(`%\w+%|\{\{|^(User:)?<.*>$`)
	indirect    = regexp.MustCompile(`(^|/)(xargs|parallel|find|echo|printf|logger)$`)
	// runs matches the prefixes that certainly run the rest of their line.
	runs = regexp.MustCompile(`^((sudo|(\S*/)?(ba)?sh( -e?c)?|(docker|podman)([ -]compose)? exec( -[itT]+)* [^-\s]\S*|(kubectl|oc) exec( \S+)+? --)( |$))*$`)
)

// options parses words as Kafka's parser does: one dash or two, no abbreviations, and other words are ignored.
func options(words []string) (args aclcommand.Args, ignored []string, err error) {
	args = aclcommand.Args{}
	for i := 0; i < len(words); i++ {
		name, value, joined := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(words[i], "-"), "-"), "=")
		switch in := " " + name + " "; {
		case words[i] == "--":
			return args, append(ignored, words[i+1:]...), err
		case !strings.HasPrefix(words[i], "-") || isUnknown(name):
			ignored = append(ignored, words[i])
		case strings.Contains(switches, in):
			args[name] = nil
		case !strings.Contains(connections, in) && !strings.Contains(aclOptions, in):
			err = fmt.Errorf("%.100s is not a recognized option", name)
		case joined:
			args[name] = append(args[name], value)
		case i+1 == len(words):
			err = fmt.Errorf("option %s requires an argument", name)
		default:
			i++
			args[name] = append(args[name], words[i])
		}
	}
	return args, ignored, err
}

// kafkaACLs reads one call of Kafka's tool.
func (s *shell) kafkaACLs(prefix, words []string) {
	args, ignored, err := options(words)
	unknown := slices.IndexFunc(ignored, isUnknown)
	switch {
	case args.Has("help"), args.Has("version"), !args.Has("add") && !args.Has("remove") && (args.Has("list") || unknown < 0):
		s.checks++
		return
	case s.doubt() > 0:
		s.refuse("whether this command runs depends on line %d, which is not followed: remove that condition or jump in a copy, or use the output of kafka-acls.sh --list", s.doubt())
	case unknown >= 0:
		s.refuse("%.100s is not known, and may be further options: %s", ignored[unknown], setIt)
	case slices.ContainsFunc(prefix, indirect.MatchString):
		s.refuse("the command is only printed, or gets its arguments from its input: call it directly, or in a loop over a constant list")
	case err != nil:
		s.refuse("kafka-acls refuses this command: %v", err)
	default:
		s.record(args, prefix, words)
	}
	if ignored = slices.DeleteFunc(ignored, func(word string) bool { return word == "kafka-cluster" }); len(ignored) > 0 {
		s.warn("kafka-acls ignores %.100q: each value needs an option of its own, and quotes if it has spaces", strings.Join(ignored, " "))
	}
}

func (s *shell) record(args aclcommand.Args, prefix, words []string) {
	size := 1
	for name := range strings.FieldsSeq(aclOptions) {
		size *= max(len(args[name]), 1)
		s.spend(size * size / stepWork) // Plan compares the ACLs of a command with each other
		if i := slices.IndexFunc(args[name], func(v string) bool { return isUnknown(v) || placeholder.MatchString(v) }); i >= 0 {
			s.refuse("--%s %.100s is not known: %s", name, args[name][i], setIt)
			return
		}
	}
	for name := range strings.FieldsSeq(connections) {
		for i, value := range args[name] {
			args[name][i] = show(value)
		}
	}
	if !args.Has("bootstrap-server") && !args.Has("bootstrap-controller") { // ZooKeeper, or a wrapper that adds the option
		args["bootstrap-server"] = nil
	}
	_, planned, err := args.Plan()
	if err != nil {
		s.refuse("kafka-acls refuses this command: %.300s", err)
	}
	c := Command{cmp.Or(s.caller, s.line), words, args, show(strings.Join(prefix, " ")), planned, ""}
	switch {
	case !args.Has("remove"):
	case !args.Has("force"):
		c.Guess = "without --force it asks first"
	case s.mayEnd > 0:
		c.Guess = fmt.Sprint("the script may end at line ", s.mayEnd)
	case len(s.Assumed) > 0:
		c.Guess = "$" + s.Assumed[0] + " may be set when the script starts"
	case !runs.MatchString(c.Prefix):
		c.Guess = "the words before kafka-acls are not known to run it"
	}
	s.Commands = append(s.Commands, c)
}
