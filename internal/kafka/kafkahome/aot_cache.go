package kafkahome

import (
	"context"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
)

const (
	// firstJavaWithAOTCache is the first release whose cache also holds the profiles of methods.
	firstJavaWithAOTCache = 25
	// aotRevision is a part of each cache's name. Raise it when a cache is to be made in another way.
	aotRevision = "1"
	// aotPrefix begins the names of the files beside libs.
	aotPrefix = "jvm-"
	// withAgentModule gives a JVM without an agent the modules of one with an agent, so that both can use one cache.
	withAgentModule = "--add-modules=java.instrument"
)

// AOTCache is the place of Java's ahead-of-time cache for one release and one JVM, beside the release's libs directory.
// The cache holds Kafka's classes, loaded and linked. Its name changes with the JVM and with each jar, so a JVM never
// gets the classes of other jars.
type AOTCache struct {
	Stem string // the path of the file, without its ending .CHECKSUM.aot
	Home Home

	java  string
	owner int // the user ID of the libs directory
}

// AOTCache returns the cache for the JVM and the options that these environment variables select. It returns false if
// that JVM is too old, or has an option that is not known to work with a cache.
func (h Home) AOTCache(ctx context.Context, getenv func(string) string) (AOTCache, bool) {
	java := Program("java", getenv)
	version := fullVersion(ctx, java)
	if releaseOf(version) < firstJavaWithAOTCache || !suitsAOTCache(getenv) {
		return AOTCache{}, false
	}
	cache, err := h.locateAOTCache(java, version)
	return cache, err == nil // a missing Java or jar shows when Kafka starts
}

// cacheableOption matches the JVM options, besides the default ones, with which a JVM can use the cache. Others can stop
// a JVM that has a cache, as -Xshare and a heap of a few MB do, or change its classes, as an agent can.
var cacheableOption = regexp.MustCompile(`^(-D.*|-Xm[sx]([1-9]\d{2,}[mM]|[1-9]\d*[gG])|-Xss.*|` +
	`-XX:(\+UseSerialGC|\+UseParallelGC|TieredStopAtLevel=\d|-UsePerfData))$`)

// cacheOption matches the option that names an [AOTCache].
var cacheOption = regexp.MustCompile(`^-XX:AOTCache=.*/` + aotPrefix + `[0-9a-f]{16}\.[0-9a-f]{8}\.aot$`)

// UsesAOTCache reports whether a JVM's command line names an [AOTCache]. A cache that its operator has made does not count.
func UsesAOTCache(command []string) bool {
	return slices.ContainsFunc(command, cacheOption.MatchString)
}

func suitsAOTCache(getenv func(string) string) bool {
	options := Options(getenv)
	for _, name := range []string{"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"} {
		options = append(options, strings.Fields(getenv(name))...)
	}
	defaults := strings.Fields(defaultPerformance)
	return !slices.ContainsFunc(options, func(option string) bool {
		return !slices.Contains(defaults, option) && !cacheableOption.MatchString(option)
	})
}

// locateAOTCache names the cache after all that it depends on.
func (h Home) locateAOTCache(java, javaVersion string) (AOTCache, error) {
	program, err := exec.LookPath(java)
	if err == nil {
		program, err = filepath.EvalSymlinks(program)
	}
	if err != nil {
		return AOTCache{}, err
	}
	libs, err := os.Open(filepath.Join(h.Folder, "libs"))
	if err != nil {
		return AOTCache{}, err
	}
	defer libs.Close() //nolint:errcheck // only read
	info, err := libs.Stat()
	if err != nil {
		return AOTCache{}, err
	}
	jars, err := libs.Readdirnames(-1) // unsorted, like the class path libs/*
	if err != nil {
		return AOTCache{}, err
	}
	state := sha256.New()
	fmt.Fprintln(state, aotRevision, javaVersion)
	err = describeFile(state, program)
	for i := 0; i < len(jars) && err == nil; i++ {
		err = describeFile(state, filepath.Join(libs.Name(), jars[i]))
	}
	name := fmt.Sprintf("%s%.8x", aotPrefix, state.Sum(nil))
	return AOTCache{Stem: filepath.Join(h.Folder, name), Home: h, java: java, owner: ownerOf(info)}, err
}

// describeFile writes a file's path, size and time.
func describeFile(w io.Writer, path string) error {
	info, err := os.Stat(path)
	if err == nil {
		_, err = fmt.Fprintln(w, path, info.Size(), info.ModTime().UnixNano())
	}
	return err
}

func ownerOf(info fs.FileInfo) int {
	stat, _ := info.Sys().(*syscall.Stat_t) // on Linux and macOS it has this type
	return int(stat.Uid)
}

// Options returns the options that make a JVM use the cache, or nil if there is none that is whole. A cache is code, so
// one that does not belong to the owner of the jars does not count.
func (c AOTCache) Options() []string {
	for _, path := range filesWithPrefix(c.Stem + ".") {
		info, err := os.Lstat(path)
		if err != nil || !info.Mode().IsRegular() || ownerOf(info) != c.owner {
			continue
		}
		if named, err := c.pathFor(path); err == nil && named == path {
			return []string{
				"-XX:AOTCache=" + path, withAgentModule,
				"-Xlog:aot*=off,cds*=off", // a JVM that rejects the cache starts without it
				// The optimizing compiler would take up each method that was hot in training after 2,048 calls, most of
				// them for the start alone. Wait for 65,536.
				"-XX:Tier2InvokeNotifyFreqLog=16", "-XX:Tier2BackedgeNotifyFreqLog=19",
				"-XX:UserThreadWaitAttemptsAtExit=0", // do not wait 300 ms for the agent's thread
			}
		}
	}
	return nil
}

// pathFor returns the path that a cache with the content of a file has. The JVM's own check of a cache is slower.
func (c AOTCache) pathFor(content string) (string, error) {
	file, err := os.Open(content)
	if err != nil {
		return "", err
	}
	defer file.Close() //nolint:errcheck // only read
	sum := crc32.NewIEEE()
	_, err = io.Copy(sum, file)
	return fmt.Sprintf("%s.%08x.aot", c.Stem, sum.Sum32()), err
}

// filesWithPrefix returns the paths in one directory that begin with a prefix.
func filesWithPrefix(prefix string) (paths []string) {
	dir, start := filepath.Split(prefix)
	entries, _ := os.ReadDir(dir) // a directory that cannot be read has no cache
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), start) {
			paths = append(paths, dir+e.Name())
		}
	}
	return paths
}
