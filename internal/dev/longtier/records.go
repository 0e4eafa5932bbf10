package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	recordsDir  = "build/test-long/passed" // a record holds the events of a pass; its name is a hash of the inputs
	failuresDir = "build/test-long/failed" // for each check that has failed and not passed since, its seed
	eventsDir   = "build/test-long/events" // the output of `go test -json` for each part of the last run
)

// describeMachine returns the settings that change how tests are built, and those for which tests may be skipped.
func describeMachine(ctx context.Context, asRoot string) (string, error) {
	settings, errGo := output(ctx, goProgram(), "env", "GOVERSION", "GOFLAGS", "CGO_ENABLED")
	kernel, errKernel := output(ctx, asRoot, "bash", "-c", "uname -rm; ulimit -Hn")
	return settings + kernel, errors.Join(errGo, errKernel)
}

// recordOf returns the file that records a pass of c with these files, this machine and the present variables.
func recordOf(c *check, files snapshot, machine string) string {
	inputs := []string{c.String(), files.filesOf(c), machine}
	for _, variable := range slices.Sorted(slices.Values(os.Environ())) {
		scalesFuzzing := c.group() == "fuzz" && strings.HasPrefix(variable, "FUZZ")
		if scalesFuzzing || strings.HasPrefix(variable, "BROKERLAB_") {
			inputs = append(inputs, variable)
		}
	}
	return filepath.Join(recordsDir, hash(append(inputs, c.testCode...)...))
}

// seedsDir returns the directory with the records of a check's seeds, which have the names of their subtests.
func seedsDir(c *check) string { return c.record + ".seeds" }

// recordedSeeds returns the records of a check's seeds. It returns none if the count is not the long tier's: a larger
// count asserts a share, which needs all seeds in one run.
func recordedSeeds(c *check) []string {
	if c.record == "" || os.Getenv("BROKERLAB_SIZES")+os.Getenv("BROKERLAB_SOAK") != "" {
		return nil
	}
	files, _ := filepath.Glob(filepath.Join(seedsDir(c), "seed*")) // the pattern is valid
	return files
}

// forget removes the records of a check and of its seeds.
func forget(c *check) error {
	if c.record == "" {
		return nil
	}
	return errors.Join(os.RemoveAll(c.record), os.RemoveAll(seedsDir(c)))
}

func failureOf(c *check) string { return filepath.Join(failuresDir, hash(c.String())) }

// noteFailure stores that c has failed with this seed, for the order and the seed of later runs. Only a pass with the
// same seed undoes that.
func noteFailure(c *check, seed string) error {
	if c.outcome == failed {
		return writeFile(failureOf(c), []byte(seed))
	}
	if c.outcome == passed && failedSeed([]*check{c}) == seed {
		return os.RemoveAll(failureOf(c))
	}
	return nil
}

// failedSeed returns the seed with which a check has failed, or "". A run keeps that seed although the product has
// changed, because other cases could pass while the fault is still there.
func failedSeed(checks []*check) string {
	for _, c := range checks {
		if seed, err := os.ReadFile(failureOf(c)); err == nil {
			return string(seed)
		}
	}
	return ""
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

// writeFile creates the file's directory. An interruption leaves the whole file or none.
func writeFile(name string, data []byte) error {
	dir := filepath.Dir(name)
	partial := filepath.Join(dir, ".partial")
	err := os.MkdirAll(dir, 0o750)
	if err == nil {
		err = os.WriteFile(partial, data, 0o600)
	}
	if err == nil {
		err = os.Rename(partial, name)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}
