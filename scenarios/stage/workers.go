package stage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/fleet/crew"
)

// Environment variables that make [Stage.Workers] use distributed workers instead of starting its own processes.
// WorkersVariable names the Kafka topic through which the workers get their assignments, as
// TOPIC@HOST:PORT[,HOST:PORT]. WorkersConfigVariable is the path of a client.properties for that cluster.
const (
	WorkersVariable       = "BROKERLAB_WORKERS"
	WorkersConfigVariable = "BROKERLAB_WORKERS_CONFIG"
)

// ParseWorkers splits TOPIC@HOST:PORT[,HOST:PORT] into the topic and the bootstrap servers.
func ParseWorkers(text string) (topic string, seeds []string, err error) {
	topic, servers, ok := strings.Cut(text, "@")
	if !ok || topic == "" || servers == "" {
		return "", nil, fmt.Errorf("%q: want TOPIC@HOST:PORT, such as fleet@localhost:9092", text)
	}
	return topic, strings.Split(servers, ","), nil
}

// Workers opens the clients of each plan in a separate worker process, and closes them when the spec ends. If
// [WorkersVariable] is set, Workers uses the distributed workers that wait on the Kafka topic which the variable names.
// Those workers must be able to enter this machine's network namespaces.
func (s *Stage) Workers(ctx context.Context, plans ...fleet.Plan) *fleet.Workers {
	GinkgoHelper()
	s.workerSets.Add(1)
	DeferCleanup(func() { s.workerSets.Add(-1) })
	w, err := openWorkers(ctx, plans)
	Expect(err).NotTo(HaveOccurred())
	DeferCleanup(w.Close)
	DeferCleanup(s.saveEvidence) // clean-ups run in reverse order, so this runs before the workers are closed
	return w
}

// openWorkers opens the clients of the plans: with distributed workers if [WorkersVariable] is set, and otherwise in
// new worker processes.
func openWorkers(ctx context.Context, plans []fleet.Plan) (*fleet.Workers, error) {
	if address := os.Getenv(WorkersVariable); address != "" {
		return openDistributedWorkers(ctx, address, plans)
	}
	binary, err := Binary(ctx)
	if err != nil {
		return nil, err
	}
	return fleet.OpenWorkers(ctx, plans, workerCommand(binary))
}

// workerCommand returns a function that builds the command of a worker process. The end of the context does not kill
// that process.
func workerCommand(binary string) func(context.Context) *exec.Cmd {
	return func(ctx context.Context) *exec.Cmd {
		cmd := exec.CommandContext(context.WithoutCancel(ctx), binary, "fleet-worker")
		cmd.Stderr = GinkgoWriter
		return cmd
	}
}

// FindWorkers returns an error unless at least one worker is waiting at address, which has the form
// TOPIC@HOST:PORT[,HOST:PORT]. config is the path of a client.properties for that cluster, or "".
func FindWorkers(ctx context.Context, address, config string) error {
	options, err := crewOptions(address, config)
	if err != nil {
		return err
	}
	const timeout = 20 * time.Second
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no response within %v", timeout))
	defer cancel()
	names, err := crew.Waiting(ctx, options)
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("workers at %s: %w", address, context.Cause(ctx))
	case err != nil:
		return fmt.Errorf("workers at %s: %w", address, err)
	case len(names) == 0:
		_, servers, _ := strings.Cut(address, "@")
		return fmt.Errorf(
			"workers at %s: no worker is waiting; start one: brokerlab fleet worker --bootstrap-server %s --topic %s",
			address, servers, options.Topic,
		)
	}
	return nil
}

// crewOptions returns the options for reaching the distributed workers at address.
func crewOptions(address, config string) (crew.Options, error) {
	topic, seeds, err := ParseWorkers(address)
	if err != nil {
		return crew.Options{}, err
	}
	options := []kgo.Opt{kgo.SeedBrokers(seeds...)}
	if config != "" {
		security, err := admin.ClientOptions(config)
		if err != nil {
			return crew.Options{}, err
		}
		options = append(options, security...)
	}
	return crew.Options{
		Topic: topic, Client: options, Name: fmt.Sprintf("suites/%d", os.Getpid()),
		Say: func(line string) { _, _ = fmt.Fprintln(GinkgoWriter, line) },
	}, nil
}

// openDistributedWorkers assigns the plans to the workers that wait at address.
func openDistributedWorkers(ctx context.Context, address string, plans []fleet.Plan) (*fleet.Workers, error) {
	const timeout = time.Minute // how long workers may take to appear and accept their assignments
	options, err := crewOptions(address, os.Getenv(WorkersConfigVariable))
	if err != nil {
		return nil, err
	}
	waitCtx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("waited for %v", timeout))
	defer cancel()
	const minWorkers = 1
	workerCrew, err := crew.Gather(waitCtx, options, minWorkers)
	if err != nil {
		return nil, fmt.Errorf("workers at %s: %w", address, err)
	}
	// clean-ups run in reverse order, so the caller closes the workers first
	DeferCleanup(workerCrew.Close)
	workers, _, err := workerCrew.Give(waitCtx, len(plans)) // assigns a share of the work for each plan
	if err != nil {
		return nil, fmt.Errorf("workers at %s: %w", address, err)
	}
	if err := workers.Add(ctx, plans, nil); err != nil {
		return nil, errors.Join(err, workers.Close()) //nolint:contextcheck // Close has its own timeout
	}
	return workers, nil
}
