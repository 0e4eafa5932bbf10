package kafkahome

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Default is the default Kafka version, and the one whose behaviour brokerlab follows.
const Default = "4.4.0"

// Variable is the name of the environment variable that overrides [Dir].
const Variable = "BROKERLAB_KAFKA_DIR"

// ErrNotFetched is wrapped by the error for a version that has not been downloaded. That error's message explains how
// to fetch it.
var ErrNotFetched = errors.New("not on this machine")

// errNoServer is wrapped by the error for a directory that lacks Kafka's server jar.
var errNoServer = errors.New("has no kafka_SCALA-VERSION.jar, such as kafka_2.13-" + Default + ".jar")

// Home is an installed Kafka release.
type Home struct {
	Version string `json:"version"` // such as 4.4.0
	Folder  string `json:"folder"`  // the absolute path of the directory that contains libs/
}

// Dir returns the directory in which downloaded versions are stored. It is the value of the environment variable
// [Variable] if that is set, and otherwise brokerlab/kafka in the user's cache directory. Under sudo, it is below
// ~/.cache of the user who ran sudo, so that it finds that user's downloads; see also [DirRemark].
func Dir() (string, error) {
	if dir := os.Getenv(Variable); dir != "" {
		return filepath.Abs(dir)
	}
	cache, err := os.UserCacheDir()
	if home := sudoHome(); home != "" {
		cache, err = filepath.Join(home, ".cache"), nil
	}
	if err != nil {
		return "", fmt.Errorf("find the directory for Kafka releases: %w (set %s to name one)", err, Variable)
	}
	return filepath.Join(cache, "brokerlab", "kafka"), nil
}

// CheckVersion returns an error unless text is a version that brokerlab can run: 3.7.0 or later, with all three
// numbers. It does not check that the release exists.
func CheckVersion(text string) error {
	if !regexp.MustCompile(`^\d{1,4}\.\d{1,4}\.\d{1,4}(-[A-Za-z0-9.-]{1,32})?$`).MatchString(text) {
		return fmt.Errorf("invalid Kafka version %.100q (examples: 3.9, %s)", text, Default)
	}
	if Before(text, 3, 7) {
		return fmt.Errorf("version %s is too old: brokerlab runs Kafka 3.7.0 or later, in KRaft mode", text)
	}
	return nil
}

// Before reports whether a version, such as 3.9.1, is older than the first release of major.minor.
func Before(version string, major, minor int) bool {
	release, _, _ := strings.Cut(version, "-")
	return slices.Compare(versionNumbers(release), []int{major, minor}) < 0
}

// Find returns the home of a version in [Dir]. If the version is not there, the error wraps [ErrNotFetched].
func Find(version string) (Home, error) {
	version, err := ParseVersion(version)
	if err != nil {
		return Home{}, err
	}
	dir, err := Dir()
	if err != nil {
		return Home{}, err
	}
	return findIn(dir, version)
}

// findIn returns the home of a version in dir. If the version's directory exists but does not hold that release, the
// error says so and does not wrap [ErrNotFetched].
func findIn(dir, version string) (Home, error) {
	homeDir := filepath.Join(dir, version)
	// Look for the directory before its content: a concurrent fetch can rename a whole home into place in between.
	if _, err := os.Lstat(homeDir); errors.Is(err, fs.ErrNotExist) {
		return Home{}, fmt.Errorf("Kafka %s is %w: %s does not exist (download it with brokerlab kafka fetch %s)", version, ErrNotFetched, homeDir, version) //nolint:staticcheck // Kafka is a proper noun
	}
	h, err := At(homeDir)
	remedy := "remove it and run brokerlab kafka fetch " + version
	switch {
	case errors.Is(err, fs.ErrNotExist):
		// Do not wrap ErrNotFetched, because Fetch could not replace the directory.
		return Home{}, fmt.Errorf("%s has no libs: %s", homeDir, remedy)
	case errors.Is(err, errNoServer):
		return Home{}, fmt.Errorf("%w: %s", err, remedy)
	case err != nil:
		return Home{}, err
	case h.Version != version:
		return Home{}, fmt.Errorf("%s has Kafka %s, not %s: remove it", homeDir, h.Version, version)
	}
	return h, nil
}

// List returns the versions in [Dir], oldest first. It skips directories that do not hold a valid release.
func List() ([]Home, error) {
	dir, err := Dir()
	if err != nil {
		return nil, err
	}
	return listIn(dir)
}

// listIn is like [List], for the releases in dir.
func listIn(dir string) ([]Home, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("list versions of Kafka: %w", err)
	}
	var homes []Home
	for _, e := range entries {
		if CheckVersion(e.Name()) != nil {
			continue
		}
		if h, err := findIn(dir, e.Name()); err == nil {
			homes = append(homes, h)
		}
	}
	slices.SortFunc(homes, func(a, b Home) int { return compareVersions(a.Version, b.Version) })
	return homes, nil
}

// compareVersions orders versions by their numbers. A pre-release, such as 4.0.0-rc1, comes before its release.
func compareVersions(a, b string) int {
	numbersA, suffixA, _ := strings.Cut(a, "-")
	numbersB, suffixB, _ := strings.Cut(b, "-")
	x, y := versionNumbers(numbersA), versionNumbers(numbersB)
	if c := slices.Compare(x, y); c != 0 {
		return c
	}
	switch {
	case suffixA == suffixB:
		return 0
	case suffixA == "" || suffixB != "" && suffixA > suffixB:
		return 1
	}
	return -1
}

// versionNumbers splits a version such as "3.9.1" into its numbers.
func versionNumbers(text string) []int {
	var numbers []int
	for part := range strings.SplitSeq(text, ".") {
		n, _ := strconv.Atoi(part) // a part that is not a number counts as 0
		numbers = append(numbers, n)
	}
	return numbers
}

// At returns the home in an existing directory, such as an unpacked release. It takes the version from the name of
// libs/kafka_*.jar.
func At(dir string) (Home, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return Home{}, err
	}
	if strings.ContainsRune(dir, os.PathListSeparator) {
		return Home{}, fmt.Errorf("%s: a directory on a Java class path cannot contain %q", dir, os.PathListSeparator)
	}
	entries, err := os.ReadDir(filepath.Join(dir, "libs"))
	if err != nil {
		return Home{}, fmt.Errorf("not a Kafka release: %w", err)
	}
	serverJar := regexp.MustCompile(`^kafka_\d+\.\d+-(\d.*)\.jar$`)
	auxiliaryJar := regexp.MustCompile(`-(sources|javadoc|scaladoc|test|test-sources)\.jar$`)
	for _, e := range entries {
		match := serverJar.FindStringSubmatch(e.Name())
		if match == nil || auxiliaryJar.MatchString(e.Name()) {
			continue
		}
		if err := CheckVersion(match[1]); err != nil {
			return Home{}, fmt.Errorf("%s: %w", filepath.Join(dir, "libs", e.Name()), err)
		}
		return Home{Version: match[1], Folder: dir}, nil
	}
	return Home{}, fmt.Errorf("not a Kafka release: %s %w", filepath.Join(dir, "libs"), errNoServer)
}
