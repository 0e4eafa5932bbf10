package kafkahome

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/gofrs/flock"

	"github.com/brokerlab/brokerlab/internal/base/interrupt"
)

// ErrAOTCacheBusy is the error of [AOTCache.Make] while another process makes a cache for the same release.
var ErrAOTCacheBusy = errors.New("another process is making the cache")

// IsStored reports whether brokerlab has fetched or unpacked the release. It writes to no other release's directory.
func (h Home) IsStored() bool {
	dir, err := Dir()
	parent := filepath.Dir(h.Folder)
	isBelowDir := err == nil && (parent == dir || parent == filepath.Join(dir, unpackedDir))
	info, err := os.Lstat(h.Folder) // a link leads to somebody's own release
	return isBelowDir && err == nil && info.IsDir()
}

// RecordingOptions returns the options of a broker's JVM that records its run, and writes it to path when it exits.
// That JVM must have no agent.
func RecordingOptions(path string) []string {
	noVariables := func(string) string { return "" }
	return append(Options(noVariables), withAgentModule, "-XX:AOTMode=record", "-XX:AOTConfiguration="+path)
}

// Make makes the cache from the run of a JVM that train starts with [RecordingOptions] and stops. The cache appears
// whole or not at all.
func (c AOTCache) Make(ctx context.Context, train func(ctx context.Context, recording string) error) (err error) {
	lock := flock.New(filepath.Join(c.Home.Folder, "libs"), flock.SetFlag(os.O_RDONLY))
	isLocked, err := lock.TryLock()
	switch {
	case err != nil:
		return err
	case !isLocked:
		return ErrAOTCacheBusy
	}
	ctx, release := interrupt.PostponeContext(ctx) // until the JVMs have exited and the directory is removed
	defer release()
	defer func() { err = errors.Join(err, lock.Close()) }()
	c.Home.removeOldAOTFiles()
	temp, err := createTempDir(c.Home.Folder)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	recording, made := filepath.Join(temp, "recording"), filepath.Join(temp, "cache")
	err = train(ctx, recording)
	if err != nil {
		return err
	}
	// Only a JVM with G1 can store the objects that linked classes need. The machine code of adapters depends on the CPU.
	assemble := c.Home.JavaWith([]string{
		"-XX:+UseG1GC", "-Xmx512m", "-XX:-UsePerfData", "-XX:+UnlockDiagnosticVMOptions", "-XX:-AOTAdapterCaching",
		withAgentModule, "-XX:AOTMode=create", "-XX:AOTConfiguration=" + recording, "-XX:AOTCache=" + made,
	}, Server)
	assemble[0] = c.java
	if err = runTool(ctx, assemble); err != nil {
		return fmt.Errorf("assemble the cache: %w", err)
	}
	return c.install(made)
}

// install renames a new cache into place, once it is on the disk and belongs to the owner of the jars.
func (c AOTCache) install(made string) error {
	file, err := os.Open(made)
	if err != nil {
		return err
	}
	const anyGroup = -1
	err = errors.Join(file.Chmod(0o644), file.Chown(c.owner, anyGroup), file.Sync(), file.Close())
	if err != nil {
		return err
	}
	path, err := c.pathFor(made)
	if err != nil {
		return err
	}
	for _, obsolete := range filesWithPrefix(c.Stem + ".") {
		err = errors.Join(err, os.Remove(obsolete))
	}
	return errors.Join(err, os.Rename(made, path))
}

// removeOldAOTFiles removes what a killed training has left, and all but the newest files of caches. Those of an earlier
// Java cannot be told from those of another one. The caller holds the lock.
func (h Home) removeOldAOTFiles() {
	const kept = 3
	modified := func(path string) (t time.Time) {
		if info, err := os.Lstat(path); err == nil {
			t = info.ModTime()
		}
		return t
	}
	caches := filesWithPrefix(filepath.Join(h.Folder, aotPrefix))
	slices.SortFunc(caches, func(a, b string) int { return modified(b).Compare(modified(a)) })
	for _, path := range slices.Concat(caches[min(kept, len(caches)):], filesWithPrefix(filepath.Join(h.Folder, tempPrefix))) {
		_ = os.RemoveAll(path) // it only takes space
	}
}
