package netlab

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig/keyclass"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

const (
	// metaFile is the file with which Kafka and brokerlab's broker tie a directory to a cluster.
	metaFile = "meta.properties"
	// labMarkFile marks a directory that a lab has formatted. It repeats the cluster.id of metaFile, so it no longer
	// counts once somebody else has formatted the directory. Kafka ignores it.
	labMarkFile = "brokerlab.properties"
)

// partitionDir matches the name of a partition's directory, such as orders-0 or orders-0.ID-delete.
var partitionDir = regexp.MustCompile(`.-\d+(\.\w+-(delete|future|stray))?$`)

// dataDirs are the directories that a broker's server.properties names.
type dataDirs struct {
	node      *topology.Node
	clusterID string              // with which the lab formats a Kafka node's directories
	byKey     map[string][]string // absolute paths, without links
}

// checkedDataDirs returns the directories of a broker that is about to start. It is an error if one of them is, or is
// inside, a Kafka directory that no lab made.
func (dir labDir) checkedDataDirs(lab *topology.Lab, n *topology.Node) (*dataDirs, error) {
	file, err := javaprops.Load(dir.serverPropertiesPath(n))
	if err != nil {
		return nil, err
	}
	config := file.Map()
	if n.Kind == topology.Kafka && config["log.dirs"] == "" {
		config["log.dirs"] = cmp.Or(config["log.dir"], "/tmp/kafka-logs") // Kafka's default
	}
	d := &dataDirs{node: n, clusterID: newKafkaCluster(lab, n).id(), byKey: map[string][]string{}}
	for _, key := range slices.Sorted(maps.Keys(config)) {
		if keyclass.Of(key) != keyclass.Directories {
			continue
		}
		paths := splitList(config[key])
		if key == "metadata.log.dir" { // not a list
			paths = []string{strings.TrimSpace(config[key])}
		}
		for _, path := range paths {
			if !filepath.IsAbs(path) {
				path = dir.path("nodes", n.Name) + "/" + path // Join would remove a ".." that follows a link
			}
			path = realPath(path)
			if err := d.check(path); err != nil {
				return nil, fmt.Errorf("%s: %w", key, err)
			}
			d.byKey[key] = append(d.byKey[key], path)
		}
	}
	return d, nil
}

// check returns an error unless the node may write to path.
func (d *dataDirs) check(path string) error {
	if strings.Contains(path, "${") {
		return fmt.Errorf("the lab cannot tell whose directory a config provider gives for %s: name the directory", path)
	}
	for at := path; at != filepath.Dir(at); at = filepath.Dir(at) {
		meta, err := os.ReadFile(filepath.Join(at, metaFile))
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return err
		case d.isOurs(at, meta):
			return nil
		default:
			return fmt.Errorf("%s may hold a real broker's data\nNo lab has formatted it for this kind of broker: "+
				"name an empty directory outside it.%s", at, d.adoptionHint(at, meta))
		}
	}
	entries, err := os.ReadDir(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if !e.Type().IsRegular() && partitionDir.MatchString(e.Name()) {
			return fmt.Errorf("%s has the partition %s, which may be a real broker's: name an empty directory", path, e.Name())
		}
	}
	return err
}

// realPath resolves the links of an absolute path, whose last parts need not exist.
func realPath(path string) string {
	parent, name := filepath.Split(strings.TrimRight(path, "/"))
	if parent == "" {
		return "/"
	}
	path = filepath.Join(realPath(parent), name)
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	return path
}

// isOurs reports whether the node may use a directory whose meta.properties has the content meta.
func (d *dataDirs) isOurs(path string, meta []byte) bool {
	if isBrokerlabMeta(meta) {
		return d.node.Kind == topology.Broker
	}
	mark, _ := os.ReadFile(filepath.Join(path, labMarkFile)) // a missing mark has no ID
	id := clusterIDIn(meta)
	return id != "" && (id == d.clusterID || id == clusterIDIn(mark))
}

// adoptionHint says how to give a Kafka node a directory on purpose, if it could use that directory.
func (d *dataDirs) adoptionHint(path string, meta []byte) string {
	if d.node.Kind != topology.Kafka || isBrokerlabMeta(meta) {
		return ""
	}
	return fmt.Sprintf("\nIf it is a copy that labs may change, mark it:\n  cp %s %s",
		textfmt.ShellQuote(filepath.Join(path, metaFile)), textfmt.ShellQuote(filepath.Join(path, labMarkFile)))
}

// isBrokerlabMeta reports whether brokerlab's broker wrote a meta.properties. Kafka writes the date in the second line.
func isBrokerlabMeta(meta []byte) bool { return bytes.HasPrefix(meta, []byte("#\nversion=")) }

// clusterIDIn returns the cluster.id of a properties file, or "".
func clusterIDIn(content []byte) string {
	file, err := javaprops.Parse(metaFile, content)
	if err != nil {
		return ""
	}
	return file.Map()["cluster.id"]
}

// markUnformatted marks those of a Kafka node's log directories that have no meta.properties as the lab's. It reports
// whether there are any, which the caller must then format.
func (d *dataDirs) markUnformatted() (found bool, _ error) {
	for _, path := range slices.Concat(d.byKey["log.dirs"], d.byKey["metadata.log.dir"]) {
		if _, err := os.Stat(filepath.Join(path, metaFile)); err == nil {
			continue
		}
		found = true
		if err := os.MkdirAll(path, 0o755); err != nil { //nolint:gosec // as Kafka creates it
			return false, err
		}
		mark := javaprops.Format(map[string]string{"cluster.id": d.clusterID})
		if err := os.WriteFile(filepath.Join(path, labMarkFile), mark, 0o644); err != nil { //nolint:gosec // the ID is no secret
			return false, err
		}
	}
	return found, nil
}
