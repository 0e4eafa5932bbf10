package realapp

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/internal/base/interrupt"
	"github.com/brokerlab/brokerlab/internal/base/rootless"
	"github.com/brokerlab/brokerlab/internal/step/condition"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// process is one running program.
type process struct {
	spec  *Spec
	input *os.File
	stop  context.CancelFunc
	// prepared receives the words of the event that responds to prepare.
	prepared chan []string

	ended chan struct{}
	err   error    // how the process ended; valid once ended is closed
	last  []string // the last lines of its log; valid once ended is closed
}

// listener gets a program's events and warnings, one at a time.
type listener interface {
	event(words []string) error
	warning(text string)
}

// startProcess runs the program, and sends it the configs. run must return when the program has ended.
func (s *Spec) startProcess(ctx context.Context, config map[string]string, l listener, run func(context.Context, netlab.Command) error) (*process, error) {
	stdin, input, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	output, stdout := io.Pipe()
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	p := &process{spec: s, input: input, stop: stop, prepared: make(chan []string, 1), ended: make(chan struct{})}
	var exit, bad error
	var both sync.WaitGroup
	both.Go(func() {
		exit = run(life, netlab.Command{Dir: s.Lab.Scenario.Dir, Stdin: stdin, Stdout: stdout, Stderr: stdout})
		_, _ = stdin.Close(), stdout.Close() // pipes
	})
	both.Go(func() { bad = p.read(output, l) })
	go func() {
		both.Wait()
		p.err = errors.Join(bad, exit)
		close(p.ended)
	}()
	p.configure(config)
	p.prepare()
	return p, nil
}

// prepare has the program check its configs. See [process.ready].
func (p *process) prepare() {
	s := p.spec
	role := "producer"
	if s.App.Consumer() {
		role = "consumer"
	}
	if s.App.Subscribe {
		role = "subscriber"
	}
	p.send("prepare", role, s.Topic, Partitions(s.Lab, s.Topic), int64(s.Every), s.RecordSize)
}

// configure sets the configs of the applications that start later.
func (p *process) configure(config map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(config)) {
		p.send("set", key, config[key])
	}
}

// send writes one line. If the program has ended, ended shows that.
func (p *process) send(words ...any) {
	line := make([]string, len(words))
	for i, word := range words {
		line[i] = url.QueryEscape(fmt.Sprint(word))
	}
	_, _ = p.input.WriteString(strings.Join(line, " ") + "\n")
}

// read follows the output to its end. An event that cannot be used stops the program, since results may be missing.
func (p *process) read(output io.Reader, l listener) (bad error) {
	const keep, longest = 10, 500
	for lines := bufio.NewReader(output); ; {
		line, err := lines.ReadString('\n')
		line = strings.TrimSuffix(line, "\n")
		event, isEvent := strings.CutPrefix(line, "@\t")
		words := strings.Split(event, "\t")
		switch {
		case err != nil && line == "":
			return bad
		case !isEvent:
			p.last = append(p.last[max(len(p.last)+1-keep, 0):], line[:min(len(line), longest)])
			if text, ok := strings.CutPrefix(line, "WARN "); ok && l != nil {
				l.warning(text)
			}
		case slices.Contains([]string{"ready", "rejected", "unknown"}, words[0]):
			p.prepared <- append(words, "", "")
		case bad == nil && err == nil && l != nil:
			if bad = l.event(words); bad != nil {
				p.stop()
			}
		}
	}
}

// ready waits until the program has checked its configs, and returns the name and release of its library.
func (p *process) ready(ctx context.Context) (string, error) {
	s := p.spec
	select {
	case words := <-p.prepared:
		switch words[0] {
		case "unknown":
			return "", fmt.Errorf("%s: %w", s.App.Places["properties."+words[1]],
				condition.Unknown(s.App.Name+" property", words[1], slices.Sorted(strings.SplitSeq(words[2], ","))))
		case "rejected":
			return "", s.rejected(words[1])
		}
		return words[1], nil
	case <-p.ended:
		if remedy := s.explain(strings.Join(p.last, "\n")); remedy != "" {
			return "", fmt.Errorf("%s: %s", s.At, remedy)
		}
		return "", fmt.Errorf("%s: %w", s.At, p.died())
	case <-ctx.Done():
		return "", fmt.Errorf("%s: start the library of group %s: %w", s.At, s.Name, context.Cause(ctx))
	}
}

// rejected returns the library's error, at the property that it names.
func (s *Spec) rejected(message string) error {
	at, longest := s.At, 0
	for _, key := range slices.Sorted(maps.Keys(s.App.Properties)) {
		if len(key) > longest && strings.Contains(message, key) {
			at, longest = s.App.Places["properties."+key], len(key)
		}
	}
	return fmt.Errorf("%s: the library rejects the properties of group %s: %s", at, s.Name, report.Clean(message))
}

// died describes the end of a program that was not told to end.
func (p *process) died() error {
	how := "exit status 0"
	if p.err != nil {
		how = p.err.Error()
	}
	return fmt.Errorf("the process of group %s has ended: %s%s", p.spec.Name, how, report.Clean(strings.Join(append([]string{""}, p.last...), "\n| ")))
}

// close ends the program, and returns when its sockets are closed.
func (p *process) close() {
	_ = p.input.Close() // a pipe
	limit := time.Second
	if p.spec.App.Subscribe {
		limit += 4 * time.Second // for which the program waits until its consumers have left their group
	}
	defer time.AfterFunc(limit, p.stop).Stop()
	<-p.ended
	p.stop()
}

// Check returns an error if the group cannot run with its library on this machine. It starts the library once, without
// a broker, except for a Java application without properties.
func Check(ctx context.Context, s *Spec) error {
	if rootless.Inside() {
		return fmt.Errorf("%s: the real applications of group %s get their addresses from eBPF, which needs root: run the command with sudo, or use models",
			s.At, s.Name)
	}
	dir, remove, err := interrupt.MkdirTemp("brokerlab-app")
	if err != nil {
		return err
	}
	defer remove() //nolint:errcheck // a temporary directory
	args, err := s.command(ctx, dir)
	if err != nil {
		return fmt.Errorf("%s: %w", s.At, err)
	}
	if s.App.Java() && len(s.App.Properties) == 0 {
		return nil // not worth the start of a JVM
	}
	p, err := s.startProcess(ctx, s.config(), nil, func(ctx context.Context, c netlab.Command) error { return runHere(ctx, args, &c) })
	if err != nil {
		return err
	}
	defer p.close()
	_, err = p.ready(ctx)
	return err
}

// runHere runs a program outside any lab.
func runHere(ctx context.Context, args []string, c *netlab.Command) error {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...) //nolint:gosec // the embedded program
	cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = c.Dir, c.Stdin, c.Stdout, c.Stderr, time.Second
	return cmd.Run()
}
