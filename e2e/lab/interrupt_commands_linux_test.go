package lab

import (
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

const (
	// withConfig reads the client's properties from standard input, so the command never connects.
	withConfig = "--bootstrap-server 127.0.0.1:1 --command-config /dev/stdin"
	oneACL     = "KafkaPrincipal,ResourceType,PatternType,ResourceName,Operation,PermissionType,Host\n" +
		"User:a,Topic,LITERAL,t,Read,Allow,*\n"
	question = " --principal User:a --host 10.1.0.1 --topic t --operation Read"
)

// waitingArgs has a row for each command of the help. With each of its argument lists, the command waits for the rest of
// its standard input, or for the reader of /dev/stdout. A row is empty if the command reads no input and writes no file.
// The files are those of [newInterruptDir].
var waitingArgs = map[string][]string{
	"acls":         {"--list " + withConfig},
	"acls diff":    {"acls.csv -", "-", "acls.csv ./acls.csv --log -", "acls.csv ./acls.csv --connections -", "--base HEAD acls.csv --properties /dev/stdin"},
	"acls expand":  {"- --to jsonl"},
	"acls explain": {"-" + question, "acls.csv --batch /dev/stdin", "acls.csv --log -"},
	"acls export":  {"- --to jsonl -o old", "- --to jsonl -o new", withConfig + " --to jsonl -o old"},
	"acls fold":    {"- --to jsonl"},
	"acls import":  {"- --yes --bootstrap-server 127.0.0.1:1"},
	"acls lint":    {"-", "acls.csv --log -", "acls.csv --properties /dev/stdin"},
	"acls matrix":  {"- --report old.html"},
	"acls suggest": {"--log -"},
	"bench":        nil,
	"broker":       {"--properties /dev/stdin"},
	"check":        {"/dev/stdin", "lab.yaml " + withConfig},
	"clients":      nil,
	"clients diff": {withConfig},
	"clients jar":  {"-o /dev/stdout"},
	"clients lint": {withConfig},
	"clients list": {withConfig},
	"clients show": {withConfig},
	"cluster":      nil,
	"cluster show": {withConfig},
	"completion":   nil,
	"configs":      {"--describe --entity-type users " + withConfig, "--alter --broker 1 --add-config-file /dev/stdin --bootstrap-server 127.0.0.1:1"},
	"doctor":       nil,
	"engine":       nil, // its data directory: TestCommandsThatRunUntilInterruptedEndWell
	"fleet":        nil,
	"fleet run":    {"--topic t --connections 1 --brokers 127.0.0.1:1 " + withConfig},
	"fleet worker": {"--topic t " + withConfig},
	"help":         nil,
	"kafka":        nil,
	"kafka agent":  {"-o /dev/stdout"},
	"kafka fetch":  nil, // its download: TestAnInterruptedFetchLeavesNoDirectoryAndNoMaven
	"kafka list":   nil,
	"kafka path":   nil,
	"kernel":       nil,
	"kernel show":  {withConfig},
	"kernel watch": {withConfig},
	"lab":          nil,
	"lab cut":      {"/dev/stdin a b"},
	"lab down":     {"/dev/stdin"},
	"lab exec":     {"/dev/stdin a -- true"},
	"lab graph":    {"/dev/stdin"},
	"lab heal":     {"/dev/stdin a b"},
	"lab init":     {"--acls - -o old --force", "--from-connections - -o old --force", "--properties /dev/stdin --acls acls.csv -o new"},
	"lab inspect":  {"/dev/stdin"},
	"lab kill":     {"/dev/stdin a"},
	"lab link":     {"/dev/stdin a"},
	"lab list":     nil,
	"lab logs":     {"/dev/stdin a --follow"},
	"lab restart":  {"/dev/stdin a"},
	"lab start":    {"/dev/stdin a"},
	"lab stop":     {"/dev/stdin a"},
	"lab up":       {"/dev/stdin"},
	"lab validate": {"/dev/stdin"},
	"limits":       nil,
	"limits show":  {withConfig},
	"limits size":  {"--properties /dev/stdin --report old.html"},
	"limits watch": {withConfig},
	"run":          {"/dev/stdin", "limits --workers t@127.0.0.1:1 --workers-config /dev/stdin"},
	"ui":           {"--snapshot -", withConfig},
	"version":      nil,

	"bench connections": {withConfig + " --save old", "--properties /dev/stdin --save old", "--compare /dev/stdin --report old.html", "--target brokerlab --baseline /dev/stdin --save old --junit /dev/null"},
	"kernel reconcile":  {withConfig},

	"connections":          nil,
	"connections clients":  {"--snapshot -", "--log -"},
	"connections close":    {"--all " + withConfig},
	"connections list":     {"--snapshot -", withConfig},
	"connections record":   {"--lab /dev/stdin --output old"},
	"connections timeline": {"1 " + withConfig},
	"connections watch":    {withConfig},

	"features":                      nil,
	"features describe":             {withConfig},
	"features disable":              {"--feature a " + withConfig},
	"features downgrade":            {"--feature a=1 " + withConfig},
	"features feature-dependencies": nil,
	"features upgrade":              {"--feature a=1 " + withConfig},
	"features version-mapping":      nil,
}

// commandsOfHelp returns the commands below a command, as their help lists them.
func commandsOfHelp(t *testing.T, parent ...string) (commands []string) {
	t.Helper()
	// Completion offers the subcommands that the help lists, each with its description.
	offered := harness.MustRun(t, "", harness.BinaryPath(t), slices.Concat([]string{"__complete", "help"}, parent, []string{""})...)
	for _, m := range regexp.MustCompile(`(?m)^([a-z-]+)\t`).FindAllStringSubmatch(offered, -1) {
		path := append(slices.Clone(parent), m[1])
		commands = append(commands, strings.Join(path, " "))
		if m[1] != "completion" { // one for each shell
			commands = append(commands, commandsOfHelp(t, path...)...)
		}
	}
	return commands
}

func TestEveryCommandOfTheHelpHasARowForInterrupts(t *testing.T) {
	t.Parallel()
	commands := commandsOfHelp(t)
	for _, command := range commands {
		if _, has := waitingArgs[command]; !has {
			t.Errorf("waitingArgs has no row for %q", command)
		}
	}
	for command := range waitingArgs {
		if !slices.Contains(commands, command) {
			t.Errorf("waitingArgs has a row for %q, which the help lacks", command)
		}
	}
}

func TestASignalEndsEveryWaitingCommandAndChangesNoFile(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t) // or the commands of labs refuse before they read
	dir := newInterruptDir(t)
	for _, command := range slices.Sorted(maps.Keys(waitingArgs)) {
		for _, args := range waitingArgs[command] {
			t.Run(command+" "+args, func(t *testing.T) {
				before := filesBelow(t, dir)
				for _, signal := range []syscall.Signal{syscall.SIGINT, syscall.SIGTERM} {
					cmd := exec.Command(harness.BinaryPath(t), strings.Fields(command+" "+args)...)
					cmd.Dir = dir
					cmd.Env = append(os.Environ(), "TMPDIR="+filepath.Join(dir, "tmp"))
					signalWhileWaiting(t, cmd, signal)
					expectEndBy(t, cmd, signal)
					if after := filesBelow(t, dir); !maps.Equal(after, before) {
						t.Fatalf("the files after %v = %.40q, want %.40q", signal, after, before)
					}
				}
			})
		}
	}
}

// newInterruptDir returns a git repository with inputs, earlier outputs and a directory for temporary files.
func newInterruptDir(t *testing.T) string {
	t.Helper()
	harness.NeedProgram(t, "git")
	dir := t.TempDir()
	harness.Must(t, os.Mkdir(filepath.Join(dir, "tmp"), 0o700))
	harness.WriteFile(t, dir, "old", "earlier")
	harness.WriteFile(t, dir, "old.html", "earlier")
	acls := harness.WriteFile(t, dir, "acls.csv", oneACL)
	harness.MustRun(t, "", harness.BinaryPath(t), "lab", "init", "--acls", acls, "-o", filepath.Join(dir, "lab.yaml"))
	harness.MustRun(t, "", "sh", "-ec", `cd "$0"; git init -q; git add .; git -c user.name=a -c user.email=a@example.com commit -qm a`, dir)
	return dir
}

// filesBelow returns the content of each file below dir, and "" for each directory. It leaves out .git.
func filesBelow(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	harness.Must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case name == ".git":
			return fs.SkipDir
		case entry.IsDir():
			files[name] = ""
		default:
			files[name] = harness.ReadFile(t, filepath.Join(dir, name))
		}
		return nil
	}))
	return files
}

// signalWhileWaiting starts cmd and signals it once it has read the first line of its standard input, or has filled
// the pipe of /dev/stdout. Both pipes stay open until cmd has exited.
func signalWhileWaiting(t *testing.T, cmd *exec.Cmd, signal syscall.Signal) {
	t.Helper()
	const smallestPipe = 4096
	reader, writer, err := os.Pipe()
	harness.Must(t, err)
	defer reader.Close()
	defer writer.Close()
	waitsAt := 0 // the bytes in the pipe when the command waits
	if slices.Contains(cmd.Args, "/dev/stdout") {
		cmd.Stdout = writer
		waitsAt, err = unix.FcntlInt(writer.Fd(), unix.F_SETPIPE_SZ, smallestPipe)
	} else {
		cmd.Stdin = reader
		_, err = writer.WriteString("\n")
	}
	harness.Must(t, err)
	hasExited := startWatched(t, cmd)
	kit.Eventually(t, "the command waits", func() bool {
		queued, _ := unix.IoctlGetInt(int(reader.Fd()), unix.TIOCINQ)
		return queued == waitsAt || hasExited()
	})
	_ = cmd.Process.Signal(signal) // if it has exited, its status shows that
	kit.Eventually(t, "the command has exited", hasExited)
}

// startWatched starts cmd with its standard error in a [kit.Log], and kills it when t ends.
func startWatched(t *testing.T, cmd *exec.Cmd) (hasExited func() bool) {
	t.Helper()
	cmd.Stderr = &kit.Log{}
	harness.Must(t, cmd.Start())
	done := make(chan struct{})
	go func() {
		_ = cmd.Wait() // callers read cmd.ProcessState
		close(done)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-done
	})
	return func() bool {
		select {
		case <-done:
			return true
		default:
			return false
		}
	}
}

func expectEndBy(t *testing.T, cmd *exec.Cmd, signal syscall.Signal) {
	t.Helper()
	if status, _ := cmd.ProcessState.Sys().(syscall.WaitStatus); !status.Signaled() || status.Signal() != signal {
		t.Errorf("the command ended with %v, want %v\n%s", cmd.ProcessState, signal, cmd.Stderr)
	}
}
