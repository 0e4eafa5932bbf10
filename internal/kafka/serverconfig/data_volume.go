package serverconfig

import (
	"path"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
)

// imageDirectories returns the directory that a known image provides for Kafka's data, and the log.dirs that its start
// script sets if no variable does. Apache's images set none.
func imageDirectories(image string) (data, logDirs string) {
	const usual = "/var/lib/kafka/data"
	switch {
	case bitnamiImage.MatchString(image):
		return "/bitnami/kafka/data", "/bitnami/kafka/data"
	case strings.Contains(image, "apache/kafka"):
		return usual, ""
	case strings.Contains(image, "confluent-local"):
		return usual, "/tmp/kraft-combined-logs"
	}
	return usual, usual
}

// logDirs returns the directories in which the broker of a Compose service keeps its records.
func (f *File) logDirs() Setting {
	_, ofImage := imageDirectories(f.Container.Image.Value)
	switch {
	case f.value("log.dirs") != "":
		return f.Settings["log.dirs"]
	case ofImage != "":
		return Setting{Value: ofImage, Where: place(f.Container.Image)}
	case f.value("log.dir") != "":
		return f.Settings["log.dir"]
	}
	return Setting{Value: "/tmp/kafka-logs", Where: place(f.Container.Image)}
}

// UnusedDataVolume returns the container's path of a volume that holds the image's data directory, if Kafka's log
// directories are in no volume. It returns "" if that is not so or not known. logDirs may be a default.
func (f *File) UnusedDataVolume() (volume string, logDirs Setting) {
	if f.Container == nil || !f.IsComplete() || f.written.Fields["volumes_from"] != nil {
		return "", Setting{}
	}
	data, _ := imageDirectories(f.Container.Image.Value)
	logDirs = f.logDirs()
	for entry := range strings.SplitSeq(f.Container.Network["volumes"].Value, ",") {
		source, target, _ := strings.Cut(entry, ":")
		target, _, _ = strings.Cut(target, ":")
		mayHold := func(dir string) bool { return !isKnownPath(dir) || !isKnownPath(target) || isBelow(dir, target) }
		if slices.ContainsFunc(kafkaconfig.SplitList(logDirs.Value), mayHold) {
			return "", Setting{}
		}
		isTemporary := source == "volume" || source == "tmpfs" // a volume without a source has its type there
		if isBelow(data, target) && !isTemporary {
			volume = target
		}
	}
	return volume, logDirs
}

func isKnownPath(text string) bool { return path.IsAbs(text) && !HasPlaceholder(text) }

// isBelow reports whether a directory is parent, or is inside it.
func isBelow(dir, parent string) bool {
	return strings.HasPrefix(path.Clean(dir)+"/", path.Clean(parent)+"/")
}
