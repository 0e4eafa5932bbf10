package kafkaagent

import (
	"bufio"
	"errors"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/procfs"
)

const useJavaagent = "start Kafka with brokerlab's agent as -javaagent instead"

// checkAttach refuses a process that the attach handshake could harm, or in which it cannot succeed. The handshake sends SIGQUIT,
// which ends a process that does not catch it, and makes a JVM with attach disabled print a thread dump.
func (p *process) checkAttach(threads map[string]int) error {
	if err := p.checkHotSpot(); err != nil {
		return err
	}
	if err := p.checkHandshake(threads); err != nil {
		return err
	}
	if err := p.checkFlags(threadWithPrefix(threads, "Signal ")); err != nil {
		return err
	}
	if threadWithPrefix(threads, "data-pl") == 0 { // data-plane-kafka-network-thread-…, shortened
		return p.refuse(NotKafka, "is a JVM without Kafka's network threads: it is not a Kafka broker, or it is still starting")
	}
	return nil
}

func (p *process) checkHandshake(threads map[string]int) error {
	status, err := p.status()
	if err != nil {
		return p.unreadable(err)
	}
	caught, _ := strconv.ParseUint(status["SigCgt"], 16, 64)
	dispatcher := threadWithPrefix(threads, "Signal ")
	if caught&(1<<(syscall.SIGQUIT-1)) == 0 || dispatcher == 0 {
		return p.refuse(NoSignalHandler, "does not handle SIGQUIT, so attaching could end it: the JVM runs with -Xrs or has only just started")
	}
	if strings.EqualFold(status["State"][:1], "T") {
		return p.refuse(Stopped, "is stopped")
	}
	if err := p.checkDescriptors(descriptorsToLoad); err != nil {
		return err
	}
	return p.checkThreads()
}

func threadWithPrefix(threads map[string]int, prefix string) int {
	for name, id := range threads {
		if strings.HasPrefix(name, prefix) {
			return id
		}
	}
	return 0
}

func (p *process) checkHotSpot() error {
	maps, err := os.Open(p.path("maps"))
	if err != nil {
		return p.unreadable(err)
	}
	defer maps.Close() //nolint:errcheck // only read
	libjvm, modular := "", false
	lines := bufio.NewScanner(maps)
	for lines.Scan() {
		switch mapping := lines.Text(); {
		case strings.Contains(mapping, "/libj9vm"):
			return p.refuse(NotJVM, "is an OpenJ9 JVM: the agent needs HotSpot")
		case strings.HasSuffix(mapping, "/libjvm.so (deleted)"):
			return p.refuse(JDKReplaced, "runs a JDK that has since been updated or removed: attaching would mix the libraries of two JDKs; restart it first")
		case strings.HasSuffix(mapping, "/libjvm.so"):
			libjvm = mapping[strings.IndexByte(mapping, '/'):]
		case strings.Contains(mapping, "/libjimage.so"):
			modular = true
		}
	}
	if lines.Err() != nil {
		return p.unreadable(lines.Err())
	}
	if libjvm == "" {
		return p.refuse(NotJVM, "is not a HotSpot JVM")
	}
	return p.checkJavaVersion(libjvm, modular)
}

var releaseVersion = regexp.MustCompile(`(?m)^JAVA_VERSION="((\d+)[\w.+-]{0,30})"`)

// checkJavaVersion reads the release file above libjvm.so. Without one, only the module system of Java 9 tells the age.
func (p *process) checkJavaVersion(libjvm string, modular bool) error {
	name, old := "8 or older", !modular
	for dir := path.Dir(libjvm); dir != "/"; dir = path.Dir(dir) {
		release, _ := p.readUnchanged(dir+"/release", time.Now())
		if found := releaseVersion.FindStringSubmatch(release); found != nil {
			major, _ := strconv.Atoi(found[2]) // 1 for Java 8
			name, old = found[1], major < MinJava
			break
		}
	}
	if old {
		return p.refuse(OldJava, "runs Java %s: the agent needs Java %d or later, also as -javaagent", name, MinJava)
	}
	return nil
}

// optionSources are the command line and environment of a JVM, and reads the files that they name as the JVM found them.
type optionSources struct {
	args, environ []string
	read          func(name string) (string, error)
}

// optionSources takes the JVM's start from one of its threads: the process may have been a start script long before.
func (p *process) optionSources(thread int) (optionSources, error) {
	args, err := os.ReadFile(p.path("cmdline"))
	if err != nil {
		return optionSources{}, p.unreadable(err)
	}
	environ, err := os.ReadFile(p.path("environ"))
	if err != nil {
		return optionSources{}, p.unreadable(err)
	}
	started, err := p.startOf(thread)
	if err != nil {
		return optionSources{}, p.unreadable(err)
	}
	return optionSources{
		args:    strings.Split(string(args), "\x00")[1:],
		environ: strings.Split(string(environ), "\x00"),
		read:    func(name string) (string, error) { return p.readUnchanged(name, started) },
	}, nil
}

func (p *process) checkFlags(thread int) error {
	sources, err := p.optionSources(thread)
	if err != nil {
		return err
	}
	flags, err := jvmFlags(sources.args, sources.environ, sources.read)
	dynamic, given := flags["EnableDynamicAgentLoading"]
	switch {
	case err != nil:
		return p.refuse(OptionsUnknown, "takes JVM options from a file that cannot be checked (%v): %s", err, useJavaagent)
	case flags["ReduceSignalUsage"]:
		return p.refuse(NoSignalHandler, "runs with -Xrs, so attaching could end it: %s", useJavaagent)
	case flags["DisableAttachMechanism"]:
		return p.refuse(AttachDisabled, "runs with -XX:+DisableAttachMechanism: %s", useJavaagent)
	case given && !dynamic:
		return p.refuse(DynamicLoadingOff, "runs with -XX:-EnableDynamicAgentLoading: %s", useJavaagent)
	}
	return nil
}

// startOf returns a time up to two seconds after a thread started: the kernel gives the boot time in whole seconds.
func (p *process) startOf(thread int) (time.Time, error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return time.Time{}, err
	}
	task, err := proc.Thread(p.pid, thread)
	if err != nil {
		return time.Time{}, err
	}
	stat, err := task.Stat()
	if err != nil {
		return time.Time{}, err
	}
	// The thread's own StartTime would look for the boot time in the task directory.
	system, err := proc.Stat()
	const tick = 10 * time.Millisecond // USER_HZ
	return time.Unix(int64(system.BootTime)+2, 0).Add(time.Duration(stat.Starttime) * tick), err
}

// checkAttachSocket refuses a file in place of the JVM's attach socket: the tools would connect to whatever it leads to.
func (t *tmpDir) checkAttachSocket() error {
	p := t.owner
	name := ".java_pid" + p.innerPID
	info, err := os.Lstat(t.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return p.unreadable(err)
	}
	threads, err := p.threads()
	if err != nil {
		return err
	}
	stat, ok := info.Sys().(*syscall.Stat_t)
	if !ok || info.Mode().Type() != fs.ModeSocket || int(stat.Uid) != p.uid || threads["Attach Listener"] == 0 {
		return p.refuse(UnsafeTmpDirectory, "has a /tmp/%s that is not its own attach socket", name)
	}
	return nil
}
