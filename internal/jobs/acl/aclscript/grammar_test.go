package aclscript_test

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclscript"
)

// grammar has the alternatives of each «symbol». An alternative that is listed twice is twice as likely. The first alternative
// of a symbol must not lead back to that symbol. No alternative names a program or a file outside the test's directory.
// What ends a loop stands on its first line, so that no loop becomes endless when lines are deleted.
var grammar = map[string][]string{
	"script": {
		"«whole script»", "«whole script»", "«whole script»", "«focused script»",
		"«whole script»", "«whole script»", "«checked script»", "«focused script»",
	},
	"whole script":   {"«option»\n«prelude»\n«definitions»\n«block»\n«block»\n«grant»\ntrue\n"},
	"focused script": {"A=«constant» B=«quoted» C=c N=1 L=(«quoted» x); set -- a «quoted»\n«focus»\n«focus»\ntrue\n"},
	// A focus shows the result of one construct at once, so that rare forms are compared often.
	"focus": {
		`«add» --topic t x«expansion» "«expansion»" «quoted»«expansion»`, "«rare assignment»\n«add» --topic t «expansion» «array»",
		"«rare assignment»\nC=«expansion»\n«show»", "if [[ «extended» ]]; «branches»", "if «test»; «branches»",
		"if «statement»\n«branches»", "«read» «document»\n«show»", "«add» --topic t «tail»",
		"g() {\n«declaration»\n«assignment»\n«show»\n}\nh() {\n«declaration»\ng a\n«show»\n}\n«prefix» h b\n«show»",
		"set -e\n«statement»\n«show»", "«declaration»\n«declaration»\nsh -c '«add» --topic \"t$A\"'",
	},
	"show":     {`«add» --topic "t$A/$B/$C" "${L[@]}"`, `«add» --topic "t${«name»-unset}"`},
	"branches": {"then «add» --topic yes; else «add» --topic no; fi"},
	"prelude": {
		"A=ann:orders B=b C=c N=0 L=(x 'y z')", "A=«constant»; B=«constant»; C=c; N=1; L=(«constant» q)",
		"export A=«constant» B=b; C=«constant» N=2 L=()", "A=${A:-a}; : ${B:=b}; C=c N=0 L=(l)", "C=a,b N=0",
	},
	"definitions": {"f() {\n«local»\n«block»\n}", "function f {\n«local»\n«grant»\n«block»\n}", "f() (\n«block»\n)", "f() { «test»; }"},
	"block":       {"«statement»", "«statement»\n«statement»"},
	"statement": {
		"«simple»", "«simple»", "«simple»", "«simple» # a comment \\", "«grant»", "«grant»", "«assignment»", "«compound»", "«compound»",
		"«loop»", "«call»", "«child»", "«list»", "«reading»",
	},
	"simple": {"«assignment»", "«assignment»", "«declaration»", "«grant»", "«setup»", "«option»", "«test»", "«other»"},

	// Checks, in places where their failure may or may not end the script.
	"checked script": {"A=a B=b C=c N=0\n«strictness»\n«trap»\n«checked part» «after part»\n«last line»\n"},
	"strictness":     {":", "set -e", "set -u", "set -eu", "set -eo pipefail", "set -euo pipefail", "set -Eeuo pipefail"},
	"trap":           {":", ":", ":", "trap '«handler»' EXIT", "trap '«handler»' ERR", "trap 'C=$BASH_COMMAND' DEBUG"},
	"checked part": {
		"{\n«checked»\n}", "(\n«checked»\n)", "«shell» '«checked»'", "g() {\n«checked»\n}\ng", "C=$(\n«checked»\n)",
		"if true; then\n«checked part»\nfi", "for B in a b; do\n«checked part»\ndone",
	},
	"checked": {"«check»\n«add» --topic checked"},
	"check": {
		"probe || exit 1", "until probe; do sleep 1; done", "«add» --topic first || exit 1", `[ -n "${X:-d}" ] || exit 1`,
		"probe", "probe || «jump»", ": $STAGE", ": ${STAGE:?}", "C=$(output); : $C", `[ "${X:-no}" «equals» yes ] || exit 1`,
		"mkdir -p d || «jump»", "probe; C=$?; if [ $C «order» 0 ]; then exit $C; fi",
		"set +e; trap - ERR; mkdir -p d; [ $? «order» 0 ] «and or» «jump»",
	},
	"after part": {"", "", "", "|| exit 1", "|| true", "|| «jump»", "|| { echo no; «jump»; }", "| cat", "&& echo done"},
	"last line":  {"", "true", "«add» --topic last"},

	// Calls of Kafka's tool.
	"grant": {
		"«add» --topic «word»", "«add» --topic t«word»", `«add» --topic "t$A" --group "g$B$C"`, "«add» --topic «constant»",
		"«add» --topic t \\\n  --operation Read", "«add» --topic=«word»", "«add» --topic t", `«add» --topic "t$«name»"`,
		"«prefix» «add» --topic «constant»", "«add» --topic t «tail»", "«add» --topic u",
		"kafka-acls --remove --force --topic «constant»",
	},
	"add":      {"kafka-acls --add --allow-principal User:a", "kafka-acls --add --deny-principal User:*"},
	"prefix":   {"«launcher»", "«launcher»", "«launcher»", "command", "A=prefix", "UID=7", "time", "!", "true", ":", "echo"},
	"launcher": {"docker exec k", "docker compose exec -T k", "kubectl exec k --", "sudo", "timeout 9", "ssh h", "ssh -p 22 h"},
	"tail": {
		"# --group g", "\\\n # --allow-host h \\\n --operation Read", "\\\n# --group g \\\n", "\\ \n", "--group g#h", "--gr\\\noup g",
		"`# why` \\\n --group g", "\\\n\n", ">/dev/null 2>&1", "|| true", "| cat", "|| exit 1", "--group g\\\n#h", "</dev/null",
		"--group 'g'#h", "--group g\\\\\n", "--group $A\\\nx", "--group ${A}#h",
	},

	// Words.
	"name":     {"A", "B", "C"},
	"word":     {"«part»", "«part»", "«part»«part»"},
	"part":     {"«constant»", "«constant»", "$«name»", `"$«name»"`, "«expansion»", `"«expansion»"`, `"x «expansion»«escape»"`},
	"constant": {"a", "b", "a", "ann:orders", "a.b.c", "«quoted»", "«quoted»"},
	"quoted": {
		"'a b'", `"a  b"`, `\*`, `'*'`, `User:\*`, `a\ b`, `''`, `""`, `'a\b'`, `a\\b`, `"«escape»"`, `$'a\tb'`, `$'\x41\''`, `'$A'`,
		`a,b`, `a::b:`, `' a : b '`, "a\\\nb", "'a\\\nb'", `{a,b}`, `{1..3}`, `{,a}`, `\{a,b}`, `{a}`, `$"a"`, `é`, `a=b`, `\~`, `!`,
	},
	"escape": {`\$`, `\"`, `\\`, `\a`, `\*`, "\\\n", `'`, `#`, "\\`", `$ `},
	"expansion": {
		"${«name»}", "${«parameter»«default»«operand»}", "${«parameter»«trim»«pattern»}", "${«name»«trim»«pattern»}",
		"${«parameter»}", "«array»", "$((«arithmetic»))", "«unfollowed»", "${X:-«operand»}",
	},
	"parameter":  {"«name»", "«name»", "1", "2", "N"},
	"default":    {":-", "-", ":=", "=", ":+", "+", ":?", "?"},
	"operand":    {"d", "", "d e", `"d e"`, "$B", `"$C"`, "«constant»", "«array»"},
	"trim":       {"#", "##", "%", "%%"},
	"pattern":    {"a", "b", "*:", ":*", "*.", ".*", "a*", "?", "*", "[ab]", "[!a]*", `"*"`, `\*`, "$B", `"$B"`, "'a b'", "''", `[a"-"c]`},
	"array":      {"${L[@]}", "${L[*]}", "${L[1]}", "${L[$N]}", "${#L[@]}", "$L", "$@", "$*", "$#", "${@:2}"},
	"arithmetic": {"N + 1", "N++", "++N", "N -= 1", "$N * 2", "N < 2", "N = 1", "N > 0 && N--", "4 / N", "N++ + $N", "010", "1 << 65"},
	"unfollowed": {
		"$(output)", "$STAGE", "$?", "${#A}", "${A/a/b}", "${A^^}", "${A:1}", "${!L[@]}", "~", "*", "$«own»", "${«own»:-d}", "$X",
		"${X:-}", "`output`",
	},
	"own": {"GROUPS", "UID", "RANDOM", "SECONDS", "LINENO", "PWD", "HOSTNAME", "OPTIND", "_", "FUNCNAME", "PPID", "SHLVL", "BASHPID"},

	// Variables.
	"assignment": {
		"«name»=«word»", "«name»=«constant»", "«name»=«constant»", "«name»+=«word»", "A=«constant» B=$A", "L=(«word» «word»)",
		"L+=(«word»)", "N=$((N + 1))", "«rare assignment»",
	},
	"rare assignment": {
		"IFS=:", "IFS=', '", `IFS=$'\n\t'`, "IFS=", "unset IFS", "unset «name»", "unset «name»", "L[1]=e", "L=e", "A=(p q)",
		"«own»=5", "«own»=(a b)", `GROUPS="a b"; for g in $GROUPS; do «add» --group $g; done`, "printf -v «name» x",
		"C=$( «simple» )", "eval A=e", "let N++", "let 'N = 5'", "X=x", "read «name»", "getopts a: «name» -a x",
	},
	"declaration": {"«declare» «name»=«word»", "«declare» A=«constant» B=$A-r", "«declare» «name»", "«declare» «declared»"},
	"declared":    {"L=(«word»)", "C=$(false)", "«own»=5", `"A=q"`, "A+=x", "X"},
	"declare":     {"export", "export", "local", "local", "declare", "typeset", "readonly", "declare «attribute»", "export -n"},
	"attribute":   {"-x", "-g", "-r", "-a", "-u", "+x"},
	"local":       {":", "local A=$1 B=$A-r", `local A="$1"; shift`, "local C", `local -r B=${2:-d}`, "«declaration»"},
	"option": {
		":", ":", ":", "set -e", "set -e", "set -u", "set -euo pipefail", "set +e", "set -o pipefail", "set -x", "set -a", "set -f", "set -E",
		"set -- «constant» «word»", "shopt -s «shopt»",
	},
	"shopt": {"nullglob", "nocasematch", "inherit_errexit", "extglob"},

	// Control flow.
	"test": {
		"true", "false", "probe", "probe", `[ "$STAGE" = prod ]`, `[ "$«parameter»" «equals» «constant» ]`, "[ «word» = «word» ]",
		"[ «unary» «word» ]", "test «unary» $«name»", "[ $N «order» 1 ]", "[ $? -eq 0 ]", "[[ «extended» ]]", "[[ «extended» ]]",
		"((«arithmetic»))", `[ "${X:-no}" = yes ]`, "[ $# «order» 1 ]",
	},
	"equals": {"=", "==", "!="},
	"order":  {"-eq", "-ne", "-lt", "-le", "-gt", "-ge"},
	"unary":  {"-z", "-n", "!", "! -z", "", "-f"},
	"extended": {
		"$«parameter» «equals» «pattern»", "$«name» == «pattern»", "«unary» «word»", "$N «order» 1", "«extended» && «extended»",
		"«extended» || «extended»", "! ( «extended» )", "$A =~ ^a", "! $A == a", "N++ -eq 1",
	},
	"condition": {"«test»", "«test»", "! «test»", "«test» «and or» «test»", "«call»", "«simple»"},
	"and or":    {"&&", "||"},
	"list": {
		"«condition» «and or» «simple»", "«condition» «and or» «jump»", "«setup» && «assignment» &&\n«grant»",
		"«test» && «simple» || «simple»", "«simple» | «test»", "«test» || { echo no; «jump»; }",
		"«simple»\nC=$?; if [[ $C -ne 0 ]]; then exit $C; fi", "for _ in 1 2; do «add» --topic t$B && break; «simple»\ndone",
	},
	"jump":    {"exit 1", "exit 1", "exit", "exit 0", "exit $?", "exit 256", "exit $N", "return", "return 0", "return 1", "exec sleep 1"},
	"setup":   {"sleep 1", "cd .", "echo «word»", "kafka-topics --create", "echo a >out.properties", "kafka-acls --list"},
	"other":   {"shift", "shift 2", ": «word»", "«jump»", "trap 'echo «name»' EXIT", "trap '«handler»' ERR", "unset -f f", "cat"},
	"handler": {"exit 1", "exit 0", "exit $?", "A=trap", "echo failed", "echo failed; exit", "C=$?; echo failed; exit $C"},
	"compound": {
		"if «condition»; then\n«block»\nfi", "if «condition»; then\n«block»\nelse\n«block»\nfi", "if «condition»; then «jump»; fi",
		"if «test»; then\n«simple»\nelif «test»; then\n«simple»\nfi",
		"case «word» in\n«pattern») «statement»\n«end of case»\n«pattern»|«pattern») «simple»\n;;\nesac",
		"case $«parameter» in\na) «simple»\n;;\nb) ;;\n*) «statement»\n;;\nesac", "(\n«block»\n)", "{\n«block»\n} «after block»",
		"(\n«block»\n) «after block»", "cat >out.properties <<END\nname=$A\nEND", "«assignment» &\nwait", "«test» && f() { A=other; }",
	},
	"end of case": {";;", ";;", ";&"},
	"after block": {"", "|| true", "| cat", "&& B=after", ">out.log"},
	"loop": {
		"for «name» in «word» «constant»; do\n«body»\ndone", "for A in a b; do for B in a b; do\n«body»\ndone; done",
		"for «name»; do\n«body»\ndone", `for C in "${L[@]}"; do` + "\n«body»\ndone", "until probe; do\n«body»\ndone",
		"while ! probe; do sleep 1; N=$((N + 1)); [ $N -lt 9 ] || exit 1; done", "while true; do probe && break\n«body»\ndone",
		"for ((«counter» = 0; «counter» < 2; «counter»++)); do\n«body»\ndone", "while [ $# -gt 0 ]; do A=$1; shift\n«grant»\ndone",
	},
	"body":      {"«block»", "«grant»", "«test» «and or» «loop jump»\n«statement»", "«statement»\n«test» && «loop jump»"},
	"loop jump": {"break", "continue", "break 2", "continue 2"},
	"call":      {"f a b", "f «word» «word»", "f «constant» b", `f "$@"`, "A=«constant» f b", "f"},

	// Input.
	"reading":  {"«read» <<<«word»", "while «read»; do\n«grant»\ndone «document»", "while «read»; do\n«body»\ndone «document»"},
	"read":     {"«ifs» read -r A B", "«ifs» read A B C", "«ifs» read -r A", "«ifs» read -ra L"},
	"ifs":      {"", "", "IFS=:", "IFS=", "IFS=', '"},
	"document": {"<<END\n«line»\n«line»\nEND", "<<'END'\n«line»\n«line»\nEND", "<<-END\n\t«line»\n\t«line»\n\tEND", "<<END\nEND"},
	"line": {
		"a b", "ann:orders", "a b c d ", "  a , b,", "a::b", "a:b:", "a:b::", ":a", "", "$C x", `a\ b \$C`, "# a", `"a b" 'c'`, "a\\\nb",
		"«expansion»", "a,,", `a\\`,
	},

	// Other shells.
	"child": {"«shell» «quoted script»", "«shell» «quoted script» x «word» b", `«shell» "«add» --topic 't$A' --group g\$1" x y`},
	"shell": {"sh -c", "bash -c", "bash -ec", "bash -eu -o pipefail -c", "A=own B=b C=c sh -c", "«launcher» sh -c", "ssh h"},
}

var symbol = regexp.MustCompile(`«[^»]+»`)

// generator derives one script from a seed.
type generator struct {
	random     *rand.Rand
	inFunction bool
}

func (g *generator) derive(name string, depth int) string {
	const deepest = 7
	switch {
	case name == "quoted script":
		return "'" + strings.ReplaceAll(g.derive("block", depth), "'", `'\''`) + "'"
	case name == "counter": // nested loops need different ones
		return fmt.Sprintf("i%d%t", depth, g.inFunction)
	case name == "call" && g.inFunction:
		return "true"
	case name == "definitions":
		g.inFunction = true
		defer func() { g.inFunction = false }()
	}
	alternatives := grammar[name]
	if depth > deepest && (name == "statement" || name == "extended") {
		alternatives = alternatives[:1]
	}
	chosen := alternatives[g.random.IntN(len(alternatives))]
	return symbol.ReplaceAllStringFunc(chosen, func(inner string) string {
		return g.derive(strings.Trim(inner, "«»"), depth+1)
	})
}

// generate returns a script and the way in which it is started.
func generate(seed uint64) (string, aclscript.Options) {
	g := generator{random: rand.New(rand.NewPCG(seed, 0))}
	env := map[string]string{"A": "env a", "B": "b", "X": "", "IFS": "a"}
	starts := []aclscript.Options{
		{},
		{HasArgs: true},
		{Env: env, HasArgs: true, Args: []string{"a", "b c"}},
		{Env: env, HasArgs: true, Args: []string{"ann:orders", ""}, AnyUnknown: true},
		{Env: map[string]string{"A": "a", "B": "b"}, Unknown: []string{"X"}, HasArgs: true, Args: []string{"b"}},
		{Env: map[string]string{"A": "a", "X": unknownPiece}, HasArgs: true, Args: []string{"a", "b" + unknownPiece}},
	}
	return g.derive("script", 0), starts[g.random.IntN(len(starts))]
}
