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
	lockFile          = "engine.lock"
	cleanFile         = "engine.clean" // exists from a clean stop until the next start
	startsFile        = "engine.log_starts.json"
	transactionsDir   = "engine.transactions"
	deletedGroupsFile = "engine.deleted_groups.log"
	shareStartsFile   = "engine.share_starts.log"
	metaFile          = "meta.json"
	topicsFile        = "topics.json"
	windowsFile       = "seq_windows.json"
	configsFile       = "broker_configs.json"
	sessionFile       = "session_state.json"
	pidsFile          = "pids.log"
	groupsFile        = "groups.log"
	snapshotFile      = "snapshot.json"
	segmentSuffix     = ".dat"
	indexSuffix       = ".idx"
)

// GroupConfigsFile is the file in which the engine saves the configs of groups.
const GroupConfigsFile = "engine.group_configs.json"

// Dir is a locked data directory. An engine that keeps everything in memory has a nil Dir.
type Dir struct {
	// Windows holds the last batches of each producer in each partition. The caller may take ownership of them.
	Windows []*Window
	// Starts are the log start offsets. The caller applies them once kfake has loaded the directory.
	Starts *Starts
	// Transactions is the journal of transactions in progress.
	Transactions *Transactions
	// DeletedGroups and ShareStarts hold the state of groups that kfake saves only at a clean stop.
	DeletedGroups *DeletedGroups
	ShareStarts   *ShareStarts

	path string
	lock *flock.Flock
}

// Open locks a data directory, which it creates if necessary, and prepares it for kfake: after an unclean stop it
// repairs the files. The directory must have passed [CheckVersion]. If it belongs to another cluster, Open fails and
// changes no data. If durable is set, every write to the journals of transactions and groups is synced, so that it
// survives a power failure.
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
	}{clusterID} // a directory without the file keeps this value, and so passes
	if err := ReadJSON(filepath.Join(path, metaFile), &meta); err != nil {
		return fmt.Errorf("read cluster id: %w", err)
	}
	if meta.ClusterID != clusterID {
		return fmt.Errorf("data directory %s belongs to cluster %q, but this broker belongs to %q",
			path, meta.ClusterID, clusterID)
	}
	return nil
}

// prepare reads the saved state and drops the damaged entries of the state logs. It repairs the files if the last stop
// was not clean or a partition has changed since its snapshot. It then brings each partition's snapshot up to date. It
// also removes the marker of a clean stop, kfake's saved broker configs and the list of deleted groups, and restores
// the start offsets of share groups. Finally it shortens the strings that kfake could not send.
func (d *Dir) prepare(durable bool, log *slog.Logger) error {
	partitions, err := d.read(durable)
	if err != nil {
		return err
	}
	err = d.dropDamagedEntries(log)
	if err != nil {
		return err
	}
	_, cleanFileErr := os.Stat(d.file(cleanFile))
	// kfake's saved configs are removed because kfake would otherwise keep properties that the broker's configuration
	// no longer has.
	removeErr := errors.Join(removeIfExists(d.file(cleanFile)), removeIfExists(d.file(configsFile)))
	if removeErr != nil {
		return removeErr
	}
	if cleanFileErr == nil && !slices.ContainsFunc(partitions, (*partition).changedSinceSnapshot) {
		d.Windows, err = readWindows(d.path)
		err = errors.Join(err, d.Transactions.forgetCommits())
	} else {
		err = d.repair(partitions, log)
	}
	if err != nil {
		return err
	}
	for _, p := range partitions {
		err = p.save(d.Starts.All()[p.id], log)
		if err != nil {
			return fmt.Errorf("partition %s-%d: %w", p.topic, p.id.Partition, err)
		}
	}
	d.DeletedGroups = &DeletedGroups{
		log: mapLog{path: d.file(deletedGroupsFile), durable: durable}, millis: map[string]int64{},
	}
	err = errors.Join(removeIfExists(d.file(deletedGroupsFile)), d.readShareStarts(partitions, durable))
	if err != nil {
		return err
	}
	return d.shortenLongStrings(log)
}

// read loads the log start offsets and the transaction journal, and returns the partitions. It also raises and saves
// the log start offsets with [Dir.adoptSnapshotStarts].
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

// adoptSnapshotStarts raises each log start offset in d.Starts to at least the start offset in the partition's snapshot
// and the base offset of the partition's first segment, and saves the result. It must run before the snapshots are
// rewritten.
func (d *Dir) adoptSnapshotStarts(partitions []*partition) error {
	var starts []Start
	topics := map[[16]byte]bool{}
	for _, p := range partitions {
		topics[p.id.Topic] = true
		// Use only a snapshot that is up to date. An earlier release of brokerlab could reset a partition's offsets
		// after a snapshot was written, and that snapshot's start offset would then delete newer records.
		if !p.changedSinceSnapshot() {
			starts = append(starts, Start{p.id, p.state.LogStartOffset, p.state.Epoch})
		}
		if len(p.segments) > 0 {
			starts = append(starts, Start{p.id, p.segments[0].Base, p.state.Epoch})
		}
	}
	return d.Starts.Raise(starts, func(topic [16]byte) bool { return topics[topic] })
}

// MarkClean records that kfake has saved everything, so that the next [Open] needs no repair. It does nothing on a nil
// Dir.
func (d *Dir) MarkClean() error {
	if d == nil {
		return nil
	}
	if err := os.WriteFile(d.file(cleanFile), nil, 0o600); err != nil {
		return fmt.Errorf("mark data directory: %w", err)
	}
	return nil
}

// Release unlocks the directory. It does nothing on a nil Dir.
func (d *Dir) Release() error {
	if d == nil {
		return nil
	}
	return d.lock.Unlock()
}

// Disk returns the directory's path and the total and usable bytes of its file system. Unknown sizes are -1. For a nil
// Dir, the path is "memory".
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
