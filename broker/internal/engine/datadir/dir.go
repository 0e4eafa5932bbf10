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

// Dir is a locked data directory. An engine that keeps everything in memory has a nil Dir.
type Dir struct {
	// Windows holds the last batches of each producer in each partition. The caller may take ownership of them.
	Windows []*Window
	// Starts are the log start offsets. The caller applies them once kfake has loaded the directory.
	Starts *Starts
	// Transactions is the journal of transactions in progress.
	Transactions *Transactions

	path string
	lock *flock.Flock
}

// Open locks a directory that has passed [CheckVersion] and prepares it for kfake. If the directory belongs to another
// cluster, Open fails and changes no data. With durable, the transaction journal is synced, so it survives a power
// failure.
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
	RemoveTempFiles(path)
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
		return fmt.Errorf("data directory %s belongs to cluster %q, but this broker belongs to %q",
			path, meta.ClusterID, clusterID)
	}
	return nil
}

// prepare reads the saved state, and repairs it if the last shutdown was not clean.
func (d *Dir) prepare(durable bool, log *slog.Logger) error {
	partitions, err := d.read(durable)
	if err != nil {
		return err
	}
	_, statErr := os.Stat(d.file(cleanFile))
	// kfake's saved configs are removed, or it would keep properties that were since removed from the broker's
	// configuration.
	if removeErr := errors.Join(removeIfExists(d.file(cleanFile)), removeIfExists(d.file(configsFile))); removeErr != nil {
		return removeErr
	}
	if statErr == nil && !slices.ContainsFunc(partitions, (*partition).changedSinceSnapshot) {
		d.Windows, err = readWindows(d.path)
		err = errors.Join(err, d.Transactions.forgetCommits(), appendEntries(d.file(groupsFile), nil),
			appendEntries(d.file(pidsFile), nil))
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
	return partitions, d.adoptSnapshotStarts(partitions)
}

// adoptSnapshotStarts copies the log start offsets from the snapshots and segments into d.Starts, before the snapshots
// are rewritten.
func (d *Dir) adoptSnapshotStarts(partitions []*partition) error {
	var starts []Start
	topics := map[[16]byte]bool{}
	for _, p := range partitions {
		topics[p.id.Topic] = true
		// An outdated snapshot may have been written before an earlier release reset the partition's offsets. Its start
		// offset would then delete newer records.
		if !p.changedSinceSnapshot() {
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

// Disk returns the directory's path and the total and usable bytes of its file system. Unknown sizes are -1.
func (d *Dir) Disk() (path string, total, usable int64) {
	if d == nil {
		return "memory", -1, -1
	}
	var stat unix.Statfs_t
	if err := unix.Statfs(d.path, &stat); err != nil {
		return d.path, -1, -1
	}
	return d.path, int64(stat.Blocks) * stat.Bsize, int64(stat.Bavail) * stat.Bsize
}
