// Kcat is the client test program for kcat, the command-line client built on librdkafka.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"syscall"

	"github.com/brokerlab/brokerlab/e2e/clients/programs/go/internal/contract"
	"github.com/brokerlab/brokerlab/e2e/clients/programs/go/internal/pipe"
)

func main() {
	contract.Main(contract.Client{
		Name: "kcat", Version: version(),
		Metadata: metadata, Produce: produce, Transact: transact, Consume: consume, Open: open, Stream: stream,
		Admin: func(context.Context, contract.Request) (contract.Fields, error) {
			return nil, contract.UnsupportedError{Why: "kcat has no admin commands"}
		},
	})
}

// version returns the versions of kcat and librdkafka, or "" if they cannot be determined.
func version() string {
	out, err := exec.CommandContext(context.Background(), "kcat", "-V").CombinedOutput()
	if err != nil {
		return ""
	}
	m := regexp.MustCompile(`Version (\S+) .*librdkafka (\S+)`).FindSubmatch(out)
	if m == nil {
		return ""
	}
	return fmt.Sprintf("%s (librdkafka %s)", m[1], m[2])
}

// command returns a kcat command line for the request. It keeps kcat from reading the user's configuration file.
func command(r contract.Request, args ...string) []string {
	c := []string{"kcat", "-F", "/dev/null", "-b", r.Bootstrap, "-X", "security.protocol=" + r.Protocol}
	if r.ClientID != "" {
		c = append(c, "-X", "client.id="+r.ClientID)
	}
	if r.Encrypted() {
		c = append(c, "-X", "ssl.ca.location="+r.CA)
		if r.Cert != "" {
			c = append(c, "-X", "ssl.certificate.location="+r.Cert, "-X", "ssl.key.location="+r.Key)
		}
	}
	if r.Authenticated() {
		c = append(c, "-X", "sasl.mechanisms="+r.Mechanism, "-X", "sasl.username="+r.User, "-X", "sasl.password="+r.Password)
	}
	return append(c, args...)
}

// findError returns the last error in kcat's output, followed in parentheses by the last of librdkafka's log messages,
// which usually names the cause. If the output lacks either part, the other part is returned alone. A librdkafka
// message begins with % and its syslog level.
func findError(text string) string {
	var errorLine, cause string
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		switch {
		case strings.HasPrefix(line, "% ERROR"), strings.HasPrefix(line, "% Delivery failed"), strings.HasPrefix(line, "% Fatal"):
			errorLine = strings.TrimPrefix(line, "% ")
		case strings.HasPrefix(line, "%3|"), strings.HasPrefix(line, "%4|"), strings.HasPrefix(line, "%6|"):
			if parts := strings.SplitN(line, "]: ", 2); len(parts) == 2 {
				cause = parts[1]
			}
		}
	}
	if errorLine == "" || cause == "" {
		return errorLine + cause
	}
	return errorLine + " (" + cause + ")"
}

func metadata(ctx context.Context, r contract.Request) (contract.Fields, error) {
	seconds := strconv.Itoa(max(1, r.TimeoutMS/1000-1))
	out, _, err := pipe.Run(ctx, "", findError, command(r, "-L", "-J", "-m", seconds)...)
	if err != nil {
		return nil, err
	}
	var resp struct {
		Brokers []any `json:"brokers"`
	}
	if err := json.Unmarshal([]byte(out), &resp); err != nil {
		return nil, err
	}
	return contract.Fields{"brokers": len(resp.Brokers)}, nil
}

// recordLines returns kcat's input for r.Count records: one value per line, each preceded by prefix.
func recordLines(r contract.Request, prefix string) string {
	var b strings.Builder
	for i := range r.Count {
		fmt.Fprintf(&b, "%s%s\n", prefix, r.Value(i))
	}
	return b.String()
}

func produce(ctx context.Context, r contract.Request) (contract.Fields, error) {
	timeout := "message.timeout.ms=" + strconv.Itoa(max(1000, r.TimeoutMS-2000))
	if _, _, err := pipe.Run(ctx, recordLines(r, ""), findError, command(r, "-P", "-t", r.Topic, "-X", "enable.idempotence=true", "-X", timeout)...); err != nil {
		return nil, err
	}
	return contract.Fields{"produced": r.Count, "idempotent": true}, nil
}

// stream reports its results at the end, from the line that a verbose kcat prints for each delivered record.
func stream(_ context.Context, r contract.Request, done func(error)) (contract.Producer, error) {
	producer, err := pipe.Start(command(r, "-P", "-t", r.Topic, "-v", "-v")...)
	if err != nil {
		return contract.Producer{}, err
	}
	sent := 0
	return contract.Producer{
		Send: func(value string) {
			_ = producer.Write(pipe.PadLine(value, blockSize)) // if kcat has exited, the record counts as failed
			sent++
		},
		Finish: func() error {
			producer.CloseStdin()
			<-producer.Done()
			output := producer.TakeStderr()
			delivered := strings.Count(output, "% Message delivered")
			for range delivered {
				done(nil)
			}
			failure := errors.New(findError(output))
			for range sent - delivered {
				done(failure)
			}
			return nil
		},
	}, nil
}

// blockSize is the number of bytes that kcat reads at a time. It sees no line until a block is full.
const blockSize = 1024

// transact runs kcat twice, to commit one transaction and to abort another. kcat commits at the end of its input, and
// aborts if it is interrupted before that. It does not report when records have been sent, so transact polls the
// partition's end offset before it interrupts the second run.
func transact(ctx context.Context, r contract.Request) (contract.Fields, error) {
	producerCommand := command(r, "-P", "-t", r.Topic, "-X", "transactional.id="+r.TxID)
	if _, _, err := pipe.Run(ctx, recordLines(r, ""), findError, producerCommand...); err != nil {
		return nil, fmt.Errorf("commit: %w", err)
	}
	offsetAfterCommit, err := endOffset(ctx, r)
	if err != nil {
		return nil, err
	}
	producer, err := pipe.Start(append(producerCommand, "-X", "linger.ms=0")...)
	if err != nil {
		return nil, err
	}
	defer producer.Kill()
	for line := range strings.Lines(recordLines(r, contract.Aborted)) {
		if writeErr := producer.Write(pipe.PadLine(strings.TrimSpace(line), blockSize)); writeErr != nil {
			return nil, writeErr
		}
	}
	for offset := offsetAfterCommit; offset < offsetAfterCommit+r.Count; {
		if producer.Exited() {
			return nil, errors.New(findError(producer.TakeStderr()))
		}
		if offset, err = endOffset(ctx, r); err != nil {
			return nil, err
		}
	}
	producer.Signal(syscall.SIGINT)
	producer.CloseStdin() // kcat checks for the signal only when its read returns
	select {
	case <-producer.Done():
	case <-ctx.Done():
		return nil, fmt.Errorf("abort: %w", ctx.Err())
	}
	return contract.Fields{"committed": r.Count, "aborted": r.Count}, nil
}

// endOffset returns the end offset of the topic's only partition.
func endOffset(ctx context.Context, r contract.Request) (int, error) {
	out, _, err := pipe.Run(ctx, "", findError, command(r, "-Q", "-t", r.Topic+":0:-1", "-X", "isolation.level=read_uncommitted")...)
	if err != nil {
		return 0, err
	}
	m := regexp.MustCompile(`offset (\d+)`).FindStringSubmatch(out)
	if m == nil {
		return 0, fmt.Errorf("kcat -Q said %q", out)
	}
	return strconv.Atoi(m[1])
}

func consume(ctx context.Context, r contract.Request) (contract.Fields, error) {
	// read_committed is librdkafka's default.
	out, _, err := pipe.Run(ctx, "", findError, command(r, "-G", r.Group, "-q", "-c", strconv.Itoa(r.Count), "-X", "auto.offset.reset=earliest", r.Topic)...)
	if err != nil {
		return nil, err
	}
	var seen contract.Seen
	for line := range strings.Lines(out) {
		seen.Add(strings.TrimSuffix(line, "\n"))
	}
	return seen.Fields(), nil
}

func open(_ context.Context, r contract.Request) (contract.Session, error) {
	s, err := pipe.Open(
		command(r, "-P", "-E", "-t", r.Topic, "-X", "linger.ms=0", "-X", "enable.idempotence=true"),
		command(r, "-G", r.Group, "-E", "-u", "-q", "-X", "auto.offset.reset=earliest", r.Topic), findError)
	if err != nil {
		return nil, err
	}
	s.Pad = blockSize
	return s, nil
}
