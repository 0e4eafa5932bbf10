package serverconfig

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// IsBefore reports whether a file is known to be for a Kafka that is older than major.minor. A file for ZooKeeper is
// older than 4.0.
func (f *File) IsBefore(major, minor int) bool {
	var itsMajor, itsMinor int
	switch numbers, _ := fmt.Sscanf(f.Release.Version, "%d.%d", &itsMajor, &itsMinor); numbers {
	case 2:
		return slices.Compare([]int{itsMajor, itsMinor}, []int{major, minor}) < 0
	case 1: // as in 3.x
		return itsMajor < major
	}
	usesZooKeeper := f.value("zookeeper.connect") != "" && f.value(keyRoles) == ""
	return usesZooKeeper && major >= 4
}

// HasLatestImage reports whether the file runs the latest release of Kafka, because its image has no other tag.
func (f *File) HasLatestImage() bool { return f.hasLatestImage }

// IsImageOfKafka4 reports whether the tag of the file's image names Kafka 4.0 or later.
func (f *File) IsImageOfKafka4() bool {
	return f.Release.Version != "" && !f.IsStrimzi() && !f.IsBefore(4, 0)
}

// Place returns the "file:line" that names the release, or "".
func (r Release) Place() string {
	_, place, _ := strings.Cut(r.Source, ", ")
	return place
}

// dropEmptyEntries reads the lists whose empty entries Kafka skipped before 4.2 (KIP-1161).
func (f *File) dropEmptyEntries() {
	if !f.IsBefore(4, 2) {
		return
	}
	for _, key := range []string{keyListeners, keyAdvertised, keyControllers, "log.dirs", "log.dir"} {
		s := f.Settings[key]
		entries := kafkaconfig.SplitList(s.Value)
		if slices.Contains(entries, "") {
			entries = slices.DeleteFunc(entries, func(entry string) bool { return entry == "" })
			f.Settings[key] = s.readAs(strings.Join(entries, ","))
		}
	}
}

// IsOnlyForKafka3 reports whether a key has a number that the file's release allows, and that Kafka 4 refuses.
func (f *File) IsOnlyForKafka3(key string) bool {
	lowest, wasRaised := map[string]int64{
		"log.segment.bytes": 14, "metadata.log.segment.bytes": 12, "num.replica.fetchers": 0,
		"remote.log.manager.copier.thread.pool.size": -1, "remote.log.manager.expiration.thread.pool.size": -1,
	}[key]
	n, err := strconv.ParseInt(f.value(key), 10, 32)
	wasValid := wasRaised && err == nil && n >= lowest
	config, _ := kafkaconfig.Lookup(key)
	return wasValid && f.IsBefore(4, 0) && config.Check(f.value(key)) != nil
}
