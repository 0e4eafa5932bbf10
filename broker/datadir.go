package broker

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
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
)

// dataDir is a log directory that this process alone uses. A nil one is memory.
type dataDir struct {
	path    string
	lock    *flock.Flock
	cluster string
}

// metaFile is where Kafka keeps whose directory it is, too.
const metaFile = "meta.properties"

// openDataDir locks a directory and makes sure that it belongs to the cluster and the broker. cluster
// may be empty: then it is what the directory says, or a new one.
func openDataDir(path, cluster string, node int32) (*dataDir, error) {
	if err := checkVersions(path); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(path, 0o750); err != nil {
		return nil, fmt.Errorf("create log directory: %w", err)
	}
	if err := onlyOurs(path); err != nil {
		return nil, err
	}
	lock, err := datadir.Lock(filepath.Join(path, ".lock"))
	if err != nil {
		return nil, fmt.Errorf("lock log directory %s: %w", path, err)
	}
	datadir.RemoveLeftovers(path)
	d := &dataDir{path: path, lock: lock, cluster: cluster}
	if err := d.claim(node); err != nil {
		return nil, errors.Join(err, d.release())
	}
	return d, nil
}

// checkVersions refuses a directory that a later release wrote, before anything in it is changed.
func checkVersions(path string) error {
	file := filepath.Join(path, metaFile)
	// An unreadable file is reported by claim. Kafka's ZooKeeper mode writes version 0, which onlyOurs explains better.
	if stored, _ := readMeta(file); !slices.Contains([]string{"", "0", "1"}, stored["version"]) {
		return fmt.Errorf("%s has version %q, but this release of brokerlab reads only version 1: use the release that wrote it; nothing was changed",
			file, stored["version"])
	}
	return cmp.Or(datadir.CheckVersion(filepath.Join(path, "data")), datadir.CheckVersion(filepath.Join(path, "metadata")))
}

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

// onlyOurs refuses a directory that holds anything which no broker of ours has made, above all the one of a real Kafka:
// its meta.properties looks like ours.
func onlyOurs(path string) error {
	entries, err := os.ReadDir(path)
	if err != nil {
		return fmt.Errorf("read log directory: %w", err)
	}
	for _, e := range entries {
		switch e.Name() {
		case metaFile, metaFile + ".tmp", ".lock", "data", "metadata", policyDir, "lost+found":
		default:
			if target, ok := datadir.Leftover(e.Name()); ok && target == metaFile {
				continue
			}
			return fmt.Errorf("log directory %s contains %s, which brokerlab did not create (is this a Kafka directory?): set log.dirs to a "+
				"directory of its own",
				path, strconv.Quote(e.Name()))
		}
	}
	return nil
}

// claim reads meta.properties, or writes it into a directory that has none.
func (d *dataDir) claim(node int32) error {
	file := filepath.Join(d.path, metaFile)
	stored, err := readMeta(file)
	if errors.Is(err, fs.ErrNotExist) {
		if d.cluster == "" {
			d.cluster = randomUUID()
		}
		return datadir.WriteFile(file, fmt.Appendf(nil, "#\nversion=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n", d.cluster, node, randomUUID()))
	}
	if err != nil {
		return err
	}
	if id := stored["cluster.id"]; d.cluster != "" && d.cluster != id {
		return fmt.Errorf("invalid cluster.id in %s: expected %s, but read %s", file, d.cluster, id)
	}
	if id := stored["node.id"]; id != strconv.Itoa(int(node)) {
		return fmt.Errorf("stored node id %s doesn't match node id %d in %s", id, node, file)
	}
	if stored["cluster.id"] == "" {
		return fmt.Errorf("%s has no cluster.id", file)
	}
	d.cluster = stored["cluster.id"]
	return nil
}

// sub is a folder of the directory; "" in memory.
func (d *dataDir) sub(name string) string {
	if d == nil {
		return ""
	}
	return filepath.Join(d.path, name)
}

// release lets another process have the directory.
func (d *dataDir) release() error {
	if d == nil {
		return nil
	}
	return d.lock.Unlock()
}

// randomUUID is a random UUID as Kafka prints them: 22 characters that do not begin with a dash.
func randomUUID() string {
	for {
		var b [16]byte
		_, _ = rand.Read(b[:]) // never fails
		b[6] = b[6]&0x0f | 0x40
		b[8] = b[8]&0x3f | 0x80
		if s := base64.RawURLEncoding.EncodeToString(b[:]); !strings.HasPrefix(s, "-") {
			return s
		}
	}
}
