package cluster

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"

	. "github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// clientProcess is a process in the client subnet that runs a Java or librdkafka producer on SASL_SSL and a consumer on
// SSL.
type clientProcess struct {
	job *stage.Job
	// flushed is closed when the program has stopped producing and each of its records has been acknowledged or has
	// failed.
	flushed chan struct{}
}

// startClientProcess starts a library's client program with the lab's client configuration files, and adds the results
// that the program prints to the journal. args is the command that starts the program; this function appends the
// program's arguments.
func startClientProcess(ctx context.Context, s *stage.Stage, lib library, args []string, j *journal) *clientProcess {
	GinkgoHelper()
	const producerListener, consumerListener = "SASL_SSL", "SSL"
	configFile := s.Lab().Properties
	// librdkafka reads the kcat version of each configuration file.
	if lib == librdkafka {
		configFile = func(listener, user string) string {
			return strings.TrimSuffix(s.Lab().Properties(listener, user), ".properties") + ".kcat"
		}
	}
	p := &clientProcess{flushed: make(chan struct{})}
	markFlushed := sync.OnceFunc(func() { close(p.flushed) })
	p.job = s.Job(ctx, clientNet, netlab.Command{
		Args: append(args, configFile(producerListener, "alice"), configFile(consumerListener, "bob"),
			s.Bootstrap(producerListener), s.Bootstrap(consumerListener),
			topic, strconv.Itoa(partitions), lib.group(), strconv.FormatInt(produceInterval.Milliseconds(), 10)),
		Stdout: &stage.Lines{Each: func(line string) {
			if line == "settled" { // The program prints this line when it has flushed.
				markFlushed()
			} else if !recordOutputLine(j, lib, line) {
				GinkgoWriter.Println(lib, line)
			}
		}},
		Stderr: &stage.Lines{Each: func(line string) { GinkgoWriter.Println(lib, line) }},
	})
	return p
}

// recordOutputLine adds a line of a client program's output to the journal, and reports whether it recognized the line.
// The recognized lines are "got VALUE", "acked PARTITION NUMBER OFFSET" and "refused PARTITION NUMBER TEXT".
func recordOutputLine(j *journal, lib library, line string) bool {
	const fieldCount = 4 // the last field may contain spaces
	words := strings.SplitN(line, " ", fieldCount)
	if words[0] == "got" {
		j.recordConsumed(lib, strings.TrimPrefix(line, "got "))
		return true
	}
	isProduceResult := words[0] == "acked" || words[0] == "refused"
	if !isProduceResult || len(words) < fieldCount {
		return false
	}
	partition, err := strconv.ParseInt(words[1], 10, 32)
	if err != nil {
		return false
	}
	key := stream{lib, int32(partition)}
	// The program prints only the record's number, so rebuild the record's value.
	value := strings.ToLower(string(lib)) + "-" + words[2]
	if words[0] == "refused" {
		j.recordFailure(key, words[3])
		return true
	}
	offset, err := strconv.ParseInt(words[3], 10, 64)
	if err != nil {
		return false
	}
	j.recordAck(key, value, offset)
	return true
}

// errProgramExited is returned if a client program exits before it has flushed.
var errProgramExited = errors.New("the client program has exited")

// flush stops producing, and waits until each record has been acknowledged or has failed.
func (p *clientProcess) flush(ctx context.Context) error {
	if err := p.job.Tell("stop"); err != nil {
		return fmt.Errorf("stop the client program: %w", err)
	}
	select {
	case <-p.flushed:
		return nil
	case <-p.job.Ended():
		return errProgramExited
	case <-ctx.Done():
		return fmt.Errorf("wait for acknowledgements: %w", ctx.Err())
	}
}

// stop closes the program's standard input so that it exits, and kills it if ctx ends first.
func (p *clientProcess) stop(ctx context.Context) {
	p.job.HangUp()
	select {
	case <-p.job.Ended():
	case <-ctx.Done():
		p.job.Kill()
	}
}
