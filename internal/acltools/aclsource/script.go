package aclsource

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/acltools/aclscript"
	"github.com/brokerlab/brokerlab/internal/acltools/filekind"
)

// ScriptFormat is the name of the input format of shell scripts with kafka-acls commands.
const ScriptFormat = "script"

// scriptRun is a script with one environment.
type scriptRun struct {
	*aclscript.Script

	options aclscript.Options
	process *process // nil outside of a container
}

// readScript applies a script's commands to the ACLs of the files before it, and accounts for all else that the script does.
func (r *reader) readScript(in *input) error {
	isNamed := !in.found() && in.owner == nil
	runs, err := in.scriptRuns()
	if err != nil && !isNamed && !filekind.HasACLs(in.text) {
		in.bears = in.bears || in.isAboutAccess()
		in.addWhole(Uncompared, "a script that cannot be followed")
		in.skipped = notUnderstood
		return nil
	}
	if err != nil {
		in.bears = true
		return err
	}
	stored := map[acl.Binding]bool{}
	for _, run := range runs {
		if err := r.applyCommands(in, run.Commands, stored); err != nil {
			return err
		}
		if len(run.Commands) > 0 || isNamed {
			in.bears = true
			in.addRole("script")
			r.checkUnread(in, run)
			r.checkVariables(in, run)
		}
		r.checkSplit(in, run)
		r.judgeCalls(in, run)
	}
	return nil
}

// scriptRuns follows a script once for each container that runs it. Containers that only mount it must agree.
func (in *input) scriptRuns() (runs []scriptRun, err error) {
	starters := in.starters
	if len(starters) == 0 {
		starters = []*process{nil}
	}
	for _, p := range starters {
		run := scriptRun{process: p}
		if p != nil {
			run.options = p.scriptOptions()
		}
		run.options.LinesAbove = in.linesAbove
		if run.Script, err = aclscript.ReadWith(in.name(), string(in.text), run.options); err != nil {
			return nil, err
		}
		mustAgree := len(runs) > 0 && !slices.Contains(p.runs, in)
		if mustAgree && !sameChanges(runs[0].Script, run.Script) {
			return nil, fmt.Errorf("%s: the containers %.100q and %.100q mount this script, and their variables give it different ACLs: "+
				"run it in the command of one", in.place(in.linesAbove+1), starters[0].Name, p.Name)
		}
		if mustAgree {
			run.Commands = nil
		}
		runs = append(runs, run)
	}
	return runs, nil
}

func sameChanges(a, b *aclscript.Script) bool {
	return slices.EqualFunc(a.Commands, b.Commands, func(x, y aclscript.Command) bool { return reflect.DeepEqual(x.Changes, y.Changes) })
}

// checkUnread passes on the warnings of a script, and makes gaps of the code that it runs. A script of the directory is read by itself.
func (r *reader) checkUnread(in *input, run scriptRun) {
	isCovered := map[int]bool{}
	for _, call := range run.Others {
		if covered, seen := isCovered[call.Line]; call.RunsCode && (covered || !seen) {
			isCovered[call.Line] = r.runsKnownScript(in, call)
		}
	}
	warnings := slices.Clone(run.Warnings)
	for _, note := range run.Unread {
		message := in.place(note.Line) + ": " + note.Text
		if isCovered[note.Line] {
			warnings = slices.DeleteFunc(warnings, func(warning string) bool { return warning == message })
		} else {
			r.addGap(in, gap{message: message, code: string(in.text)})
		}
	}
	r.warn(warnings...)
}

func isSourcing(call aclscript.Call) bool {
	return len(call.Words) > 0 && slices.Contains([]string{"source", ".", "eval"}, call.Words[0])
}

// runsKnownScript reports whether a call starts a script that is read by itself.
func (r *reader) runsKnownScript(in *input, call aclscript.Call) bool {
	files := r.filesNamedIn(in, strings.Join(call.Words, " "))
	isUnread := func(file *input) bool { return file.kind != filekind.Script || !file.isParsed() }
	return len(files) > 0 && !isSourcing(call) && !slices.ContainsFunc(files, isUnread)
}

// checkSplit makes a gap of ACL options that are written in a container's command, but do not reach its script. Compose ends a
// command at an unquoted && or semicolon, and sh -c runs only one argument.
func (r *reader) checkSplit(in *input, run scriptRun) {
	p := run.process
	if p == nil || p.command != in || filekind.ACLLine(p.Written.Value) == 0 {
		return
	}
	isCutOff := strings.Count(p.Written.Value, "-principal") > strings.Count(string(in.text), "-principal")
	if isCutOff || len(run.Commands) == 0 {
		message := in.place(in.linesAbove+1) + ": not all ACL commands here reach a shell: give them to sh -c as one argument"
		r.addGap(in, gap{message: message, code: p.Written.Value})
	}
}

// judgeCalls covers the commands of a script that are not kafka-acls. One has no bearing only if its program is known.
func (r *reader) judgeCalls(in *input, run scriptRun) {
	isCommand := run.process != nil && run.process.command == in
	hasUnknownFunctions := false
	for _, call := range run.Others {
		text := strings.Join(call.Words, " ") + "\n" + call.Input
		hasACLs := filekind.ACLLine(text) > 0
		if hasACLs {
			message := in.place(call.Line) + ": the ACLs of this command are not read: if they are applied, use the output of kafka-acls.sh --list"
			isKnown := !call.Conditional && !strings.ContainsAny(text, "$`")
			r.addGap(in, gap{message: message, code: text, hasPassage: isKnown})
		}
		hasUnknownFunctions = hasUnknownFunctions || isSourcing(call)
		weight := Minor
		switch isUnknown := !r.isPlain(in, call); {
		case hasACLs, filekind.MentionsSettings(text), isUnknown && hasUnknownFunctions:
			weight = Uncompared
		case filekind.ChangesAccess(text), r.usesBearingFile(in, text):
		case isUnknown && !isCommand: // what a container runs is a part of its image
		default:
			continue
		}
		in.bears = true
		in.addPassage(call.Line, weight, "a command that is not evaluated", fmt.Sprint(text, call.Conditional))
		in.addOrigins(text)
	}
}

// isPlain reports whether a call changes no access, unless its arguments say so.
func (r *reader) isPlain(in *input, call aclscript.Call) bool {
	if len(call.Words) == 0 {
		return true
	}
	if files := r.filesNamedIn(in, strings.Join(call.Words, " ")); call.RunsCode {
		return len(files) > 0 && !slices.ContainsFunc(files, func(file *input) bool { return file.bears })
	}
	return filekind.IsPlainCommand(call.Words)
}

// addOrigins covers the lines that may give a value to the variables of a command, which the reader could not follow.
func (in *input) addOrigins(command string) {
	for _, name := range slices.Sorted(maps.Keys(variablesOf(command))) {
		if slices.Contains(in.traced, name) {
			continue
		}
		in.traced = append(in.traced, name)
		for i, line := range logicalLines(filekind.WithoutComments(string(in.text))) {
			isLoop := strings.Contains(line, "for "+name+" ")
			if isLoop || strings.Contains(line, name+"=") {
				in.addPassage(in.linesAbove+i+1, Minor, "a variable of a command that is not evaluated", strings.TrimSpace(line))
				in.addOrigins(line)
			}
		}
	}
}
