package broker

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/gofrs/flock"

	"github.com/brokerlab/brokerlab/broker/internal/engine/datadir"
	"github.com/brokerlab/brokerlab/broker/internal/metadata"
)

// dataDir is a log directory that this process has locked. A nil *dataDir means that data is kept in memory.
type dataDir struct {
	path      string
	lock      *flock.Flock
	clusterID string
}

// metaFile is the name of the file that stores the cluster ID and node ID that a log directory belongs to, as in Kafka.
const metaFile = "meta.properties"

// openDataDir creates a log directory if necessary, locks it, removes leftover temporary files, and checks that the
// directory belongs to the given cluster and node. It refuses a directory that another program or a later release of
// brokerlab wrote. If clusterID is empty, the ID stored in the directory is used, or a new one is generated.
func openDataDir(path, clusterID string, nodeID int32) (*dataDir, error) {
	if err := checkVersions(path); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(path, 0o750); err != nil {
		return nil, fmt.Errorf("create log directory: %w", err)
	}
	if err := checkNoForeignFiles(path); err != nil {
		return nil, err
	}
	lock, err := datadir.Lock(filepath.Join(path, ".lock"))
	if err != nil {
		return nil, fmt.Errorf("lock log directory %s: %w", path, err)
	}
	datadir.RemoveTempFiles(path)
	d := &dataDir{path: path, lock: lock, clusterID: clusterID}
	if err := d.readOrCreateMeta(nodeID); err != nil {
		return nil, errors.Join(err, d.unlock())
	}
	return d, nil
}

// checkDataIsInFirst returns an error if the first of several log directories is new and a later one is not. Kafka
// would find the data there, but this broker would start without its topics and ACLs.
func checkDataIsInFirst(dirs []string) error {
	hasData := func(dir string) bool {
		_, err := os.Stat(filepath.Join(dir, metaFile))
		return err == nil
	}
	if i := slices.IndexFunc(dirs, hasData); i > 0 {
		return fmt.Errorf("only the first of log.dirs is used, but the data is in %s: list that directory first", dirs[i])
	}
	return nil
}

// checkVersions returns an error if a later release of brokerlab wrote the directory. It runs before anything in the
// directory is changed.
func checkVersions(path string) error {
	file := filepath.Join(path, metaFile)
	// A read error is ignored here, because readOrCreateMeta handles it later. Version 0 passes too: Kafka's ZooKeeper
	// mode writes it, and checkNoForeignFiles has a better message for a Kafka directory.
	if stored, _ := readMeta(file); !slices.Contains([]string{"", "0", "1"}, stored["version"]) {
		return fmt.Errorf("%s has version %q, but this release of brokerlab reads only version 1: use the release that wrote it; nothing was changed",
			file, stored["version"])
	}
	dataErr := datadir.CheckVersion(filepath.Join(path, "data"))
	metadataErr := datadir.CheckVersion(filepath.Join(path, "metadata"))
	return cmp.Or(dataErr, metadataErr)
}

// readMeta parses the key=value lines of a meta.properties file, skipping comments.
func readMeta(file string) (map[string]string, error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", metaFile, err)
	}
	stored := map[string]string{}
	for line := range strings.Lines(string(text)) {
		if key, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok && !strings.HasPrefix(key, "#") {
			stored[key] = value
		}
	}
	return stored, nil
}

// checkNoForeignFiles returns an error if the directory contains an entry, other than lost+found, whose name brokerlab
// does not use. This mainly protects the log directory of an Apache Kafka broker, whose meta.properties has the same
// format as brokerlab's.
func checkNoForeignFiles(path string) error {
	entries, err := os.ReadDir(path)
	if err != nil {
		return fmt.Errorf("read log directory: %w", err)
	}
	for _, e := range entries {
		switch e.Name() {
		case metaFile, metaFile + ".tmp", ".lock", "data", "metadata", policyDir, "lost+found":
		default:
			if target, ok := datadir.TempFileTarget(e.Name()); ok && target == metaFile {
				continue
			}
			return fmt.Errorf("log directory %s contains %s, which brokerlab did not create (is this a Kafka directory?): set log.dirs to a "+
				"directory of its own",
				path, strconv.Quote(e.Name()))
		}
	}
	return nil
}

// readOrCreateMeta checks the IDs in meta.properties against nodeID and d.clusterID, or creates the file if it is
// missing. An empty d.clusterID is not checked, but set to the stored or a generated ID.
func (d *dataDir) readOrCreateMeta(nodeID int32) error {
	file := filepath.Join(d.path, metaFile)
	stored, err := readMeta(file)
	if errors.Is(err, fs.ErrNotExist) {
		if d.clusterID == "" {
			d.clusterID = metadata.RandomUUID()
		}
		return datadir.WriteFile(file, fmt.Appendf(nil, "#\nversion=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n",
			d.clusterID, nodeID, metadata.RandomUUID()))
	}
	if err != nil {
		return err
	}
	if id := stored["cluster.id"]; d.clusterID != "" && d.clusterID != id {
		return fmt.Errorf("invalid cluster.id in %s: expected %s, but read %s", file, d.clusterID, id)
	}
	if id := stored["node.id"]; id != strconv.Itoa(int(nodeID)) {
		return fmt.Errorf("stored node id %s doesn't match node id %d in %s", id, nodeID, file)
	}
	if stored["cluster.id"] == "" {
		return fmt.Errorf("%s has no cluster.id", file)
	}
	d.clusterID = stored["cluster.id"]
	return nil
}

// subdir returns the path of a subdirectory, or "" if d is nil.
func (d *dataDir) subdir(name string) string {
	if d == nil {
		return ""
	}
	return filepath.Join(d.path, name)
}

// unlock releases the directory's lock, so that another process can use it.
func (d *dataDir) unlock() error {
	if d == nil {
		return nil
	}
	return d.lock.Unlock()
}
