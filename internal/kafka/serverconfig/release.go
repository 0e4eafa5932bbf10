package serverconfig

import (
	"cmp"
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
	return f.usesZooKeeper() && major >= 4
}

func (f *File) usesZooKeeper() bool {
	return f.value("zookeeper.connect") != "" && f.value(keyRoles) == ""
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
			s.Value = strings.Join(entries, ",")
			f.Settings[key] = s
		}
	}
}

// IsOnlyForKafka3 reports whether a key has a number that the file's release allows, and that Kafka 4 refuses.
func (f *File) IsOnlyForKafka3(key string) bool {
	starts, isJudged := f.startsOnKafka3(key)
	config, _ := kafkaconfig.Lookup(key)
	return isJudged && starts && config.Check(f.value(key)) != nil
}

// IsBelowBoundOfKafka3 reports whether the file is for Kafka 3, and a key is below a bound that Kafka 4 raised further.
func (f *File) IsBelowBoundOfKafka3(key string) bool {
	starts, isJudged := f.startsOnKafka3(key)
	return isJudged && !starts
}

// startsOnKafka3 judges a number in a file for Kafka 3, if Kafka 4 raised the lowest value of its key.
func (f *File) startsOnKafka3(key string) (starts, isJudged bool) {
	n, err := strconv.ParseInt(f.value(key), 10, 32)
	if err != nil || !f.IsBefore(4, 0) {
		return false, false
	}
	switch key {
	case "log.segment.bytes":
		return n >= 14, true
	case "num.replica.fetchers":
		return true, n >= 0
	case "metadata.log.segment.bytes":
		// The metadata log needs 8 MiB, unless an internal config lowers that. A placeholder there counts as 0.
		lowest, _ := strconv.ParseInt(cmp.Or(f.value("metadata.log.segment.min.bytes"), "8388608"), 10, 32)
		fitsLog := n >= lowest || f.usesZooKeeper()
		return n >= 12 && fitsLog, true
	case "remote.log.manager.copier.thread.pool.size", "remote.log.manager.expiration.thread.pool.size":
		isIgnored := f.IsBefore(3, 8)
		selectsDefault := n == -1 && !f.IsBefore(3, 9)
		return n >= 1 || isIgnored || selectsDefault, true
	}
	return false, false
}
