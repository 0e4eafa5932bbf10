package gitbase

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// repository is a git repository with a work tree.
type repository struct {
	top string // the root of the work tree, without links
}

// revision is one tree of a repository.
type revision struct {
	repository

	tree    string          // object ID
	changed map[string]bool // see [revision.changedPaths]
}

// findRepository looks for .git at and above path. git's own search would also accept a committed directory that looks
// like a bare repository, and so let the change under review supply its own base.
func findRepository(path string) (repository, error) {
	for top := path; ; top = filepath.Dir(top) {
		if hasRepository(top) {
			return repository{top}, nil
		}
		if top == filepath.Dir(top) {
			return repository{}, fmt.Errorf("%s is not in a git repository", path)
		}
	}
}

func hasRepository(directory string) bool {
	_, err := os.Stat(filepath.Join(directory, ".git"))
	return err == nil
}

func (r repository) revision(ctx context.Context, ref string) (revision, error) {
	id, err := r.objectID(ctx, ref)
	if err != nil {
		return revision{}, err
	}
	// A tree such as HEAD:kafka is not a root, and ^HEAD gives an ID with a caret.
	tree, err := r.objectID(ctx, id+"^{commit}^{tree}")
	if errors.Is(err, errUnknown) || strings.HasPrefix(id, "^") {
		return revision{}, r.unknown(ref)
	}
	return revision{repository: r, tree: tree}, err
}

var errUnknown = errors.New("unknown git revision")

func (r repository) unknown(ref string) error {
	return fmt.Errorf("%w %q in %s: name a commit, branch or tag. A shallow clone may lack it: "+
		"fetch it, or raise fetch-depth of actions/checkout", errUnknown, ref, r.top)
}

func (r repository) objectID(ctx context.Context, ref string) (string, error) {
	id, err := r.output(ctx, "rev-parse", "--verify", "--quiet", ref)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 1 {
		return "", r.unknown(ref)
	}
	return strings.TrimSpace(id), err
}

func (r repository) output(ctx context.Context, args ...string) (string, error) {
	var text strings.Builder
	err := r.run(ctx, args, "", func(out *bufio.Reader) error {
		_, err := out.WriteTo(&text)
		return err
	})
	return text.String(), err
}

// records calls each with every NUL-terminated record that git prints.
func (r repository) records(ctx context.Context, args []string, each func(record string) error) error {
	return r.run(ctx, args, "", func(out *bufio.Reader) error {
		for {
			record, err := out.ReadString(0)
			if errors.Is(err, io.EOF) {
				return nil
			}
			if err != nil {
				return err
			}
			if err := each(strings.TrimSuffix(record, "\x00")); err != nil {
				return err
			}
		}
	})
}

// run runs git in the repository with input on its standard input, and passes its standard output to the read function.
// It kills git as soon as that function fails.
func (r repository) run(ctx context.Context, args []string, input string, read func(*bufio.Reader) error) error {
	gitCtx, stop := context.WithCancel(ctx)
	defer stop()
	options := []string{"-C", r.top, "-c", "core.fsmonitor=", "--literal-pathspecs", "--no-replace-objects"}
	var stderr strings.Builder
	cmd := exec.CommandContext(gitCtx, "git", slices.Concat(options, args)...) //nolint:gosec // callers never pass user input where git would take it for an option
	cmd.Env = r.environment()
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	err = cmd.Start()
	if errors.Is(err, exec.ErrNotFound) {
		return fmt.Errorf("install git to compare with a revision: %w", err)
	}
	if err != nil {
		return fmt.Errorf("start git: %w", err)
	}
	readErr := read(bufio.NewReader(out))
	if readErr != nil {
		stop()
	}
	waitErr := cmd.Wait()
	err = cmp.Or(ctx.Err(), readErr, waitErr)
	message := strings.TrimSpace(stderr.String())
	switch {
	case err == nil || message == "":
		return err
	case strings.Contains(message, "promisor remote"):
		return errNotFetched
	}
	return fmt.Errorf("git %s: %w: %s", args[0], err, message)
}

// environment leaves out variables such as GIT_DIR, which select another repository when brokerlab runs in a hook.
// It keeps the configuration, which has safe.directory and the user's ignore file.
func (r repository) environment() []string {
	kept := slices.DeleteFunc(os.Environ(), func(variable string) bool {
		return strings.HasPrefix(variable, "GIT_") && !strings.HasPrefix(variable, "GIT_CONFIG_")
	})
	return append(kept,
		"GIT_CEILING_DIRECTORIES="+filepath.Dir(r.top),
		"GIT_NO_LAZY_FETCH=1",
		"GIT_ALLOW_PROTOCOL=", // for versions of git without GIT_NO_LAZY_FETCH
		"LC_ALL=C",
	)
}
