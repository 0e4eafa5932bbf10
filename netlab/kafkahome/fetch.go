package kafkahome

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/user"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/brokerlab/brokerlab/internal/textfmt/outfile"
)

// ErrNoRelease is in the error of [Fetch] for a version that no repository has that Maven asks.
var ErrNoRelease = errors.New("no such release in Maven's repositories")

// ErrNoMaven is in the error of [Fetch] where there is no Maven.
var ErrNoMaven = errors.New("Maven (mvn) is not on this machine") //nolint:staticcheck // a name

// ErrUnreachable is in the error of [Fetch] if Maven got no response from a repository.
var ErrUnreachable = errors.New("Maven cannot reach its repository") //nolint:staticcheck // a name

// withoutMaven is how to run a release that Maven cannot fetch.
const withoutMaven = "download a release from https://kafka.apache.org/downloads and use --target kafka:FILE.tgz or --target kafka:DIR " +
	"(in a lab file: home: DIR)"

// The SLF4J bindings. A distribution of Kafka includes one, but its Maven artifacts do not depend on it.
const (
	log4j2 = `<dependency><groupId>org.apache.logging.log4j</groupId><artifactId>log4j-slf4j-impl</artifactId><version>%s</version></dependency>`
	// log4j2Default is for a release that declares no version of Log4j.
	log4j2Default = "2.25.1"

	reload4j = `<dependency><groupId>org.slf4j</groupId><artifactId>slf4j-reload4j</artifactId><version>1.7.36</version></dependency>
    <dependency><groupId>ch.qos.reload4j</groupId><artifactId>reload4j</artifactId><version>1.2.25</version></dependency>`
)

// project asks Maven for Kafka's server, its tools, and what they need.
const project = `<project xmlns="http://maven.apache.org/POM/4.0.0">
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

// log4j2For returns the binding for the version of Log4j that is in libs. Maven would let another version replace Kafka's own.
func log4j2For(libs string) string {
	jars, _ := os.ReadDir(libs) // none: the download is refused later
	for _, jar := range jars {
		if version, ok := strings.CutPrefix(jar.Name(), "log4j-api-"); ok {
			return fmt.Sprintf(log4j2, strings.TrimSuffix(version, ".jar"))
		}
	}
	return fmt.Sprintf(log4j2, log4j2Default)
}

// Fetch makes the home of a version in dir, by Maven, which asks whatever repositories its settings name. A home that is
// there is taken as it is. It is put there in one step, so that nobody finds half of one; several may fetch the same one at
// once. progress, unless nil, is told what happens, from this call. Under sudo Maven runs as who called it, and the home is
// theirs.
func Fetch(ctx context.Context, dir, version string, progress func(string)) (Home, error) {
	dir, err := filepath.Abs(dir)
	if err == nil {
		version, err = parseIn(dir, version)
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

func fetch(ctx context.Context, dir, version string, progress func(string)) (err error) {
	maven, err := exec.LookPath("mvn")
	if err != nil {
		return fmt.Errorf("%w: install it (Debian: apt-get install maven), or %s", ErrNoMaven, withoutMaven)
	}
	who, err := caller()
	if err != nil {
		return err
	}
	temp, err := temporaryDir(dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
	home := filepath.Join(temp, version)
	pom, libs := filepath.Join(temp, "pom.xml"), filepath.Join(home, "libs")
	err = errors.Join(
		os.Mkdir(home, 0o755), //nolint:gosec // jars that everybody may have
		who.give(temp), who.give(home))
	if err != nil {
		return err
	}
	progress("asking Maven for Kafka " + version)
	seen := &downloads{version: version, progress: progress}
	download := func(binding string) error {
		if failed := os.WriteFile(pom, fmt.Appendf(nil, project, version, binding), 0o644); failed != nil { //nolint:gosec // as above
			return failed
		}
		// Without -U, Maven remembers for a day that a repository lacked the release.
		cmd := exec.CommandContext(ctx, maven, "-B", "-C", "-U", "-f", pom, "dependency:copy-dependencies", //nolint:gosec // the program that fetches
			"-DincludeScope=runtime", "-DoutputDirectory="+libs)
		cmd.Dir = temp
		who.become(cmd)
		cmd.Stdout, cmd.Stderr = seen, seen
		return run(ctx, cmd)
	}
	if Before(version, 4, 0) {
		err = download(reload4j)
	} else if err = download(""); err == nil {
		binding := log4j2For(libs)
		if failed := os.RemoveAll(libs); failed != nil { // the binding can change the version of a dependency
			return failed
		}
		err = download(binding)
	}
	if err != nil {
		return seen.explain(err)
	}
	if _, err = At(home); err != nil {
		return fmt.Errorf("the download is not a Kafka release: %w", err)
	}
	err = os.Rename(home, filepath.Join(dir, version))
	if _, there := findIn(dir, version); there == nil {
		return nil // ours, or somebody else's who fetched it meanwhile
	}
	return err
}

// removeRemains removes what was left of fetches that were killed, long ago: the others may go on.
func removeRemains(dir string) {
	const long = 24 * time.Hour
	remains, _ := filepath.Glob(filepath.Join(dir, ".fetch-*")) // only a malformed pattern is an error: nothing to remove
	for _, folder := range remains {
		if info, err := os.Lstat(folder); err == nil && time.Since(info.ModTime()) > long {
			_ = os.RemoveAll(folder) // somebody else's may stay
		}
	}
}

// downloads reads Maven's log as it is written.
type downloads struct {
	version  string
	progress func(string)
	rest     []byte
	files    int
	errors   bytes.Buffer // the lines that say why it failed
	other    bytes.Buffer // those of whatever is not Maven itself, such as the script that starts it
	transfer string       // the last warning or error about a failed download
}

// explain returns the cause of Maven's failure. Maven reports a plugin that it could not download as one that does not exist, and
// names the download only in a warning.
func (d *downloads) explain(failure error) error {
	errs := d.errors.String()
	transferIsCause := d.transfer != "" && (strings.Contains(errs, failedTransfer) || strings.Contains(errs, "No plugin found for prefix"))
	responded := regexp.MustCompile(`(?i)status( code)?: \d|return code|authentication|authoriz|checksum`).MatchString(d.transfer)
	switch {
	case unknown(errs, d.version):
		return fmt.Errorf("%w (https://kafka.apache.org/downloads lists the releases)", ErrNoRelease)
	case transferIsCause && !responded:
		return fmt.Errorf("%w:\n  %s\nCheck the network, and the proxy and mirror in ~/.m2/settings.xml. Or %s", ErrUnreachable, d.transfer, withoutMaven)
	case transferIsCause:
		return fmt.Errorf("maven: %w:\n  %s", failure, d.transfer)
	}
	return fmt.Errorf("maven: %w%s", failure, said(d.why()))
}

// failedTransfer begins Maven's text about a download that failed.
const failedTransfer = "Could not transfer "

// why is what says best why Maven failed.
func (d *downloads) why() []byte {
	if d.errors.Len() > 0 {
		return d.errors.Bytes()
	}
	return append(d.other.Bytes(), d.rest...)
}

// Write takes a part of the log.
func (d *downloads) Write(part []byte) (int, error) {
	d.rest = append(d.rest, part...)
	for {
		line, rest, whole := bytes.Cut(d.rest, []byte{'\n'})
		if !whole {
			return len(part), nil
		}
		d.rest = rest
		d.line(string(line))
	}
}

func (d *downloads) line(line string) {
	line = escapes.ReplaceAllString(line, "") // it clears colours even where it has none
	if _, what, failed := strings.Cut(line, failedTransfer); failed {
		what, _, _ = strings.Cut(what, " -> [Help")
		d.transfer = failedTransfer + what
	}
	for _, level := range []string{"[ERROR] ", "[FATAL] "} {
		text, ok := strings.CutPrefix(line, level)
		if !ok {
			continue
		}
		text, _, _ = strings.Cut(text, " -> [Help")
		if useful(text) {
			d.errors.WriteString(text + "\n")
		}
		return
	}
	if fields := strings.Fields(line); len(fields) > 3 && strings.Contains(line, "Downloaded from") {
		i := slices.IndexFunc(fields, func(f string) bool { return strings.Contains(f, "://") })
		if i < 0 || !strings.HasSuffix(fields[i], ".jar") {
			return
		}
		d.files++
		d.progress(fmt.Sprintf("fetching Kafka %s: %d jars, the last %s", d.version, d.files, path.Base(fields[i])))
		return
	}
	if !strings.HasPrefix(line, "[") {
		d.other.WriteString(line + "\n")
	}
}

// escapes are how a terminal is told of colours.
var escapes = regexp.MustCompile("\x1b\\[[0-9;]*m")

// unknown tells whether Maven asked its repositories for Kafka's server in a version, and they do not have it.
func unknown(errs, version string) bool {
	server := "org.apache.kafka:kafka_2.13:jar:" + version
	return strings.Contains(errs, "Could not find artifact "+server+" in ") || strings.Contains(errs, server+" was not found in ")
}

// useful tells whether a line of Maven's is about what went wrong rather than about Maven.
func useful(text string) bool {
	return !slices.ContainsFunc([]string{"To see the full stack trace", "Re-run Maven", "For more information about the errors", "[Help 1] http"},
		func(about string) bool { return strings.HasPrefix(text, about) })
}

// owner is who gets what is fetched; nobody in particular when uid is -1.
type owner struct {
	uid, gid int
	home     string
}

// caller is who called sudo.
func caller() (owner, error) {
	none := owner{uid: -1}
	uid, gid, sudo := outfile.SudoUser()
	if !sudo {
		return none, nil
	}
	u, err := user.LookupId(strconv.Itoa(uid))
	if err != nil {
		return none, fmt.Errorf("look up the sudo user: %w", err)
	}
	return owner{uid, gid, u.HomeDir}, nil
}

// give hands a file over.
func (o owner) give(file string) error {
	if o.uid < 0 {
		return nil
	}
	return os.Lchown(file, o.uid, o.gid)
}

// become makes cmd run as o.
func (o owner) become(cmd *exec.Cmd) {
	if o.uid < 0 {
		return
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(o.uid), Gid: uint32(o.gid)}}
	cmd.Env = append(os.Environ(), "HOME="+o.home)
}

var _ io.Writer = (*downloads)(nil)
