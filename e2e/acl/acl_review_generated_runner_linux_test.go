package acl

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// emptyGitDirectory is what git init would write. Writing it saves a process for each repository.
var emptyGitDirectory = repoTree{
	".git/HEAD":         {text: "ref: refs/heads/main\n"},
	".git/objects/.dir": {text: "\n"},
	".git/refs/.dir":    {text: "\n"},
	".git/config": {text: "[core]\nrepositoryformatversion = 0\nfilemode = true\nfsync = none\n" +
		"[user]\nname = test\nemail = test@example.com\n[maintenance]\nauto = false\n"},
}

// reviewResult is how one run of acls diff ended.
type reviewResult struct {
	args   []string
	code   int
	output string
}

// reviewRunner reviews the changes of one case, one after the other, in one repository.
type reviewRunner struct {
	binary  string
	dir     string // holds the repository as new, the copy of its base as old, and the log
	c       reviewCase
	current repoTree // what new holds
	amend   bool     // the last commit is an earlier change
}

func runReviewCase(ctx context.Context, binary, dir string, c reviewCase) (harmful, twin reviewResult, err error) {
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	r := &reviewRunner{binary: binary, dir: dir, c: c}
	err = r.writeBase(ctx)
	if err != nil {
		return harmful, twin, err
	}
	if harmful, err = r.review(ctx, c.harmful); err != nil {
		return harmful, twin, err
	}
	twin, err = r.review(ctx, c.twin)
	return harmful, twin, err
}

func (r *reviewRunner) workTree() string { return filepath.Join(r.dir, "new") }

func (r *reviewRunner) writeBase(ctx context.Context) error {
	r.current = r.c.repo.files
	if err := r.current.checkOut(r.workTree(), nil); err != nil {
		return err
	}
	if r.c.form == inTwoCopies {
		return r.current.checkOut(filepath.Join(r.dir, "old"), nil)
	}
	if err := emptyGitDirectory.checkOut(r.workTree(), nil); err != nil {
		return err
	}
	return r.git(ctx, "add -A", "commit -qm base")
}

func (r *reviewRunner) review(ctx context.Context, change reviewedChange) (reviewResult, error) {
	if err := change.files.checkOut(r.workTree(), r.current); err != nil {
		return reviewResult{}, err
	}
	r.current = change.files

	reviewed := r.c.repo.reviewed
	dir := r.workTree()
	args := []string{"acls", "diff", "--base", "HEAD", reviewed}
	var gitCommands []string
	switch r.c.form {
	case inWorkTree:
	case inIndex:
		gitCommands = []string{"add -A"}
	case inCommit:
		gitCommands = []string{"add -A", "commit -qm change"}
		if r.amend {
			gitCommands[1] += " --amend"
		}
		r.amend = true
		args = []string{"acls", "diff", "--base", "HEAD~1", reviewed}
	case inTwoCopies:
		dir = r.dir
		args = []string{"acls", "diff", path.Join("old", reviewed), path.Join("new", reviewed)}
	}
	if err := r.git(ctx, gitCommands...); err != nil {
		return reviewResult{}, err
	}
	if change.log != "" {
		log := filepath.Join(r.dir, "kafka-authorizer.log")
		if err := os.WriteFile(log, []byte(change.log), 0o600); err != nil {
			return reviewResult{}, err
		}
		args = append(args, "--log", log)
	}
	return runWithoutGitConfig(ctx, dir, r.binary, args)
}

func (r *reviewRunner) git(ctx context.Context, commands ...string) error {
	for _, command := range commands {
		got, err := runWithoutGitConfig(ctx, r.workTree(), "git", strings.Fields(command))
		if err != nil {
			return err
		}
		if got.code != 0 {
			return fmt.Errorf("git %s: exit %d: %s", command, got.code, got.output)
		}
	}
	return nil
}

// runWithoutGitConfig runs a program that the user's git configuration and variables must not affect.
func runWithoutGitConfig(ctx context.Context, dir, program string, args []string) (reviewResult, error) {
	ctx, cancel := context.WithTimeout(ctx, kit.Timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "TMPDIR=" + os.TempDir(), "GIT_CONFIG_NOSYSTEM=1"}
	cmd.Env = append(cmd.Env, "GOGC=off", "GOMEMLIMIT=256MiB") // for a cheaper start
	output, err := cmd.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited {
		return reviewResult{}, fmt.Errorf("run %s: %w", program, err)
	}
	return reviewResult{args: args, code: cmd.ProcessState.ExitCode(), output: string(output)}, nil
}
