package fleet

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"sync"
	"syscall"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/base/selfstart"
	"github.com/brokerlab/brokerlab/scenarios/internal/refusal"
)

// Many machines limit a process to fewer than 20,000 sockets, so a larger fleet is split over worker processes. A
// worker reads JSON commands, one per line, and writes one final response line for each, except for "stop". It closes
// its clients and exits when its input ends.

// command is a message from [Workers] to a worker process. Op selects the operation, and the other fields are its
// arguments.
type command struct {
	// Op is one of "open", "stop", "churn", "stats", "records", "failures", "close", "latencies", "handshakes", "call",
	// "population", "activity", "status", "progress" and "credentials".
	Op   string `json:"op"`
	Plan *Plan  `json:"plan,omitempty"`
	How  How    `json:"how,omitempty"`
	// Churn is the churn to run, and Lasting is its duration.
	Churn   *Churn        `json:"churn,omitempty"`
	Lasting time.Duration `json:"lasting,omitempty"`
	// Count limits the number of clients that are closed, or of failures that are returned. 0 means all.
	Count int `json:"count,omitempty"`
	// Call is the Kafka request that a "call" command sends.
	Call *groupRequest `json:"call,omitempty"`
	// Population is the method call of a "population" command.
	Population *populationCall `json:"population,omitempty"`
	// NewRound is the argument of [Workers.Activity].
	NewRound bool `json:"newRound,omitempty"`
}

// workerResponse is a worker's response to a command. The fields that are set depend on the command.
type workerResponse struct {
	// Progress is sent periodically, with Interim set, while clients are being opened. It is also in the final response
	// to "open", "close" and "progress".
	Progress  *Progress                          `json:"progress,omitempty"`
	Interim   bool                               `json:"interim,omitempty"`
	Error     string                             `json:"error,omitempty"`
	Count     int                                `json:"count,omitempty"`
	Records   []Record                           `json:"records,omitempty"`
	Stats     *Stats                             `json:"stats,omitempty"`
	Latencies map[Latency]*hdrhistogram.Snapshot `json:"latencies,omitempty"`

	// Shortage is the cause of Error, if the worker's machine was too small.
	Shortage *machine.Shortage `json:"shortage,omitempty"`

	Handshakes []Handshakes `json:"handshakes,omitempty"`
	Response   *rawMessage  `json:"response,omitempty"` // nil if the worker has no client that could send the request

	Activity *Activity `json:"activity,omitempty"`
	Status   *Status   `json:"status,omitempty"`
	// Elapsed holds when the worker began and finished the command. It is set in every final response from the first
	// "status" command on.
	Elapsed *commandTimes `json:"elapsed,omitempty"`

	Tallies     map[string]*Tally `json:"tallies,omitempty"`
	Connections []Connection      `json:"connections,omitempty"`
}

// progressInterval is how often a worker reports its progress while it opens clients.
const progressInterval = 200 * time.Millisecond

// Serve is the main loop of a worker process. It executes the commands that it reads from the reader, and writes the
// responses to the writer. When the input ends, it closes its clients and returns. The resolve function creates a
// source from its description. credentials is nil if the worker has none of its own.
func Serve(
	ctx context.Context, in io.Reader, out io.Writer, resolve func(SourceSpec) (Source, error), credentials Credentials,
) error {
	s := &workerServer{resolve: resolve, credentials: credentials, encoder: json.NewEncoder(out)}
	defer func() {
		if s.fleet != nil {
			_ = s.fleet.Close() // the input has ended, so there is no response that could carry the error
		}
	}()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	commands := make(chan receivedCommand)
	go readCommands(ctx, json.NewDecoder(in), commands)
	for cmd := range commands {
		if cmd.err != nil {
			return fmt.Errorf("read a command: %w", cmd.err)
		}
		if cmd.Op == opStatus && s.watchdog == nil {
			s.watchdog = startWatchdog(ctx)
		}
		began := time.Now()
		var resp workerResponse
		if err := s.execute(&cmd, &resp); err != nil { //nolint:contextcheck // each command has its own context
			resp.Error = err.Error()
			resp.Shortage, _ = errors.AsType[*machine.Shortage](err)
		}
		if s.watchdog != nil {
			s.watchdog.stamp(&resp, began)
		}
		if err := s.encoder.Encode(&resp); err != nil {
			return fmt.Errorf("respond to a command: %w", err)
		}
	}
	return nil
}

// workerServer holds the state of a worker process.
type workerServer struct {
	fleet       *Fleet // nil until the first plan or cohort arrives
	resolve     func(SourceSpec) (Source, error)
	credentials Credentials
	encoder     *json.Encoder

	population *Population // nil until the first cohort arrives
	watchdog   *watchdog   // nil until the first "status" command
}

// receivedCommand is a command with the context in which it runs, or the error from reading it.
type receivedCommand struct {
	command

	ctx context.Context // the context of this one command, which "stop" cancels
	err error
}

// readCommands decodes commands and sends them to the channel, which it closes when the input ends. It keeps reading
// while a command runs, so that "stop" can cancel that command.
func readCommands(ctx context.Context, decoder *json.Decoder, commands chan<- receivedCommand) {
	defer close(commands)
	cancelCommand := func() {}
	defer func() { cancelCommand() }() //nolint:gocritic // the closure calls the latest value of cancelCommand, not the initial one
	for {
		var cmd receivedCommand
		cmd.err = decoder.Decode(&cmd.command)
		if errors.Is(cmd.err, io.EOF) {
			return
		}
		if cmd.Op == "stop" {
			cancelCommand()
			continue
		}
		cancelCommand() // releases the context of the previous command, which has finished
		cmdCtx, cancel := context.WithCancel(ctx)
		cmd.ctx = cmdCtx
		cancelCommand = cancel
		select {
		case commands <- cmd:
		case <-ctx.Done():
			return
		}
		if cmd.err != nil {
			return
		}
	}
}

// execute runs one command and fills in its response.
func (s *workerServer) execute(cmd *receivedCommand, resp *workerResponse) (err error) {
	if cmd.Op == opStatus {
		resp.Status, err = s.watchdog.takeStatus()
		return err
	}
	if cmd.Op == opCredentials {
		return s.addCredentials(cmd.ctx, cmd.Plan)
	}
	if cmd.Op == "open" {
		return s.open(cmd.ctx, cmd.Plan, resp)
	}
	if cmd.Op == opPopulation {
		return s.callPopulation(cmd.Population, resp)
	}
	if s.fleet == nil {
		return errors.New("no plan was opened")
	}
	switch cmd.Op {
	case "churn":
		err = s.churn(cmd)
	case opProgress:
		resp.Progress = new(s.fleet.Progress())
	case "stats":
		resp.Stats = new(s.fleet.Stats())
	case "activity":
		resp.Activity = s.fleet.takeActivity(cmd.NewRound)
	case "records":
		resp.Records = s.fleet.Records()
	case "failures":
		resp.Records = firstFailures(s.fleet, cmd.Count)
	case "close":
		resp.Count, err = s.fleet.CloseWhere(matchFirst(cmd.Count), cmd.How)
		resp.Progress = new(s.fleet.Progress())
	case "handshakes":
		resp.Handshakes = s.fleet.TakeHandshakes()
	case "call":
		resp.Response, err = s.call(cmd)
	case "latencies":
		resp.Latencies = map[Latency]*hdrhistogram.Snapshot{}
		for name, h := range s.fleet.TakeLatencies() {
			resp.Latencies[name] = h.Export()
		}
	default:
		err = fmt.Errorf("unknown command %q", cmd.Op)
	}
	return err
}

// open opens the plan's clients, and sends progress reports meanwhile. It creates the fleet if there is none. If a
// "stop" command cancels ctx, open returns no error.
func (s *workerServer) open(ctx context.Context, plan *Plan, resp *workerResponse) error {
	if err := s.addCredentials(ctx, plan); err != nil {
		return err
	}
	if err := s.resolveSources(plan); err != nil {
		return err
	}
	if s.fleet == nil { // the first plan's timeout also applies to all later plans
		f, err := New(plan.Timeout)
		if err != nil {
			return err
		}
		s.fleet = f
	}
	opened := make(chan error, 1)
	go func() { opened <- s.fleet.Add(ctx, *plan) }()
	tick := time.NewTicker(progressInterval)
	defer tick.Stop()
	var reportErr error
	for {
		select {
		case err := <-opened:
			if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
				err = nil
			}
			resp.Progress = new(s.fleet.Progress())
			return errors.Join(err, reportErr)
		case <-tick.C:
			reportErr = s.encoder.Encode(&workerResponse{Progress: new(s.fleet.Progress()), Interim: true})
		}
	}
}

// firstFailures returns the records of the first n clients that failed, or of all if n is 0. Abandoned clients are left
// out.
func firstFailures(f *Fleet, n int) []Record {
	var failed []Record
	records := f.Records()
	for i := range records {
		if r := &records[i]; r.Outcome == Abandoned || r.Err() == nil {
			continue
		}
		failed = append(failed, records[i])
		if len(failed) == n {
			break
		}
	}
	return failed
}

// matchFirst returns a filter that matches the first n records passed to it. If n is 0 it returns nil, which matches
// all.
func matchFirst(n int) func(Record) bool {
	if n == 0 {
		return nil
	}
	return func(Record) bool {
		n--
		return n >= 0
	}
}

// Workers controls a fleet that is spread over several worker processes. It is not safe for concurrent use. If a worker
// exits unexpectedly, later commands to all workers return a [*LostError], together with the results of the other
// workers.
type Workers struct {
	workers []*worker
}

// Pipe is the connection to a worker process that runs [Serve].
type Pipe struct {
	Name string                      // the name by which error messages refer to the worker
	In   io.WriteCloser              // carries commands to the worker; closing it makes the worker exit
	Out  io.Reader                   // carries the worker's responses
	Wait func(context.Context) error // waits until the worker has exited
	PID  int                         // the process ID if the worker runs on this machine, or else 0

	// Public says that others can read the pipe. No password or private key goes through it, unless a lab made it up.
	Public bool
}

// NewWorkers returns a controller for the worker processes behind pipes, which must have no clients yet.
func NewWorkers(pipes ...Pipe) *Workers {
	w := &Workers{}
	for _, p := range pipes {
		w.attach(p)
	}
	return w
}

func (w *Workers) attach(p Pipe) {
	w.workers = append(w.workers, &worker{
		Pipe: p, encoder: json.NewEncoder(p.In), decoder: json.NewDecoder(bufio.NewReader(p.Out)),
	})
}

// LostError reports a worker that has exited unexpectedly or can no longer be reached. The state of its clients is
// unknown.
type LostError struct {
	Worker  string
	Clients int // the number of clients that the worker was to open, without those that it was told to close
	Err     error
}

func (e *LostError) Error() string {
	return fmt.Sprintf("%s is lost, with its %d clients: %v", e.Worker, e.Clients, e.Err)
}

func (e *LostError) Unwrap() error { return e.Err }

// worker is the controlling process's handle for one worker process.
type worker struct {
	Pipe

	exchange sync.Mutex // is held from a command to its response, and guards the next three fields
	decoder  *json.Decoder
	clients  int        // for [LostError.Clients]
	lost     *LostError // nil while the worker is reachable

	progress Progress // the latest progress that the worker reported
	clock    workerClock

	mu      sync.Mutex // guards encoder
	encoder *json.Encoder
}

func (w *worker) send(cmd *command) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.encoder.Encode(cmd)
}

// roundTrip sends a command and reads its final response into resp. It calls onProgress for each progress report, and
// converts the times in the response to this process's clock. An I/O error marks the worker as lost.
func (w *worker) roundTrip(cmd *command, resp *workerResponse, onProgress func(Progress)) error {
	w.exchange.Lock()
	defer w.exchange.Unlock()
	if w.lost != nil {
		return w.lost
	}
	if w.Public {
		public, err := cmd.withoutCredentials()
		if err != nil {
			return err
		}
		cmd = public
	}
	if cmd.Op == "open" {
		w.clients += cmd.Plan.Connections()
	}
	sent := time.Now()
	err := w.send(cmd)
	for err == nil {
		*resp = workerResponse{}
		if err = w.decoder.Decode(resp); err != nil {
			break
		}
		if resp.Progress != nil {
			w.progress = *resp.Progress
			onProgress(*resp.Progress)
		}
		if !resp.Interim {
			break
		}
	}
	if err != nil {
		w.lost = &LostError{w.Name, w.clients, err}
		return w.lost
	}
	if cmd.Op == "close" && resp.Progress != nil {
		w.clients = resp.Progress.Up
	}
	w.clock.convert(cmd, resp, sent, time.Now())
	if resp.Shortage != nil {
		refusal.Note(resp.Shortage)
	}
	if resp.Error != "" {
		return fmt.Errorf("%s: %s: %w", w.Name, cmd.Op, &workerError{resp.Error, resp.Shortage})
	}
	return nil
}

// workerError is an error that a worker has reported.
type workerError struct {
	text     string
	shortage *machine.Shortage // nil if the cause is another one, or unknown
}

func (e *workerError) Error() string { return e.text }

func (e *workerError) Unwrap() error {
	if e.shortage == nil {
		return nil
	}
	return e.shortage
}

// StartWorkers starts n worker processes without clients. newCommand returns the command for one process, which must
// run [Serve] on its standard input and output.
func StartWorkers(ctx context.Context, n int, newCommand func(context.Context) *exec.Cmd) (*Workers, error) {
	w := NewWorkers()
	for range n {
		if err := w.Start(newCommand(ctx)); err != nil {
			return nil, errors.Join(err, w.Close()) //nolint:contextcheck // Close has its own timeout
		}
	}
	return w, nil
}

// Start adds a worker process without clients. cmd must run [Serve] on its standard input and output.
func (w *Workers) Start(cmd *exec.Cmd) error {
	p, err := startWorker(cmd)
	if err != nil {
		return err
	}
	p.Name = fmt.Sprintf("fleet worker %d", len(w.workers))
	w.attach(p)
	return nil
}

// OpenWorkers starts one process for each plan, as [StartWorkers] does, and opens the plans at the same time. Sources
// are described by [Group.From].
func OpenWorkers(ctx context.Context, plans []Plan, newCommand func(context.Context) *exec.Cmd) (*Workers, error) {
	w, err := StartWorkers(ctx, len(plans), newCommand)
	if err != nil {
		return nil, err
	}
	if err := w.Add(ctx, plans, nil); err != nil {
		return nil, errors.Join(err, w.Close()) //nolint:contextcheck // Close has its own timeout
	}
	return w, nil
}

// startWorker starts a worker process, and returns the pipe to its standard input and output.
func startWorker(cmd *exec.Cmd) (Pipe, error) {
	in, err := cmd.StdinPipe()
	if err != nil {
		return Pipe{}, fmt.Errorf("start a fleet worker: %w", err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return Pipe{}, fmt.Errorf("start a fleet worker: %w", err)
	}
	if cmd.SysProcAttr == nil {
		// Ctrl-C signals the whole foreground process group. A worker must survive that, and exit when its input ends.
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	}
	cmd.Env = append(cmd.Environ(), selfstart.Mark(cmd.Args))
	if err := cmd.Start(); err != nil {
		return Pipe{}, fmt.Errorf("start a fleet worker: %w", err)
	}
	wait := func(context.Context) error { return selfstart.Explain(cmd.Wait()) }
	return Pipe{In: in, Out: out, Wait: wait, PID: cmd.Process.Pid}, nil
}

// PIDs returns the process IDs of the workers.
func (w *Workers) PIDs() []int {
	var pids []int
	for _, worker := range w.workers {
		pids = append(pids, worker.PID)
	}
	return pids
}

// broadcast sends build(i) to each worker i concurrently, and returns their responses in the same order.
func (w *Workers) broadcast(build func(i int) command) ([]workerResponse, error) {
	responses := make([]workerResponse, len(w.workers))
	errs := make([]error, len(w.workers))
	var wg sync.WaitGroup
	for i, worker := range w.workers {
		wg.Go(func() {
			c := build(i)
			errs[i] = worker.roundTrip(&c, &responses[i], func(Progress) {})
		})
	}
	wg.Wait()
	return responses, errors.Join(errs...)
}

// Records returns the records of all workers. Their IDs are unique only within a worker.
func (w *Workers) Records() ([]Record, error) {
	responses, err := w.broadcast(func(int) command { return command{Op: "records"} })
	var records []Record
	for i := range responses {
		for k := range responses[i].Records {
			responses[i].Records[k].Worker = i + 1
		}
		records = append(records, responses[i].Records...)
	}
	return records, err
}

// Failures returns the records of the clients that failed: the first atMost of each worker, or all if atMost is 0.
func (w *Workers) Failures(atMost int) ([]Record, error) {
	responses, err := w.broadcast(func(int) command { return command{Op: "failures", Count: atMost} })
	var records []Record
	for i := range responses {
		records = append(records, responses[i].Records...)
	}
	return records, err
}

// CloseAll closes all clients that are up in the given way, and returns their number.
func (w *Workers) CloseAll(closeMode How) (int, error) { return w.CloseSome(0, closeMode) }

// CloseSome closes the first n clients that are up in each worker, or all if n is 0. It returns the total number
// closed.
func (w *Workers) CloseSome(n int, closeMode How) (int, error) {
	responses, err := w.broadcast(func(int) command { return command{Op: "close", How: closeMode, Count: n} })
	closed := 0
	for i := range responses {
		closed += responses[i].Count
	}
	return closed, err
}

// Latencies returns the latencies that the workers have measured since the last call, merged into one histogram for
// each kind.
func (w *Workers) Latencies() (map[Latency]*hdrhistogram.Histogram, error) {
	responses, err := w.broadcast(func(int) command { return command{Op: "latencies"} })
	merged := map[Latency]*hdrhistogram.Histogram{}
	for i := range responses {
		for name, s := range responses[i].Latencies {
			if merged[name] == nil {
				merged[name] = NewHistogram()
			}
			merged[name].Merge(hdrhistogram.Import(s))
		}
	}
	return merged, err
}

// Stats returns the statistics of each worker, in the order of their pipes. A lost worker's entry is zero.
func (w *Workers) Stats() ([]Stats, error) {
	responses, err := w.broadcast(func(int) command { return command{Op: "stats"} })
	stats := make([]Stats, len(responses))
	for i := range responses {
		if s := responses[i].Stats; s != nil {
			stats[i] = *s
		}
	}
	return stats, err
}

// Lost returns the errors of the lost workers, keyed by the index of their pipe.
func (w *Workers) Lost() map[int]*LostError {
	lost := map[int]*LostError{}
	for i, worker := range w.workers {
		worker.exchange.Lock()
		if worker.lost != nil {
			lost[i] = worker.lost
		}
		worker.exchange.Unlock()
	}
	return lost
}

// closeTimeout limits how long Close waits for the workers to exit.
const closeTimeout = time.Minute

// Close closes the workers' input and waits for them to exit.
func (w *Workers) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	var errs []error
	for _, worker := range w.workers {
		errs = append(errs, worker.In.Close())
	}
	for _, worker := range w.workers {
		errs = append(errs, worker.Wait(ctx))
	}
	w.workers = nil
	return errors.Join(errs...)
}
