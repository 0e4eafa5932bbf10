package kafkahome

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/interrupt"
	"github.com/brokerlab/brokerlab/internal/base/outfile"
)

// ErrNoRelease is wrapped by the error of [Fetch] if none of Maven's repositories has the version.
var ErrNoRelease = errors.New("no such release in Maven's repositories")

// ErrNoMaven is wrapped by the error of [Fetch] if Maven is not installed.
var ErrNoMaven = errors.New("Maven (mvn) is not on this machine") //nolint:staticcheck // Maven is a proper noun

// ErrUnreachable is wrapped by the error of [Fetch] if Maven got no response from a repository.
var ErrUnreachable = errors.New("Maven cannot reach its repository") //nolint:staticcheck // Maven is a proper noun

// manualDownloadHint is advice for error messages on how to run a release that Maven cannot fetch.
const manualDownloadHint = "download a release from https://kafka.apache.org/downloads and use --target kafka:FILE.tgz or --target kafka:DIR " +
	"(in a lab file: home: DIR)"

// Maven dependencies for the SLF4J bindings. A Kafka distribution includes a binding, but Kafka's Maven artifacts do
// not depend on one.
const (
	log4j2Dependency = `<dependency><groupId>org.apache.logging.log4j</groupId><artifactId>log4j-slf4j-impl</artifactId><version>%s</version></dependency>`
	// defaultLog4j2Version is used if a release does not depend on Log4j itself.
	defaultLog4j2Version = "2.25.1"

	reload4jDependencies = `<dependency><groupId>org.slf4j</groupId><artifactId>slf4j-reload4j</artifactId><version>1.7.36</version></dependency>
    <dependency><groupId>ch.qos.reload4j</groupId><artifactId>reload4j</artifactId><version>1.2.25</version></dependency>`
)

// pomTemplate is a Maven project that depends on Kafka's server and tools. Its arguments are the Kafka version and any
// further dependencies.
const pomTemplate = `<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>brokerlab</groupId>
  <artifactId>kafka-home</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>%[1]s</version></dependency>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka-tools</artifactId><version>%[1]s</version></dependency>
    %[2]s
  </dependencies>
</project>
`

// log4j2Binding returns the Maven dependency on the SLF4J binding that matches the Log4j jar in the directory libs, or
// on the default version if there is no such jar. With a binding of another version, Maven would replace Kafka's own
// Log4j.
func log4j2Binding(libs string) string {
	jars, _ := os.ReadDir(libs) // on error there are no jars, and fetch rejects the download later
	for _, jar := range jars {
		if version, ok := strings.CutPrefix(jar.Name(), "log4j-api-"); ok {
			return fmt.Sprintf(log4j2Dependency, strings.TrimSuffix(version, ".jar"))
		}
	}
	return fmt.Sprintf(log4j2Dependency, defaultLog4j2Version)
}

// Fetch downloads a Kafka version into dir with Maven, which uses the repositories in its own settings. If the version
// is already there, Fetch just returns it. The home is installed with an atomic rename, so it is never seen incomplete,
// and concurrent fetches are safe. progress, if not nil, receives progress messages until Fetch returns. Under sudo,
// Maven runs as the user who ran sudo, and that user owns the home.
func Fetch(ctx context.Context, dir, version string, progress func(string)) (Home, error) {
	dir, err := filepath.Abs(dir)
	if err == nil {
		version, err = parseVersionIn(dir, version)
	}
	if err != nil {
		return Home{}, err
	}
	h, err := findIn(dir, version)
	if !errors.Is(err, ErrNotFetched) {
		return h, err
	}
	if progress == nil {
		progress = func(string) {}
	}
	if err = fetch(ctx, dir, version, progress); err != nil {
		return Home{}, fmt.Errorf("fetch Kafka %s: %w", version, err)
	}
	return findIn(dir, version)
}

// fetch downloads a version into a temporary directory in dir, and then renames it to dir/VERSION. For Kafka 4 and
// later it runs Maven twice: the first run shows which Log4j version the SLF4J binding must match.
func fetch(ctx context.Context, dir, version string, progress func(string)) (err error) {
	maven, err := exec.LookPath("mvn")
	if err != nil {
		return fmt.Errorf("%w: install it (Debian: apt-get install maven), or %s", ErrNoMaven, manualDownloadHint)
	}
	sudoUser := lookupSudoUser()
	ctx, release := interrupt.PostponeContext(ctx) // until Maven has exited and the directory is removed
	defer release()
	temp, err := createTempDir(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	home := filepath.Join(temp, version)
	pom, libs := filepath.Join(temp, "pom.xml"), filepath.Join(home, "libs")
	err = errors.Join(
		os.Mkdir(home, 0o755), //nolint:gosec // the jars are public
		sudoUser.chown(temp), sudoUser.chown(home))
	if err != nil {
		return err
	}
	progress("asking Maven for Kafka " + version)
	output := &mavenLog{version: version, progress: progress}
	download := func(binding string) error {
		if fileErr := os.WriteFile(pom, fmt.Appendf(nil, pomTemplate, version, binding), 0o644); fileErr != nil { //nolint:gosec // the POM holds no secrets
			return fileErr
		}
		// Without -U, Maven remembers for a day that a repository lacked the release.
		cmd := exec.CommandContext(ctx, maven, "-B", "-C", "-U", "-f", pom, "dependency:copy-dependencies", //nolint:gosec // runs the mvn found in PATH
			"-DincludeScope=runtime", "-DoutputDirectory="+libs)
		cmd.Dir = temp
		sudoUser.setCredentials(cmd)
		cmd.Stdout, cmd.Stderr = output, output
		return runInProcessGroup(ctx, cmd)
	}
	if Before(version, 4, 0) {
		err = download(reload4jDependencies)
	} else if err = download(""); err == nil {
		binding := log4j2Binding(libs)
		// Download into an empty directory again, because the binding can change the version of another dependency.
		if fileErr := os.RemoveAll(libs); fileErr != nil {
			return fileErr
		}
		err = download(binding)
	}
	if err != nil {
		return output.explainFailure(err)
	}
	if _, err = At(home); err != nil {
		return fmt.Errorf("the download is not a Kafka release: %w", err)
	}
	err = output.checkPOMs(libs)
	if err != nil {
		return err
	}
	err = os.Rename(home, filepath.Join(dir, version))
	if _, findErr := findIn(dir, version); findErr == nil {
		return nil // installed by this call, or by a concurrent fetch
	}
	return err
}

// removeStaleTempDirs removes the temporary directories that killed fetches have left in dir. It keeps those of the
// last 24 hours, which may still be in use.
func removeStaleTempDirs(dir string) {
	const maxAge = 24 * time.Hour
	// Glob fails only for a malformed pattern, and then nothing is removed.
	tempDirs, _ := filepath.Glob(filepath.Join(dir, tempPrefix+"*"))
	for _, tempDir := range tempDirs {
		if info, err := os.Lstat(tempDir); err == nil && time.Since(info.ModTime()) > maxAge {
			_ = os.RemoveAll(tempDir) // may fail for another user's directory
		}
	}
}

// mavenLog is an [io.Writer] that parses Maven's output. It reports download progress, and collects the lines that
// explain a failure.
type mavenLog struct {
	version           string
	progress          func(string)
	partialLine       []byte
	jarCount          int
	errorLines        bytes.Buffer // Maven's ERROR and FATAL messages
	otherLines        bytes.Buffer // lines without a log level, such as those of the mvn script
	lastTransferError string       // the last warning or error about a failed download
	unreadPOMs        [][]string   // the matches of unreadPOM
}

// explainFailure returns an error with the cause of Maven's failure. It distinguishes a missing release, an unreachable
// repository and a download that the repository refused. When the download of a plugin fails, Maven's error is only "No
// plugin found", and the download appears in a warning. That error is therefore blamed on the last failed download, if
// any.
func (l *mavenLog) explainFailure(failure error) error {
	errorText := l.errorLines.String()
	transferIsCause := l.lastTransferError != "" && (strings.Contains(errorText, failedTransfer) ||
		strings.Contains(errorText, "No plugin found for prefix"))
	repositoryResponded := regexp.MustCompile(`(?i)status( code)?: \d|return code|authentication|authoriz|checksum`).
		MatchString(l.lastTransferError)
	switch {
	case isReleaseMissing(errorText, l.version):
		return fmt.Errorf("%w (https://kafka.apache.org/downloads lists the releases)", ErrNoRelease)
	case transferIsCause && !repositoryResponded:
		return fmt.Errorf("%w:\n  %s\nCheck the network, and the proxy and mirror in ~/.m2/settings.xml. Or %s",
			ErrUnreachable, l.lastTransferError, manualDownloadHint)
	case transferIsCause:
		return fmt.Errorf("maven: %w:\n  %s", failure, l.lastTransferError)
	}
	return fmt.Errorf("maven: %w%s", failure, formatOutputTail(l.failureOutput()))
}

// failedTransfer is the start of Maven's message about a failed download.
const failedTransfer = "Could not transfer "

// failureOutput returns Maven's error messages or, if there are none, the output without a log level.
func (l *mavenLog) failureOutput() []byte {
	if l.errorLines.Len() > 0 {
		return l.errorLines.Bytes()
	}
	return append(l.otherLines.Bytes(), l.partialLine...)
}

// Write parses each complete line of the output, and buffers the rest.
func (l *mavenLog) Write(chunk []byte) (int, error) {
	l.partialLine = append(l.partialLine, chunk...)
	for {
		line, rest, complete := bytes.Cut(l.partialLine, []byte{'\n'})
		if !complete {
			return len(chunk), nil
		}
		l.partialLine = rest
		l.parseLine(string(line))
	}
}

// parseLine handles one line of Maven's output. It records failed downloads, error messages and lines without a log
// level, and reports each downloaded jar as progress.
func (l *mavenLog) parseLine(line string) {
	line = colourEscapes.ReplaceAllString(line, "") // Maven prints colour reset codes even when it uses no colours.
	if _, detail, failed := strings.Cut(line, failedTransfer); failed {
		detail, _, _ = strings.Cut(detail, " -> [Help")
		l.lastTransferError = failedTransfer + detail
	}
	if match := unreadPOM.FindStringSubmatch(line); match != nil {
		l.unreadPOMs = append(l.unreadPOMs, match)
	}
	for _, level := range []string{"[ERROR] ", "[FATAL] "} {
		text, ok := strings.CutPrefix(line, level)
		if !ok {
			continue
		}
		text, _, _ = strings.Cut(text, " -> [Help")
		if describesFailure(text) {
			l.errorLines.WriteString(text + "\n")
		}
		return
	}
	// A download is logged as "[INFO] Downloaded from REPOSITORY: URL (SIZE)".
	if fields := strings.Fields(line); len(fields) > 3 && strings.Contains(line, "Downloaded from") {
		i := slices.IndexFunc(fields, func(f string) bool { return strings.Contains(f, "://") })
		if i < 0 || !strings.HasSuffix(fields[i], ".jar") {
			return
		}
		l.jarCount++
		l.progress(fmt.Sprintf("fetching Kafka %s: %d jars, the last %s", l.version, l.jarCount, path.Base(fields[i])))
		return
	}
	if !strings.HasPrefix(line, "[") {
		l.otherLines.WriteString(line + "\n")
	}
}

// colourEscapes matches ANSI colour escape sequences.
var colourEscapes = regexp.MustCompile("\x1b\\[[0-9;]*m")

// isReleaseMissing reports whether Maven's error messages show that its repositories do not have this version of
// Kafka's server.
func isReleaseMissing(errs, version string) bool {
	server := "org.apache.kafka:kafka_2.13:jar:" + version
	return strings.Contains(errs, "Could not find artifact "+server+" in ") ||
		strings.Contains(errs, server+" was not found in ")
}

// describesFailure reports whether an error line of Maven is about the failure, rather than generic advice on using
// Maven.
func describesFailure(text string) bool {
	advice := []string{
		"To see the full stack trace", "Re-run Maven", "For more information about the errors", "[Help 1] http",
	}
	return !slices.ContainsFunc(advice, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}

// fileOwner is the user who should own downloaded files. If uid is -1, ownership is not changed.
type fileOwner struct {
	uid, gid int
	home     string
}

// lookupSudoUser returns the user who ran sudo. The result has uid -1 without sudo, and if that user's home is not known.
func lookupSudoUser() fileOwner {
	uid, gid, sudo := outfile.SudoUser()
	home := sudoHome()
	if !sudo || home == "" {
		return fileOwner{uid: -1}
	}
	return fileOwner{uid, gid, home}
}

// chown makes o the owner of file.
func (o fileOwner) chown(file string) error {
	if o.uid < 0 {
		return nil
	}
	return os.Lchown(file, o.uid, o.gid)
}

// setCredentials makes cmd run as the user o, with that user's HOME.
func (o fileOwner) setCredentials(cmd *exec.Cmd) {
	if o.uid < 0 {
		return
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(o.uid), Gid: uint32(o.gid)}}
	cmd.Env = append(os.Environ(), "HOME="+o.home)
}

var _ io.Writer = (*mavenLog)(nil)
