package clients

import (
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

// connectVersion is the release of Kafka Connect and MirrorMaker 2.
const connectVersion = "3.9.1"

// worker is a process of Kafka Connect or MirrorMaker 2.
type worker struct {
	cmd      *exec.Cmd
	log      kit.Log
	done     chan struct{} // closed when the process has exited
	clusters []*trial
}

// workerCommand returns the command line that runs a Java main class with the jars of connectVersion. The modules
// parameter names further jars from programs/jars.xml for the class path.
func workerCommand(t *testing.T, env *buildEnv, class string, modules ...string) []string {
	t.Helper()
	classpath := []string{kit.NeedKafka(t, connectVersion).Libs + "/*"}
	for _, module := range modules {
		classpath = append(classpath, mavenJar(t, env, module, connectVersion))
	}
	return append(javaCommand(), "-Xmx512m", "-Dlog4j.configuration=file:testdata/applications/worker-log4j.properties",
		"-cp", strings.Join(classpath, ":"), class)
}

func startWorker(t *testing.T, command []string, config string, clusters ...*trial) *worker {
	t.Helper()
	p := &worker{done: make(chan struct{}), clusters: clusters}
	p.cmd = exec.CommandContext(t.Context(), command[0], slices.Concat(command[1:], []string{config})...)
	p.cmd.Stdout = &p.log
	p.cmd.Stderr = &p.log
	must(t, p.cmd.Start())
	go func() {
		_ = p.cmd.Wait() // a signal ends it
		close(p.done)
	}()
	t.Cleanup(func() {
		<-p.done
		if t.Failed() {
			t.Logf("the end of the worker's log:\n%s", kit.LastLines(p.log.String(), kit.LogTailLines))
		}
	})
	return p
}

func (p *worker) hasExited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// mustBeAuthorized reads the logs of both sides, because Kafka does not log every denial and a worker does not report every one.
func (p *worker) mustBeAuthorized(t *testing.T) {
	t.Helper()
	for _, k := range p.clusters {
		k.mustHaveDeniedNothing(t)
	}
	for entry := range strings.Lines(p.log.String()) {
		if strings.Contains(entry, "AuthorizationException") {
			t.Fatalf("the worker was denied: %s", entry)
		}
	}
}

// await waits for a condition, and fails early if the worker ends or is denied.
func (p *worker) await(t *testing.T, what string, ok func() bool) {
	t.Helper()
	kit.Eventually(t, what, func() bool {
		p.mustBeAuthorized(t)
		if p.hasExited() {
			t.Fatalf("the worker ended, want: %s", what)
		}
		return kit.WaitFor(time.Second, ok) // the logs are too long to read at every poll
	})
}

// stop lets the worker commit its offsets and leave its groups.
func (p *worker) stop(t *testing.T) {
	t.Helper()
	must(t, p.cmd.Process.Signal(syscall.SIGTERM))
	kit.Eventually(t, "the worker stops", p.hasExited)
	p.mustBeAuthorized(t)
}
