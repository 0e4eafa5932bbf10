package datadir

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"

	"github.com/gofrs/flock"
	"golang.org/x/sys/unix"
)

// Files of a data directory. Those named engine.* are brokerlab's, the others are kfake's.
const (
	lockFile        = "engine.lock"
	cleanFile       = "engine.clean" // exists from a clean stop until the next start
	startsFile      = "engine.log_starts.json"
	transactionsDir = "engine.transactions"
	metaFile        = "meta.json"
	topicsFile      = "topics.json"
	windowsFile     = "seq_windows.json"
	configsFile     = "broker_configs.json"
	sessionFile     = "session_state.json"
	pidsFile        = "pids.log"
	groupsFile      = "groups.log"
	snapshotFile    = "snapshot.json"
	segmentSuffix   = ".dat"
	indexSuffix     = ".idx"
)

// Dir is a locked data directory. A nil Dir is that of an engine in memory.
type Dir struct {
	// Windows are the last batches of each producer. The caller may take them over.
	Windows []*Window
	// Starts are the log start offsets. The caller applies them once kfake has loaded the directory.
	Starts *Starts
	// Transactions is the journal of transactions in progress.
	Transactions *Transactions

	path string
	lock *flock.Flock
}

// Open locks a directory that has passed [CheckVersion] and makes it ready for kfake. It changes nothing in one of another
// cluster. With durable, the journal of transactions survives a power failure.
func Open(path, clusterID string, durable bool, log *slog.Logger) (*Dir, error) {
	if err := os.MkdirAll(path, 0o750); err != nil {
		return nil, fmt.Errorf("create data directory: %w", err)
	}
	lock, err := Lock(filepath.Join(path, lockFile))
	if err != nil {
		return nil, fmt.Errorf("lock data directory %s: %w", path, err)
	}
	d := &Dir{path: path, lock: lock}
	if err = checkCluster(path, clusterID); err != nil {
		return nil, errors.Join(err, d.Release())
	}
	RemoveLeftovers(path)
	if err = d.prepare(durable, log); err != nil {
		return nil, errors.Join(fmt.Errorf("recover data directory %s: %w", path, err), d.Release())
	}
	return d, nil
}

func (d *Dir) file(name string) string { return filepath.Join(d.path, name) }

// checkCluster refuses a directory that holds another cluster's data.
func checkCluster(path, clusterID string) error {
	meta := struct {
		ClusterID string `json:"cluster_id"`
	}{clusterID}
	if err := ReadJSON(filepath.Join(path, metaFile), &meta); err != nil {
		return fmt.Errorf("read cluster id: %w", err)
	}
	if meta.ClusterID != clusterID {
		return fmt.Errorf("data directory %s belongs to cluster %q, but this broker belongs to %q", path, meta.ClusterID, clusterID)
	}
	return nil
}

// prepare reads what was saved, and repairs it if the last stop was not clean.
func (d *Dir) prepare(durable bool, log *slog.Logger) error {
	partitions, err := d.read(durable)
	if err != nil {
		return err
	}
	_, unmarked := os.Stat(d.file(cleanFile))
	// With its saved configs, kfake would keep properties that were removed from the broker's.
	if failed := errors.Join(remove(d.file(cleanFile)), remove(d.file(configsFile))); failed != nil {
		return failed
	}
	if unmarked == nil && !slices.ContainsFunc(partitions, (*partition).changed) {
		d.Windows, err = readWindows(d.path)
		err = errors.Join(err, d.Transactions.forgetCommits(), appendEntries(d.file(groupsFile), nil), appendEntries(d.file(pidsFile), nil))
	} else {
		err = d.repair(partitions, log)
	}
	if err != nil {
		return err
	}
	for _, p := range partitions {
		if err := p.save(d.Starts.All()[p.id], log); err != nil {
			return fmt.Errorf("partition %s-%d: %w", p.topic, p.id.Partition, err)
		}
	}
	return nil
}

// read loads the log start offsets and the journal, and returns the partitions.
func (d *Dir) read(durable bool) (partitions []*partition, err error) {
	if d.Starts, err = readStarts(d.file(startsFile)); err != nil {
		return nil, err
	}
	if d.Transactions, err = readTransactions(d.file(transactionsDir), durable); err != nil {
		return nil, err
	}
	if partitions, err = readPartitions(d.path); err != nil {
		return nil, err
	}
	return partitions, d.keepStarts(partitions)
}

// keepStarts takes over the log start offsets of the snapshots, before those are rewritten.
func (d *Dir) keepStarts(partitions []*partition) error {
	var starts []Start
	topics := map[[16]byte]bool{}
	for _, p := range partitions {
		topics[p.id.Topic] = true
		// An outdated snapshot may predate a release that reset the offsets: its start would delete newer records.
		if !p.changed() {
			starts = append(starts, Start{p.id, p.state.LogStartOffset, p.state.Epoch})
		}
		if len(p.segments) > 0 {
			starts = append(starts, Start{p.id, p.segments[0].Base, p.state.Epoch})
		}
	}
	return d.Starts.Raise(starts, func(topic [16]byte) bool { return topics[topic] })
}

// MarkClean records that kfake has saved everything.
func (d *Dir) MarkClean() error {
	if d == nil {
		return nil
	}
	if err := os.WriteFile(d.file(cleanFile), nil, 0o600); err != nil {
		return fmt.Errorf("mark data directory: %w", err)
	}
	return nil
}

// Release unlocks the directory.
func (d *Dir) Release() error {
	if d == nil {
		return nil
	}
	return d.lock.Unlock()
}

// Disk tells the directory and the size of its disk, -1 when that is not known.
func (d *Dir) Disk() (path string, total, usable int64) {
	if d == nil {
		return "memory", -1, -1
	}
	var s unix.Statfs_t
	if err := unix.Statfs(d.path, &s); err != nil {
		return d.path, -1, -1
	}
	return d.path, int64(s.Blocks) * s.Bsize, int64(s.Bavail) * s.Bsize
}
