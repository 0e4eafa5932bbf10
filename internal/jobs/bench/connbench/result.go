package connbench

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/report"
)

// Schema identifies the JSON format of a [Result]. It changes when a field is removed or changes its meaning, but not
// when one is added.
const Schema = "brokerlab/bench-connections/v1"

// Result is the outcome of a run. Sizes are in bytes, and times in microseconds unless their names say otherwise. A
// figure that could not be measured is absent, and Unknown says why.
type Result struct {
	Schema  string      `json:"schema"`
	Started time.Time   `json:"started"`
	Seconds float64     `json:"seconds"`
	Host    report.Host `json:"host"` // the clients' machine; with Workers, the coordinator's
	Target  TargetInfo  `json:"target"`
	Load    Load        `json:"load"`
	TLS     *TLSInfo    `json:"tls,omitempty"` // absent without TLS, and in older runs

	Limits []LimitValue `json:"limits"` // the limits that are set
	// LimitsRead says whether all limits could be read. It is absent in older runs, so use [Result.LimitsKnown].
	LimitsRead *bool `json:"limitsRead,omitempty"`

	Baseline *Memory  `json:"baseline,omitempty"` // before the first step
	Steps    []Step   `json:"steps"`
	Totals   *Totals  `json:"totals,omitempty"` // absent in runs saved by the first release
	Verdict  Verdict  `json:"verdict"`
	AtLimit  *AtLimit `json:"atLimit,omitempty"`
	After    *Memory  `json:"after,omitempty"` // after all connections were closed
	Samples  []Sample `json:"samples"`
	Phases   []Phase  `json:"phases,omitempty"`       // absent in older runs
	Windows  *Windows `json:"quotaWindows,omitempty"` // absent in older runs
	Unknown  []string `json:"unknown"`

	Workers []WorkerInfo `json:"workers,omitempty"` // with [Load.Remote]
}

// Name returns the run's name in comparisons: the product that it measured, or "this run".
func (r *Result) Name() string { return cmp.Or(r.Target.Product, "this run") }

// LimitsKnown reports whether [Result.Limits] is complete: all limits of the target could be read.
func (r *Result) LimitsKnown() bool {
	if r.LimitsRead != nil {
		return *r.LimitsRead
	}
	const olderFormat = "limits:" // before LimitsRead, only an entry of Unknown with this prefix recorded a failure
	return !slices.ContainsFunc(r.Unknown, func(text string) bool { return strings.HasPrefix(text, olderFormat) })
}

// Peak returns the step with the most connections, or nil if no step had any.
func (r *Result) Peak() *Step {
	var peak *Step
	most := 0
	for i := range r.Steps {
		if s := &r.Steps[i]; s.Connections > most {
			peak = s
			most = s.Connections
		}
	}
	return peak
}

// Phase records the start of one phase of a run.
type Phase struct {
	Name        string        `json:"name"`           // as in [Live.Doing]
	Want        int           `json:"want,omitempty"` // the connections that the phase was to reach
	At          time.Duration `json:"atNanos"`
	Connections int           `json:"connections"` // open at its start
}

// Names of the phases that charts treat specially. Saved runs contain them, so they must not change.
const (
	phaseConnecting = "connecting"
	phaseSettling   = "settling"
	phaseRequests   = "sending requests"
	phaseClosed     = "closed, settling"
)

// TargetInfo describes the measured brokers.
type TargetInfo struct {
	Product   string   `json:"product,omitempty"` // the broker's software, such as kafka:4.4.0, if it is known
	Servers   []string `json:"servers"`
	Listeners []string `json:"listeners,omitempty"` // their names, if they could be read
	// Protected is set if a listener is the inter-broker listener of a broker that also has others. Broker-wide limits
	// do not apply to it.
	Protected bool     `json:"protected,omitempty"`
	Protocol  string   `json:"protocol"`
	MutualTLS bool     `json:"mutualTls,omitempty"`
	Mechanism string   `json:"mechanism,omitempty"`
	PIDs      []int    `json:"pids,omitempty"`
	Programs  []string `json:"programs,omitempty"`
	Proxies   []Proxy  `json:"proxies,omitempty"` // if set, Servers are the proxies, and PIDs the brokers behind them

	// MaxHeap is the maximum heap size of the JVM, or the smallest of several. It is 0 without a JVM, or if unknown.
	MaxHeap int64 `json:"maxHeapBytes,omitempty"`
	// JVMOptions are the -X options of the first JVM that choose its memory and its collector.
	JVMOptions []string `json:"jvmOptions,omitempty"`
	// Configs are [Options.Configs] without the values of secrets. They are absent if unknown, as in older runs.
	Configs map[string]string `json:"configs,omitzero"`
}

// Load records the options that determine the load of a run.
type Load struct {
	Steps       []int   `json:"steps"`
	Rate        float64 `json:"rate,omitempty"` // connections per second; absent for as fast as possible
	Parallel    int     `json:"parallel"`
	TimeoutSecs float64 `json:"timeoutSeconds"`
	MaxLatency  float64 `json:"maxLatencySeconds,omitempty"`
	WarmUp      int     `json:"warmUp"`
	Processes   int     `json:"processes"`

	Behaviour string  `json:"behaviour,omitempty"`    // of the clients; absent if they are idle
	EverySecs float64 `json:"everySeconds,omitempty"` // the time between the requests of an active client
	Remote    bool    `json:"remote,omitempty"`       // the processes are fleet workers, which may be on other machines
}

// Memory is one reading of the memory of the target's processes.
type Memory struct {
	Resident int64         `json:"residentBytes"`
	Growing  int64         `json:"growingBytes"`        // resident memory without mapped files
	Heap     *int64        `json:"heapBytes,omitempty"` // the live heap of a JVM, after a garbage collection
	Kernel   *kernelMemory `json:"kernel,omitempty"`
}

// Step holds the figures of one step.
type Step struct {
	Want        int     `json:"want"`        // the connections that the step was to reach
	Connections int     `json:"connections"` // open at its end
	New         int     `json:"new"`         // opened in this step
	Failed      int     `json:"failed"`
	Seconds     float64 `json:"seconds"`           // until the last admission, or the whole step if there was none
	PerSecond   float64 `json:"perSecond"`         // New divided by Seconds
	Resumed     int     `json:"resumed,omitempty"` // TLS handshakes of this step that resumed a session
	// ReducedParallel is the most clients that could connect at a time, if the target's file descriptors or memory kept
	// that below [Load.Parallel].
	ReducedParallel int `json:"reducedParallel,omitempty"`

	Connect report.Latency  `json:"connect"`        // from socket() until established
	TLS     *report.Latency `json:"tls,omitempty"`  // from established until the handshake was done
	SASL    *report.Latency `json:"sasl,omitempty"` // from the first token until authenticated
	First   report.Latency  `json:"firstResponse"`  // from socket() until the first response

	CPU       *CPU     `json:"cpu,omitempty"`
	Storm     *Memory  `json:"storm,omitempty"`     // right after the last client had connected or failed
	Settled   *Memory  `json:"settled,omitempty"`   // after the memory had stopped falling
	Overflows *int64   `json:"overflows,omitempty"` // connections that found the accept queue full
	Listing   *Listing `json:"listing,omitempty"`
	// The growth of memory since [Result.Baseline], per connection. KernelBytes covers both ends of a local connection.
	StormBytes   *float64 `json:"stormBytesPerConnection,omitempty"`
	SettledBytes *float64 `json:"settledBytesPerConnection,omitempty"`
	HeapBytes    *float64 `json:"heapBytesPerConnection,omitempty"`
	KernelBytes  *float64 `json:"kernelBytesPerConnection,omitempty"`

	Requests *Requests    `json:"requests,omitempty"` // absent with idle clients
	Workers  []WorkerLoad `json:"workers,omitempty"`  // with [Load.Remote]

	Bottleneck string `json:"bottleneck"` // why the step was not faster
	// PacedByRate is set if a creation rate explains at least a tenth of the step's time.
	PacedByRate bool `json:"pacedByRate,omitempty"`
	// CPUShortage says how a quota, the host or other programs took CPU time during the step. Its latencies and rate
	// may then be worse than the target's. It is absent without a shortage.
	CPUShortage string `json:"cpuShortage,omitempty"`
}

// complete reports whether the step reached its connections, and nothing went wrong in it.
func (s *Step) complete() bool {
	served := s.Requests == nil || s.Requests.Served()
	return s.Failed == 0 && s.Connections >= s.Want && served
}

// exceeds reports whether the p99 of first responses is above maxLatency. 0 is no bound.
func (s *Step) exceeds(maxLatency time.Duration) bool {
	return maxLatency > 0 && s.First.P99 > maxLatency.Microseconds()
}

// CPU is the CPU usage of a step until its last admission. A number of cores is the average number of busy CPUs.
type CPU struct {
	TargetMicros float64 `json:"targetMicrosPerConnection,omitempty"`
	ClientMicros float64 `json:"clientMicrosPerConnection"`
	TargetCores  float64 `json:"targetCores,omitempty"`
	ClientCores  float64 `json:"clientCores"`
	BusyCores    float64 `json:"busyCores"`  // of all processes on the clients' machine, or on the busiest of several
	Processors   int     `json:"processors"` // the CPUs of that machine that brokerlab may run on
}

// Listing is the duration and size of one request for the list of all connections.
type Listing struct {
	Seconds float64 `json:"seconds"`
	Rows    int     `json:"rows"`
}

// Sample is the state of a run at one moment.
type Sample struct {
	At          time.Duration `json:"atNanos"`
	Connections int           `json:"connections"`
	Failed      int           `json:"failed"`
	Resident    int64         `json:"residentBytes,omitempty"`
	TargetCores float64       `json:"targetCores,omitempty"`
	ClientCores float64       `json:"clientCores,omitempty"`
}

// WorkerInfo describes one of the fleet workers that opened a run's connections.
type WorkerInfo struct {
	Name  string `json:"name"`
	CPUs  int    `json:"cpus"`            // that the worker may use
	Local bool   `json:"local,omitempty"` // the worker ran on the coordinator's machine
}

// AtLimit holds the measurements of [Options.AtLimit].
type AtLimit struct {
	// Before and During are the request latencies of connected clients: before the first step, and after the last one,
	// while other clients wait for a slot.
	Before report.Latency `json:"insideBefore"`
	During report.Latency `json:"insideDuring"`
	Lost   int            `json:"insideLost"` // how many of those connected clients lost their connection
	// Admission is the time from closing a connection to the first response of a waiting client, with its handshake.
	Admission *report.Latency `json:"admission,omitempty"`
	Waiting   int             `json:"waiting"`           // the clients that waited for a slot
	Refused   int             `json:"refused,omitempty"` // the waiting clients that failed
	NotSeen   int             `json:"notSeen,omitempty"` // the freed slots that no waiting client got
	Rate      *RateAccuracy   `json:"rate,omitempty"`    // if a creation rate is set
}

// RateAccuracy compares the connections that a creation rate admitted with Kafka's rule. The rule admits a burst, and
// then few connections until the burst has left the quota windows.
type RateAccuracy struct {
	Limit     LimitValue `json:"limit"`
	Seconds   int        `json:"seconds"`
	Clients   int        `json:"clients"`   // each reconnects without a pause
	Admitted  []int      `json:"admitted"`  // in each second
	Predicted []int      `json:"predicted"` // in each second, by the rule
	// Sum and SumPredicted cover all seconds. Mean is Sum per second.
	Sum          int     `json:"sum"`
	SumPredicted int     `json:"sumPredicted"`
	Mean         float64 `json:"mean"`
	Deviation    float64 `json:"deviation"` // (Sum - SumPredicted) / SumPredicted
	Refused      int     `json:"refused"`   // connections that were closed without a response, as a per-IP rate does
}
